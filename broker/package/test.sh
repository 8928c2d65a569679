#!/usr/bin/env bash
# Installs the broker in each way that there is, and writes and reads the first records with it, from
# an empty folder. Needs kcat; as root on Debian the package is installed too, and removed again. Then
# the suite's clients write to and read from three nodes of the installed program.
#
# usage: broker/package/test.sh        make package comes first
set -euo pipefail
cd "$(dirname "$0")/../.."
. docker/common.sh
checkout=$PWD
arch=$(go env GOARCH)
empty=$(mktemp -d)
node=
nodes=()
finish() {
  [ -z "$node" ] || kill "$node" 2>/dev/null || true
  [ ${#nodes[@]} = 0 ] || kill "${nodes[@]}" 2>/dev/null || true
  rm -rf "$empty"
}
trap finish EXIT

# first_records PROGRAM: a node of its own, 100 lines there and back.
first_records() {
  local data="$empty/data-$RANDOM" port=29392 lines
  say "first records with $1, version $("$1" --version)"
  (cd "$empty" && exec "$1" --data-dir "$data" --listeners "127.0.0.1:$port" --local-listeners '' \
    --raft-addr 127.0.0.1:29393 --http-addr 127.0.0.1:29394 2>"$data.log") &
  node=$!
  local deadline=$((SECONDS + 20))
  until ready 29394; do
    [ "$SECONDS" -lt "$deadline" ] || { cat "$data.log" >&2; die 1 "$1 is not ready after 20 s."; }
    sleep 0.1
  done
  seq 100 | kcat -q -P -b "127.0.0.1:$port" -t first
  lines=$(kcat -q -C -b "127.0.0.1:$port" -t first -o beginning -e | paste -sd ' ')
  [ "$lines" = "$(seq -s ' ' 100)" ] || die 1 "$1 gave other records back: $lines"
  kill "$node"
  wait "$node" || die 1 "$1 ended with status $?."
  node=
}

# suite PROGRAM: the first scenario against a cluster of three, in the empty folder.
suite() {
  local i peers=1@127.0.0.1:29411,2@127.0.0.1:29412,3@127.0.0.1:29413
  for i in 1 2 3; do
    (cd "$empty" && exec "$1" --node-id $i --rack "r$i" --data-dir "cluster-$i" --peers "$peers" --raft-addr 127.0.0.1:2941$i \
      --listeners 127.0.0.1:2942$i --local-listeners 127.0.0.1:2943$i --http-addr 127.0.0.1:2944$i 2>"cluster-$i.log") &
    nodes+=($!)
  done
  make compat RUNTIME=external SCENARIO='1\.1' CLIENT='^(franz-go|kafka-python-3|kcat)$' \
    BOOTSTRAP=127.0.0.1:29421,127.0.0.1:29422,127.0.0.1:29423 HTTP=127.0.0.1:29441,127.0.0.1:29442,127.0.0.1:29443 \
    LOCAL_BOOTSTRAP=127.0.0.1:29431,127.0.0.1:29432,127.0.0.1:29433 || { tail -n 20 "$empty"/cluster-*.log >&2; die 1 "the suite fails with $1."; }
  kill "${nodes[@]}"
  wait "${nodes[@]}" || die 1 "a node of $1 did not end well."
  nodes=()
}

# version_of CHECKOUT: as make names what it builds there. A clone may shorten the same commit to fewer digits.
version_of() { git -C "$1" -c safe.directory="$1" describe --tags --always --dirty; }
label=$(version_of "$checkout")

say 'make install, in a clone'
git -c safe.directory="$checkout" clone -q "file://$checkout" "$empty/clone"
make -C "$empty/clone" install DESTDIR="$empty/root" PREFIX=/usr >/dev/null
[ "$("$empty/root/usr/bin/lockstep" --version)" = "$(version_of "$empty/clone")" ] || die 1 'the installed program does not know its version.'
first_records "$empty/root/usr/bin/lockstep"

say 'the archive'
tar -C "$empty" -xzf "dist/lockstep-${label#v}-linux-$arch.tar.gz"
first_records "$(echo "$empty"/lockstep-*/lockstep)"

if [ "$(id -u)" = 0 ] && command -v dpkg >/dev/null && [ ! -e /usr/bin/lockstep ]; then
  say 'the Debian package'
  dpkg -i dist/lockstep_*"${label#v}_$arch.deb" >/dev/null
  first_records /usr/bin/lockstep
  suite /usr/bin/lockstep
  dpkg -r lockstep >/dev/null 2>&1
  [ ! -e /usr/bin/lockstep ] || die 1 'the package left its program behind.'
  dpkg -P lockstep >/dev/null 2>&1
fi
