package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/place"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/scenarios"
)

// settings is what the environment says. See README.md.
type settings struct {
	root     string
	scenario *regexp.Regexp   // SCENARIO
	client   *regexp.Regexp   // CLIENT
	runtime  string           // RUNTIME
	why      string           // why this runtime
	target   cluster.Target   // TARGET
	security string           // SECURITY; "": nodes ask nobody who connects
	seed     uint64           // SEED
	failFast bool             // FAILFAST
	patient  bool             // RETRY
	out      string           // OUT: the run's directory, "" for a new one
	clusters int              // CLUSTERS
	external cluster.External // BOOTSTRAP, LOCAL_BOOTSTRAP, HTTP, TOXIPROXY
}

func readSettings(ctx context.Context) (settings, error) {
	var s settings
	var err error
	if s.root, err = place.Root(); err != nil {
		return s, err
	}
	if s.scenario, err = pattern("SCENARIO"); err != nil {
		return s, err
	}
	if s.client, err = pattern("CLIENT"); err != nil {
		return s, err
	}
	if err := s.matchSomething(); err != nil {
		return s, err
	}
	t := os.Getenv("TARGET")
	if t == "" && os.Getenv("RUNTIME") == "external" && os.Getenv("HTTP")+os.Getenv("LOCAL_BOOTSTRAP") == "" {
		t = "other" // nothing says that it is Lockstep
	}
	switch t {
	case "", "lockstep":
		s.target = cluster.Lockstep{Root: s.root, Bin: os.Getenv("BINARY")}
	case "kafka":
		s.target = cluster.Kafka{Root: s.root}
	case "other":
		if os.Getenv("RUNTIME") != "external" {
			return s, errors.New("TARGET=other is a broker that somebody else starts: it goes with RUNTIME=external")
		}
		s.target = cluster.Other{}
	default:
		return s, fmt.Errorf("TARGET=%s is not known (lockstep, kafka, other)", t)
	}
	s.failFast, s.patient, s.out = os.Getenv("FAILFAST") != "", os.Getenv("RETRY") != "", os.Getenv("OUT")
	s.seed = uint64(time.Now().UnixNano() & 0xffffff)
	if text := os.Getenv("SEED"); text != "" {
		if s.seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return s, fmt.Errorf("SEED=%s: use a whole number, 0 or more", text)
		}
	}
	if err := s.chooseRuntime(ctx, os.Getenv("RUNTIME")); err != nil {
		return s, err
	}
	if err := s.readSecurity(os.Getenv("SECURITY")); err != nil {
		return s, err
	}
	if err := s.countClusters(os.Getenv("CLUSTERS")); err != nil {
		return s, err
	}
	return s, s.readExternal()
}

// secured are the scenarios that run with nodes that ask who connects. Others look at connections, or start older programs.
var secured = regexp.MustCompile(`^(1|2|10)\.`)

// readSecurity decides what nodes ask of clients.
func (s *settings) readSecurity(asked string) error {
	switch asked {
	case "", "PLAINTEXT":
		return nil
	case "SSL", "SASL_SSL":
	default:
		return fmt.Errorf("SECURITY=%s is not known (PLAINTEXT, SSL, SASL_SSL)", asked)
	}
	if s.runtime != "process" {
		return fmt.Errorf("SECURITY=%s needs RUNTIME=process: the suite gives the nodes certificates", asked)
	}
	s.security = asked
	if shared, alone := s.chosen(); len(shared)+len(alone) == 0 {
		return fmt.Errorf("SECURITY=%s is for scenarios 1.x, 2.x and 10.x, and SCENARIO=%s matches none of them", asked, os.Getenv("SCENARIO"))
	}
	return nil
}

// countClusters decides on how many clusters scenarios run side by side. That is as many as asked
// for, else two where there are processors for them. It is never more than there are scenarios for.
func (s *settings) countClusters(asked string) error {
	s.clusters = min(2, runtime.NumCPU())
	if asked != "" {
		n, err := strconv.Atoi(asked)
		if err != nil || n < 1 {
			return fmt.Errorf("CLUSTERS=%s: use a whole number, 1 or more", asked)
		}
		s.clusters = n
	}
	if s.runtime == "external" {
		s.clusters = 1
	}
	shared, _ := s.chosen()
	s.clusters = max(1, min(s.clusters, len(shared)))
	return nil
}

// nodes says how many nodes there are of what.
func (s *settings) nodes() string {
	if s.clusters == 1 {
		return "three " + s.target.Name()
	}
	return fmt.Sprintf("%d clusters of three %s", s.clusters, s.target.Name())
}

// readExternal takes the addresses of a cluster that is there. Without RUNTIME=external they are a mistake.
func (s *settings) readExternal() error {
	x := &s.external
	for name, into := range map[string]*[]string{"BOOTSTRAP": &x.Bootstrap, "LOCAL_BOOTSTRAP": &x.Local, "HTTP": &x.HTTP} {
		var err error
		if *into, err = cluster.Addresses(os.Getenv(name)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if len(*into) > 0 && s.runtime != "external" {
			return fmt.Errorf("%s is for RUNTIME=external, not for %s", name, s.runtime)
		}
	}
	if x.Toxiproxy = os.Getenv("TOXIPROXY"); x.Toxiproxy != "" && s.runtime != "external" {
		return fmt.Errorf("TOXIPROXY is for RUNTIME=external, not for %s", s.runtime)
	}
	f := s.target.Features()
	switch {
	case s.runtime != "external":
	case len(x.Bootstrap) == 0:
		return errors.New("RUNTIME=external needs BOOTSTRAP=host:port,… of a cluster of three nodes, as `make cluster` and `make up` start one")
	case len(x.HTTP) > 0 && !f.Counters:
		return fmt.Errorf("HTTP is for Lockstep's nodes; %s has none of that", s.target.Name())
	case len(x.Local) > 0 && !f.LocalListener:
		return fmt.Errorf("LOCAL_BOOTSTRAP is for Lockstep's nodes; %s has none of that", s.target.Name())
	}
	return nil
}

// behind says what is before the nodes.
func (s *settings) behind() string {
	if s.runtime == "external" && s.external.Toxiproxy == "" {
		return " that somebody else started"
	}
	return " behind toxiproxy"
}

// where is how the addresses of a cluster that is there are given again.
func (s *settings) where() string {
	out := ""
	for _, name := range []string{"SECURITY", "BOOTSTRAP", "LOCAL_BOOTSTRAP", "HTTP", "TOXIPROXY"} {
		if value := os.Getenv(name); value != "" {
			out += fmt.Sprintf(" %s=%s", name, value)
		}
	}
	return out
}

// again is the command that makes the same run once more: the environment's filters, this runtime, target and seed.
func (s settings) again() string {
	command := "make compat"
	for _, name := range []string{"SCENARIO", "CLIENT", "CLUSTERS"} {
		if text := os.Getenv(name); text != "" {
			command += fmt.Sprintf(" %s='%s'", name, text)
		}
	}
	return command + fmt.Sprintf(" RUNTIME=%s TARGET=%s SEED=%d%s", s.runtime, s.target.Name(), s.seed, s.where())
}

// chooseRuntime takes what is asked for, and else Docker where an engine answers.
func (s *settings) chooseRuntime(ctx context.Context, asked string) error {
	switch asked {
	case "process", "external":
		s.runtime, s.why = asked, "as asked for"
	case "docker":
		if s.target.Image() == "" {
			return fmt.Errorf("RUNTIME=docker: there is no image of %s: use RUNTIME=process", s.target.Name())
		}
		if err := cluster.Engine(ctx); err != nil {
			return fmt.Errorf("RUNTIME=docker, but no Docker engine answers: %w", err)
		}
		s.runtime, s.why = asked, "as asked for"
	case "":
		if s.target.Image() == "" {
			s.runtime, s.why = "process", "there is no image of "+s.target.Name()
			return nil
		}
		if err := cluster.Engine(ctx); err != nil {
			s.runtime, s.why = "process", "no Docker engine answers"
		} else {
			s.runtime, s.why = "docker", "a Docker engine answers"
		}
	default:
		return fmt.Errorf("RUNTIME=%s is not known (docker, process, external)", asked)
	}
	return nil
}

// pattern is a regular expression from the environment that must match a whole name, as SCENARIO=2.1 is meant.
func pattern(name string) (*regexp.Regexp, error) {
	text := cmp.Or(os.Getenv(name), ".*")
	if _, err := regexp.Compile(text); err != nil { // before anything is put around it
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return regexp.MustCompile("^(?:" + text + ")$"), nil
}

// matchSomething says which names there are when no scenario with a client is left, before anything is started.
func (s *settings) matchSomething() error {
	var names []string
	for _, k := range clients.All() {
		names = append(names, k.Name)
	}
	shared, alone := s.chosen()
	switch {
	case !slices.ContainsFunc(scenarios.IDs(), s.scenario.MatchString):
		return fmt.Errorf("SCENARIO=%s matches none of %s (regular expressions match whole names)", os.Getenv("SCENARIO"), strings.Join(scenarios.IDs(), ", "))
	case !slices.ContainsFunc(names, s.client.MatchString):
		return fmt.Errorf("CLIENT=%s matches none of %s (regular expressions match whole names)", os.Getenv("CLIENT"), strings.Join(names, ", "))
	case len(shared)+len(alone) == 0:
		return fmt.Errorf("no scenario that SCENARIO=%s matches is for a client that CLIENT=%s matches", os.Getenv("SCENARIO"), os.Getenv("CLIENT"))
	}
	return nil
}

// kinds are the clients of a scenario that CLIENT matches.
func (s *settings) kinds(sc *scenario.Scenario) []clients.Kind {
	return slices.DeleteFunc(clients.All(), func(k clients.Kind) bool { return !s.client.MatchString(k.Name) || !sc.Takes(k) })
}

// makeOut makes the run's directory, and has latest point at it unless the place was asked for.
func (s settings) makeOut(now time.Time) (string, error) {
	if s.out != "" {
		return s.out, os.MkdirAll(s.out, 0o755)
	}
	return place.NewRun(s.root, s.target.Name()+"-"+s.runtime, now)
}

// TestWrongSettings: what makes no sense is told before anything is started, and with what would make some.
func TestWrongSettings(t *testing.T) {
	for _, test := range []struct{ set, want string }{
		{"SCENARIO=9.9", "matches none of 1.1, 1.2"},
		{"SCENARIO=[", "SCENARIO: error parsing regexp: missing closing ]: `[`"},
		{"CLIENT=franz", "matches none of franz-go, "},
		{"SCENARIO=1.6 CLIENT=java", "no scenario that SCENARIO=1.6 matches"},
		{"RUNTIME=proces", "docker, process, external"},
		{"RUNTIME=docker TARGET=kafka", "use RUNTIME=process"},
		{"TARGET=redpanda", "lockstep, kafka, other"},
		{"TARGET=other", "goes with RUNTIME=external"},
		{"SEED=x", "SEED=x: use a whole number"},
		{"SECURITY=TLS", "SECURITY=TLS is not known (PLAINTEXT, SSL, SASL_SSL)"},
		{"SECURITY=SSL RUNTIME=external BOOTSTRAP=a:1", "SECURITY=SSL needs RUNTIME=process"},
		{"SECURITY=SSL SCENARIO=5.1", "SECURITY=SSL is for scenarios 1.x, 2.x and 10.x"},
		{"SECURITY=SSL SCENARIO=1.1", ""},
		{"SECURITY=SASL_SSL SCENARIO=1.1 TARGET=kafka", ""},
		{"CLUSTERS=0", "CLUSTERS=0: use a whole number, 1 or more"},
		{"BOOTSTRAP=localhost:9092", "BOOTSTRAP is for RUNTIME=external"},
		{"RUNTIME=external", "needs BOOTSTRAP"},
		{"RUNTIME=external BOOTSTRAP=localhost", "not host:port"},
		{"RUNTIME=external TARGET=kafka BOOTSTRAP=a:1 HTTP=a:2", "HTTP is for Lockstep's nodes"},
		{"SCENARIO=2\\.[12] CLIENT=kafka-python-. SEED=7", ""},
	} {
		t.Run(test.set, func(t *testing.T) {
			for _, name := range []string{"SCENARIO", "CLIENT", "TARGET", "SEED", "CLUSTERS", "SECURITY", "BOOTSTRAP", "LOCAL_BOOTSTRAP", "HTTP", "TOXIPROXY"} {
				t.Setenv(name, "")
			}
			t.Setenv("RUNTIME", "process")
			for _, one := range strings.Fields(test.set) {
				name, value, _ := strings.Cut(one, "=")
				t.Setenv(name, value)
			}
			_, err := readSettings(t.Context())
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got %v", err)
			}
		})
	}
}
