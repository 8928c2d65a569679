#!/bin/sh
# Builds the Java driver and brings Apache Kafka's own command line tools: java/target/classes and java/target/lib.
#
#     java/setup.sh               # the driver and the tools
#     java/setup.sh kafka-3       # the driver with Kafka's last client before 4: java/kafka-3/target/lib
#     java/setup.sh kafka-server  # Apache Kafka's broker, the suite's control: java/kafka-server/target/lib
#     java/setup.sh kafka-classes # the same, and what lets it start in half the time
#     java/setup.sh streams       # an application, or another one of java/applications: java/applications/streams/target
#
# It may be run at any time: what is up to date, by a stamp over the sources, is left alone (some milliseconds).
set -eu

here=$(cd "$(dirname "$0")" && pwd)

fail() {
    echo "java/setup.sh: $*" >&2
    exit 1
}

install_java="Debian, Ubuntu: apt-get install openjdk-17-jdk-headless maven"
command -v javac >/dev/null 2>&1 || fail "no javac on the PATH: a JDK, 17 or newer, is needed. $install_java"
command -v mvn >/dev/null 2>&1 || fail "no mvn on the PATH: Maven, 3.8 or newer, is needed. $install_java"

# build NAME FOLDER PATH…: packages FOLDER with Maven unless it was made from exactly these paths.
build() {
    name=$1
    folder=$2
    shift 2
    want=$(cd "$folder" && find "$@" -type f | LC_ALL=C sort | xargs sha256sum | sha256sum)
    if [ "$(cat "$folder/target/stamp" 2>/dev/null)" = "$want" ]; then
        echo "java: $name is up to date"
        return
    fi
    echo "java: building $name …"
    rm -rf "$folder/target" # or a jar of an older version would stay on the class path
    mvn --quiet --batch-mode -Dstyle.color=never --file "$folder/pom.xml" package || fail "Maven could not build $name (see above)"
    printf '%s\n' "$want" >"$folder/target/stamp" # last: a half-made target has none
    echo "java: $name is ready"
}

# keep_client FOLDER: keeps the classes of the driver and the console tools, with the libraries in FOLDER/lib, in the JVM's own
# form. Each client then starts with half the work. A JVM that cannot use them does without.
keep_client() {
    # What was kept fits no other JVM, and no copy of the repository. The JVM tells, in a fifth of a second.
    ! client_java "$1" -Xshare:on -XX:SharedArchiveFile="$1/classes.jsa" -version >/dev/null 2>&1 || return 0
    echo "java: keeping the classes of clients …"
    # The JVM makes the file read-only: without -f, mv asks before it replaces one.
    { client_java "$1" -XX:ArchiveClassesAtExit="$1/classes.jsa.new" lockstep.driver.Classes && mv -f "$here/../$1/classes.jsa.new" "$here/../$1/classes.jsa"; } ||
        echo "java: the classes of clients could not be kept; they start slower"
}

# client_java FOLDER ARGUMENT…: runs java as compat/drivers/clients.go does. The class path has to be the same, word for word. So has
# -Xmx: with more than 32 GB, which a JVM takes by itself on a large machine, classes have another form.
client_java() {
    (cd "$here/.." && libraries=$1/lib && shift &&
        exec java -Xlog:disable -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xmx256m -cp "java/target/java-driver-1.jar:$libraries/*" "$@")
}

# keep_classes FOLDER: starts Kafka's broker once, and keeps the classes that it loads in the JVM's own form. With them it starts in half the time.
# Nothing is missing without: a broker that does not start here says so in the suite.
keep_classes() {
    target=$1
    [ ! -f "$target/classes.jsa" ] || return 0
    echo "java: keeping the classes of kafka-server …"
    work=$(mktemp -d)
    broker=
    trap 'kill $broker 2>/dev/null; rm -rf "$work"' EXIT
    trap 'exit 1' INT TERM
    port=$((20000 + $$ % 10000)) # whatever the system's range of outgoing connections leaves
    cat >"$work/properties" <<EOF
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$port
listeners=CLIENT://127.0.0.1:$((port + 1)),CONTROLLER://127.0.0.1:$port
inter.broker.listener.name=CLIENT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=$work/log
EOF
    java -cp "$target/lib/*" kafka.tools.StorageTool format -t bG9ja3N0ZXAtY29tcGF0MQ -c "$work/properties" >"$work/out" 2>&1 || true
    java -Xmx400m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit="$work/classes.jsa" -cp "$target/lib/*" kafka.Kafka "$work/properties" >"$work/out" 2>&1 &
    broker=$!
    tries=0
    until grep -q 'Kafka Server started' "$work/out" || [ $tries -ge 120 ] || ! kill -0 $broker 2>/dev/null; do
        sleep 0.5
        tries=$((tries + 1))
    done
    kill $broker 2>/dev/null || true
    wait $broker || true
    mv "$work/classes.jsa" "$target/" 2>/dev/null || echo "java: the classes of kafka-server could not be kept; it starts slower"
    rm -rf "$work"
    trap - EXIT INT TERM
}

[ $# -gt 0 ] || set -- driver
for name; do
    case $name in
        driver)
            build driver "$here" pom.xml src
            keep_client java/target
            ;;
        kafka-3)
            build driver "$here" pom.xml src
            build kafka-3 "$here/kafka-3" pom.xml
            keep_client java/kafka-3/target
            ;;
        kafka-server) build kafka-server "$here/kafka-server" pom.xml ;;
        kafka-classes)
            build kafka-server "$here/kafka-server" pom.xml
            keep_classes "$here/kafka-server/target"
            ;;
        */* | .* | '') fail "unknown part $name" ;;
        *)
            folder=$here/applications/$name
            [ -f "$folder/pom.xml" ] || fail "unknown part $name: driver, kafka-3, kafka-server, kafka-classes, or a folder of java/applications"
            if [ -d "$folder/src" ]; then build "$name" "$folder" pom.xml src; else build "$name" "$folder" pom.xml; fi
            ;;
    esac
done
