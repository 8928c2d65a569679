package main

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/config"
)

// configured reads flags as main does.
func configured(args ...string) (*config.Config, error) {
	c := config.Default()
	flags, _ := settings(c)
	if err := parse(flags, args); err != nil {
		return nil, err
	}
	return c, c.Validate()
}

func TestNothingConfiguredIsOneNode(t *testing.T) {
	c, err := configured()
	want := config.Default()
	if err != nil || !reflect.DeepEqual(c, want) {
		t.Errorf("got %+v, %v; want %+v", c, err, want)
	}
}

// TestEachSetting gives every flag a value of its own, once as a flag and once
// as a variable.
func TestEachSetting(t *testing.T) {
	values := map[string]string{
		"node-id": "2", "data-dir": "d", "rack": "r", "listeners": "l:1", "advertised-listeners": "al:1", "local-listeners": "ll:1",
		"advertised-local-listeners": "all:1", "listener-security-protocol-map": "X:PLAINTEXT", "ssl-keystore-location": "n.pem, n.key", "ssl-truststore-location": "ca.pem", "ssl-client-auth": "required", "ssl-principal-mapping-rules": "RULE:^CN=(.*?),.*$/$1/,DEFAULT", "sasl-enabled-mechanisms": "plain, SCRAM-SHA-256", "connections-max-reauth-ms": "19", "sasl-oauthbearer-jwks-endpoint-url": "file:k", "sasl-oauthbearer-expected-issuer": "i", "sasl-oauthbearer-expected-audience": "a", "first-user-file": "f", "max-connections-per-ip": "20", "authorizer": "log", "super-users": "User:a;User:b", "allow-everyone-if-no-acl-found": "true", "raft-addr": "ra:1", "http-addr": "ha:1", "pprof": "true", "peers": "1@h:1,2@h:2", "peer-tls": "allow", "peer-names": "2=host2", "relay": "false", "shards": "9", "fsync": "os",
		"fetch-from-followers": "false", "read-consistency": "linearizable, local=committed,normal=linearizable", "cut-off-empty": "true", "lease": "7s", "replica-lag-max": "8s",
		"replica-lag-max-entries": "9", "default-partitions": "10", "auto-create-topics": "false", "max-message-bytes": "2000",
		"max-request-bytes": "3000", "request-memory": "18", "segment-bytes": "70000", "disk-reserve": "17", "retention-ms": "11", "retention-bytes": "12", "retention-check": "13s", "offsets-retention": "14h", "transactional-id-expiration": "21h", "producer-id-expiration": "22h", "compaction-memory": "2000000", "damage-check": "22", "level-delay": "15m", "level-max": "16", "log": "debug",
	}
	want := &config.Config{
		NodeID: 2, DataDir: "d", Rack: "r", Listen: "l:1", Advertised: "al:1", LocalListen: "ll:1", AdvertisedLocal: "all:1", Protocols: "X:PLAINTEXT", Keystore: []string{"n.pem", "n.key"}, Truststore: []string{"ca.pem"}, ClientAuth: "required", PrincipalRules: "RULE:^CN=(.*?),.*$/$1/,DEFAULT", Mechanisms: []string{"PLAIN", "SCRAM-SHA-256"}, MaxReauthMS: 19, TokenKeys: "file:k", TokenIssuer: "i", TokenAudience: "a", FirstUserFile: "f", MaxConnectionsPerIP: 20, Authorizer: "log", SuperUsers: []string{"User:a", "User:b"}, AllowEveryone: true, RaftListen: "ra:1",
		HTTPListen: "ha:1", Pprof: true, Peers: map[int32]string{1: "h:1", 2: "h:2"}, PeerTLS: "allow", PeerNames: map[int32]string{2: "host2"}, Shards: 9, ReadConsistency: "linearizable", ListenerConsistency: map[string]string{"local": "committed", "normal": "linearizable"}, CutOffEmpty: true,
		Lease: 7 * time.Second, LagMaxTime: 8 * time.Second, LagMaxEntries: 9, DefaultPartitions: 10, MaxMessageBytes: 2000, MaxRequestBytes: 3000, RequestMemory: 18,
		SegmentBytes: 70000, DiskReserve: 17, RetentionMS: 11, RetentionBytes: 12, RetentionCheck: 13 * time.Second, CompactionMemory: 2_000_000, DamageCheck: 22, OffsetsRetention: 14 * time.Hour, TransactionalIDExpiration: 21 * time.Hour, ProducerIDExpiration: 22 * time.Hour, LevelDelay: 15 * time.Minute, LevelMax: 16, Log: "debug",
	}
	for s := range config.Settings() {
		if values[s.Flag] == "" {
			t.Errorf("--%s is not tried: add a value to values, and what it comes to in want", s.Flag)
		}
	}
	var args []string
	for name, value := range values {
		args = append(args, "--"+name+"="+value)
	}
	if c, err := configured(args...); err != nil || !reflect.DeepEqual(c, want) {
		t.Errorf("flags: got %+v, %v; want %+v", c, err, want)
	}
	for name, value := range values {
		t.Setenv("LOCKSTEP_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), value)
	}
	if c, err := configured(); err != nil || !reflect.DeepEqual(c, want) {
		t.Errorf("variables: got %+v, %v; want %+v", c, err, want)
	}
	if c, err := configured("--rack=flag"); err != nil || c.Rack != "flag" {
		t.Errorf("a flag goes before a variable: %+v, %v", c, err)
	}
}

// TestEmptyVariables: compose files pass on what may not be set as empty.
func TestEmptyVariables(t *testing.T) {
	for s := range config.Settings() {
		t.Setenv(s.Variable(), "")
	}
	want := config.Default()
	want.LocalListen, want.HTTPListen = "", ""
	if c, err := configured(); err != nil || !reflect.DeepEqual(c, want) {
		t.Errorf("got %+v, %v; want %+v", c, err, want)
	}
	if c, err := configured("--http-addr=h:1"); err != nil || c.HTTPListen != "h:1" {
		t.Errorf("a flag goes before an empty variable: %+v, %v", c, err)
	}
}

// TestVersionIsNoVariable: LOCKSTEP_VERSION is likely to name an image.
func TestVersionIsNoVariable(t *testing.T) {
	for _, value := range []string{"1.2.3", "1"} {
		t.Setenv("LOCKSTEP_VERSION", value)
		flags, version := settings(config.Default())
		if err := parse(flags, nil); err != nil || *version {
			t.Errorf("%s: %v, %v", value, *version, err)
		}
	}
	flags, version := settings(config.Default())
	if err := parse(flags, []string{"--version"}); err != nil || !*version {
		t.Errorf("--version: %v, %v", *version, err)
	}
}

func TestWrongSettings(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"--node-id=0", "--node-id 0"},
		{"--node-id=x", "node-id"},
		{"--node-id=2147483648", "node-id"},
		{"--data-dir=", "--data-dir"},
		{"--shards=0", "--shards 0"},
		{"--shards=257", "--shards 257"},
		{"--fsync=never", "flag -fsync: use always or os"},
		{"--read-consistency=eventual", "--read-consistency"},
		{"--read-consistency=", "--read-consistency"},
		{"--read-consistency=committed,linearizable", "more than one default"},
		{"--read-consistency=local=eventual", "local=\"eventual\""},
		{"--read-consistency=public=linearizable", "no listener \"public\""},
		{"--read-consistency=local=committed,local=linearizable", "named twice"},
		{"--local-listeners= --read-consistency=local=linearizable", "no local-read listener"},
		{"--lease=0s", "--lease"},
		{"--lease=999ms", "--lease 999ms: use 1s or more"},
		{"--lease=3", "lease"},
		{"--replica-lag-max=-1s", "--replica-lag-max"},
		{"--segment-bytes=65535", "--segment-bytes 65535"},
		{"--segment-bytes=1073741825", "--segment-bytes"},
		{"--retention-ms=-2", "--retention-ms -2"},
		{"--retention-bytes=-2", "--retention-bytes -2"},
		{"--retention-check=0s", "--retention-check"},
		{"--default-partitions=0", "--default-partitions"},
		{"--default-partitions=100001", "--default-partitions 100001: use 1 to 100000"},
		{"--max-message-bytes=67108864 --max-request-bytes=70000000", "--max-message-bytes 67108864: use 1KiB to 63MiB"},
		{"--max-message-bytes=10", "--max-message-bytes"},
		{"--max-request-bytes=2000", "--max-request-bytes"},
		{"--listeners=here", "--listeners"},
		{"--raft-addr=here", "--raft-addr"},
		{"--http-addr=http://:8092", "--http-addr http://:8092: use host:port"},
		{"--listeners=SSL://:9093", "set --ssl-keystore-location"},
		{"--ssl-client-auth=must", "--ssl-client-auth must: use none, requested or required"},
		{"--peer-tls=on", "--peer-tls on: use off, allow or required"},
		{"--peer-tls=allow", "--peer-tls allow: set --ssl-keystore-location"},
		{"--peer-tls=required --ssl-keystore-location=n.pem", "--ssl-truststore-location to one with the CA"},
		{"--peers=1@h:1 --peer-names=2=host2", "there is no node 2 among --peers"},
		{"--peers=2@h:1", "--peers"},
		{"--peers=1@h", "--peers"},
		{"--peers=1@h:1,1@h:2", "named twice"},
		{"--unknown=1", "unknown"},
	} {
		_, err := configured(strings.Fields(test.args)...)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(oneLine(err), "\n") {
			t.Errorf("%s: %v", test.args, err)
		}
	}
}

// TestHints is about what package flag has no words for.
func TestHints(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"--lease=3", "flag -lease: use a time with its unit, as in 500ms"},
		{"--shards=six", "use a whole number"},
		{"--replica-lag-max-entries=-1", "out of range"},
		{"--pprof=maybe", "use true or false"},
		{"--pprof false", "--pprof=false"},
	} {
		if err := command(t.Context(), strings.Fields(test.args)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.args, err)
		}
	}
	t.Setenv("LOCKSTEP_LEASE", "3")
	if err := command(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "use a time with its unit") {
		t.Errorf("LOCKSTEP_LEASE=3: %v", err)
	}
}

func TestStrangers(t *testing.T) {
	environ := []string{"LOCKSTEP_NODE_ID=1", "LOCKSTEP_NODEID=1", "LOCKSTEP_DATADIR", "HOME=/", "LOCKSTEPS=1", "LOCKSTEP_LOG_DIRS=/data"}
	got := strangers(environ, habits(environ))
	if want := []string{"LOCKSTEP_DATADIR", "LOCKSTEP_NODEID"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHabits(t *testing.T) {
	got := habits([]string{
		"KAFKA_LISTENERS=PLAINTEXT://:9092", "KAFKA_CFG_LOG_DIRS=/data", "LOCKSTEP_BROKER_ID=2", "LOCKSTEP_LISTENERS=", // compose files pass on empty ones
		"KAFKA_NODE_ID=1", "LOCKSTEP_NODE_ID=1", "KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_HOME=/opt/kafka", "LISTENERS=x", "HOME=/",
	})
	if want := []string{"KAFKA_CFG_LOG_DIRS: use LOCKSTEP_DATA_DIR", "KAFKA_LISTENERS: use LOCKSTEP_LISTENERS"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLogs(t *testing.T) {
	var out bytes.Buffer
	l, err := newLogs(&out, "warn, shard=debug,api=error")
	if err != nil {
		t.Fatal(err)
	}
	for component, want := range map[string]slog.Level{"node": slog.LevelWarn, "shard": slog.LevelDebug, "api": slog.LevelError} {
		for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
			if got := l.component(component).Enabled(context.Background(), level); got != (level >= want) {
				t.Errorf("%s logs %v: %v", component, level, got)
			}
		}
	}
	l.component("shard").Debug("text")
	if !strings.Contains(out.String(), "component=shard") {
		t.Errorf("logged: %s", out.String())
	}
	node, err := os.ReadFile("internal/node/node.go")
	used := regexp.MustCompile(`logs\("(\w+)"\)`).FindAllStringSubmatch(string(node), -1)
	if err != nil || len(used) == 0 {
		t.Fatalf("%d components, %v", len(used), err)
	}
	for _, name := range used {
		if _, err := newLogs(&out, name[1]+"=debug"); err != nil {
			t.Errorf("a component cannot be named: %v", err)
		}
	}
	for _, spec := range []string{"", "loud", "shard=", "shard=loud", "info,,", "info,raft=debug"} {
		if _, err := newLogs(&out, spec); err == nil || !strings.Contains(err.Error(), "--log") {
			t.Errorf("%q: %v", spec, err)
		}
	}
}

func TestHealthCommand(t *testing.T) {
	status := http.StatusOK
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health/ready" {
			t.Errorf("asked for %s", r.URL.Path)
		}
		http.Error(w, "shard 3 has no leader", status)
	}))
	addr := s.Listener.Addr().String()
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range []string{addr, ":" + port, "0.0.0.0:" + port} {
		if err := command(context.Background(), []string{"--http-addr", a, "health"}); err != nil {
			t.Errorf("%s: %v", a, err)
		}
	}
	status = http.StatusServiceUnavailable
	if err := command(context.Background(), []string{"--http-addr", addr, "health"}); err == nil || !strings.Contains(err.Error(), "shard 3 has no leader") {
		t.Errorf("not ready: %v", err)
	}
	secured := httptest.NewTLSServer(s.Config.Handler)
	defer secured.Close()
	to := secured.Listener.Addr().String()
	if err := command(context.Background(), []string{"health", "--http-addr", to}); err == nil || !strings.Contains(err.Error(), "speaks https: use --http-addr https://"+to) {
		t.Errorf("https, and not asked so: %v", err)
	}
	if err := command(context.Background(), []string{"health", "--http-addr", "https://" + addr}); err == nil || !strings.Contains(err.Error(), "does not speak https: use --http-addr "+addr) {
		t.Errorf("asked by https in vain: %v", err)
	}
	s.Close()
	if err := command(context.Background(), []string{"--http-addr", addr, "health"}); err == nil || !strings.Contains(err.Error(), addr+" (start one, or give the --http-addr") {
		t.Errorf("nobody there: %v", err)
	}
	if err := command(context.Background(), []string{"--http-addr=", "health"}); err == nil || !strings.Contains(err.Error(), "--http-addr is empty") {
		t.Errorf("a node without that address: %v", err)
	}
	for _, args := range [][]string{{"health", "--http-addr", addr}, {"health", "--http-addr=" + addr}} { // flags behind it count as well
		if err := command(context.Background(), args); err == nil || !strings.Contains(err.Error(), addr) {
			t.Errorf("%q: %v", args, err)
		}
	}
	for _, args := range [][]string{{"health", "now"}, {"health", "--nosuch"}} {
		if err := command(context.Background(), args); err == nil || !strings.Contains(err.Error(), args[1][2:]) {
			t.Errorf("%q: %v", args, err)
		}
	}
	if err := command(context.Background(), []string{"helth"}); err == nil || !strings.Contains(err.Error(), "helth") {
		t.Errorf("no such command: %v", err)
	}
	if got := oneLine(errors.Join(errors.New("a"), errors.New("b"))); got != "a; b" {
		t.Errorf("one line: %q", got)
	}
}

// TestHelp: --help tells of every setting and its default.
func TestHelp(t *testing.T) {
	var out strings.Builder
	help(&out)
	for s := range config.Settings() {
		if !strings.Contains(out.String(), "--"+s.Flag+" ") || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), s.Text) {
			t.Errorf("--help does not tell of %s", s.Flag)
		}
	}
	for line := range strings.Lines(out.String()) {
		if len(line) > 120 {
			t.Errorf("a long line: %s", line)
		}
	}
}

// TestSwitches: a switch needs no value.
func TestSwitches(t *testing.T) {
	if c, err := configured("--relay", "--auto-create-topics=no"); err != nil || !c.Relay || c.AutoCreateTopics {
		t.Errorf("%+v, %v", c, err)
	}
}
