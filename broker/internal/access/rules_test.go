package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// parse reads "ALLOW READ TOPIC LITERAL name User:alice host".
func parse(t testing.TB, text string) (a ACL) {
	t.Helper()
	f := strings.Fields(text)
	if len(f) != 7 {
		t.Fatalf("%q has %d fields", text, len(f))
	}
	var errs [5]error
	a.Permission, errs[0] = kmsg.ParseACLPermissionType(f[0])
	a.Operation, errs[1] = kmsg.ParseACLOperation(f[1])
	a.Resource, errs[2] = kmsg.ParseACLResourceType(f[2])
	a.Pattern, errs[3] = kmsg.ParseACLResourcePatternType(f[3])
	a.Name, a.Host = f[4], f[6]
	a.Principal, errs[4] = ParsePrincipal(f[5])
	for _, err := range errs {
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
	}
	return a
}

func rulesOf(t testing.TB, acls string) *Rules {
	t.Helper()
	var all []ACL
	for line := range strings.SplitSeq(acls, ";") {
		if strings.TrimSpace(line) != "" {
			all = append(all, parse(t, line))
		}
	}
	slices.SortFunc(all, Compare)
	return NewRules(all)
}

// judged are ACLs, a question as "User:alice 10.0.0.1 READ TOPIC orders", and Kafka's answer. The server of Apache Kafka
// was asked the same.
var judged = []struct {
	acls, question string
	want           Verdict
}{
	{"", "User:alice 10.0.0.1 READ TOPIC orders", Unmentioned},
	{"ALLOW READ TOPIC LITERAL other User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Unmentioned},
	{"ALLOW READ GROUP LITERAL orders User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Unmentioned},
	{"ALLOW READ TOPIC LITERAL orders User:bob *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW READ TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL orders User:* *", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL orders User:* *", "User:ANONYMOUS 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL orders User:ANONYMOUS *", "User:ANONYMOUS 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL orders Role:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW READ TOPIC LITERAL * User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL ord User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Unmentioned},
	{"ALLOW READ TOPIC PREFIXED ord User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC PREFIXED orders User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC PREFIXED orders User:alice *", "User:alice 10.0.0.1 READ TOPIC order", Unmentioned},
	{"ALLOW READ TOPIC PREFIXED * User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Unmentioned},

	{"ALLOW READ TOPIC LITERAL orders User:alice 10.0.0.1", "User:alice 10.0.0.1 READ TOPIC orders", Allowed},
	{"ALLOW READ TOPIC LITERAL orders User:alice 10.0.0.2", "User:alice 10.0.0.1 READ TOPIC orders", Denied},

	{"ALLOW READ TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Allowed},
	{"ALLOW WRITE TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Allowed},
	{"ALLOW DELETE TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Allowed},
	{"ALLOW ALTER TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Allowed},
	{"ALLOW CREATE TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Denied},
	{"ALLOW DESCRIBE TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW ALTER_CONFIGS TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE_CONFIGS TOPIC orders", Allowed},
	{"ALLOW ALTER_CONFIGS TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Denied},
	{"ALLOW ALL TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 WRITE TOPIC orders", Allowed},

	{"ALLOW ALL TOPIC LITERAL orders User:alice *; DENY READ TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW ALL TOPIC LITERAL orders User:alice *; DENY READ TOPIC LITERAL orders User:alice *", "User:alice 10.0.0.1 DESCRIBE TOPIC orders", Allowed},
	{"ALLOW ALL TOPIC LITERAL orders User:alice *; DENY READ TOPIC PREFIXED o User:* *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW ALL TOPIC LITERAL orders User:alice *; DENY ALL TOPIC LITERAL * User:* 10.0.0.1", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW ALL TOPIC LITERAL orders User:alice *; DENY ALL TOPIC LITERAL * User:* 10.0.0.1", "User:alice 10.0.0.2 READ TOPIC orders", Allowed},
	{"DENY ALL TOPIC LITERAL orders User:bob *", "User:alice 10.0.0.1 READ TOPIC orders", Denied},
	{"ALLOW ALTER CLUSTER LITERAL kafka-cluster User:alice *", "User:alice 10.0.0.1 DESCRIBE CLUSTER kafka-cluster", Allowed},
}

func ask(t testing.TB, question string) (p Principal, host string, o kmsg.ACLOperation, r kmsg.ACLResourceType, name string) {
	a := parse(t, "ALLOW "+strings.Fields(question)[2]+" "+strings.Fields(question)[3]+" LITERAL "+strings.Fields(question)[4]+" "+strings.Join(strings.Fields(question)[:2], " "))
	return a.Principal, a.Host, a.Operation, a.Resource, a.Name
}

func TestJudge(t *testing.T) {
	for _, test := range judged {
		if got := rulesOf(t, test.acls).Judge(ask(t, test.question)); got != test.want {
			t.Errorf("%s\n%s: %d, want %d", test.acls, test.question, got, test.want)
		}
	}
	v6 := rulesOf(t, "ALLOW READ TOPIC LITERAL orders User:alice 0:0:0:0:0:0:0:1")
	if v6.Judge(User("alice"), "::1%lo", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "orders") != Allowed {
		t.Error("Java writes addresses of IPv6 in full")
	}
}

func TestJudgeAny(t *testing.T) {
	for _, test := range []struct {
		acls string
		want Verdict
	}{
		{"", Unmentioned},
		{"ALLOW WRITE TOPIC LITERAL a User:alice *", Allowed},
		{"ALLOW WRITE TOPIC LITERAL a User:bob *", Unmentioned},
		{"ALLOW WRITE TOPIC LITERAL * User:bob *", Denied},
		{"ALLOW READ TOPIC LITERAL a User:alice *", Unmentioned},
		{"ALLOW WRITE TOPIC LITERAL a User:alice *; DENY WRITE TOPIC LITERAL a User:* *", Unmentioned},
		{"ALLOW WRITE TOPIC LITERAL a User:alice *; DENY WRITE TOPIC LITERAL ab User:* *", Allowed},
		{"ALLOW WRITE TOPIC PREFIXED ab User:alice *; DENY WRITE TOPIC PREFIXED a User:alice *", Unmentioned},
		{"ALLOW WRITE TOPIC PREFIXED a User:alice *; DENY WRITE TOPIC PREFIXED ab User:alice *", Allowed},
		{"ALLOW WRITE TOPIC LITERAL * User:alice *; DENY WRITE TOPIC PREFIXED a User:alice *", Allowed},
		{"ALLOW WRITE TOPIC PREFIXED a User:alice *; DENY ALL TOPIC LITERAL * User:alice *", Denied},
	} {
		if got := rulesOf(t, test.acls).JudgeAny(User("alice"), "10.0.0.1", kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic); got != test.want {
			t.Errorf("%s: %d, want %d", test.acls, got, test.want)
		}
	}
	link := rulesOf(t, "ALLOW WRITE TOPIC LITERAL a User:alice fe80::1")
	if link.JudgeAny(User("alice"), "fe80::1%eth0", kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic) != Allowed {
		t.Error("an address on one link is not the one that the ACL names")
	}
}

func TestFilter(t *testing.T) {
	acls := rulesOf(t, `ALLOW READ TOPIC LITERAL orders User:alice *; ALLOW READ TOPIC LITERAL * User:alice *; ALLOW READ TOPIC PREFIXED ord User:alice *;
		DENY READ TOPIC PREFIXED x User:bob 10.0.0.1; ALLOW ALTER CLUSTER LITERAL kafka-cluster User:alice *`).ACLs()
	anything := Filter{Resource: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	topic := func(pattern kmsg.ACLResourcePatternType, name string) Filter {
		f := anything
		f.Resource, f.Pattern, f.Name = kmsg.ACLResourceTypeTopic, pattern, &name
		return f
	}
	bob, host := anything, anything
	bob.Principal, host.Host = kmsg.StringPtr("User:bob"), kmsg.StringPtr("*")
	for _, test := range []struct {
		f    Filter
		want int
	}{
		{anything, 5}, {bob, 1}, {host, 4},
		{topic(kmsg.ACLResourcePatternTypeLiteral, "orders"), 1}, {topic(kmsg.ACLResourcePatternTypeLiteral, "*"), 1},
		{topic(kmsg.ACLResourcePatternTypeAny, "ord"), 1}, {topic(kmsg.ACLResourcePatternTypePrefixed, "orders"), 0},
		{topic(kmsg.ACLResourcePatternTypeMatch, "orders"), 3}, {topic(kmsg.ACLResourcePatternTypeMatch, "xyz"), 2},
	} {
		found := 0
		for _, a := range acls {
			if test.f.Matches(a) {
				found++
			}
		}
		if found != test.want || test.f.Check() != nil {
			t.Errorf("%+v: %d, want %d; %v", test.f, found, test.want, test.f.Check())
		}
	}
	if (Filter{}).Check() == nil {
		t.Error("UNKNOWN is no filter")
	}
}

func TestCheck(t *testing.T) {
	good := parse(t, "ALLOW READ TOPIC LITERAL orders User:alice *")
	if err := good.Check(); err != nil {
		t.Error(err)
	}
	for want, change := range map[string]func(*ACL){
		"no resource type":   func(a *ACL) { a.Resource = kmsg.ACLResourceTypeAny },
		"LITERAL or":         func(a *ACL) { a.Pattern = kmsg.ACLResourcePatternTypeMatch },
		"no operation":       func(a *ACL) { a.Operation = kmsg.ACLOperationAny },
		"ALLOW or DENY":      func(a *ACL) { a.Permission = kmsg.ACLPermissionTypeAny },
		Cluster:              func(a *ACL) { a.Resource = kmsg.ACLResourceTypeCluster },
		"is empty":           func(a *ACL) { a.Name = "" },
		"control characters": func(a *ACL) { a.Principal = User("a\nb") },
		"at most":            func(a *ACL) { a.Name = strings.Repeat("a", longestName+1) },
		"no IP address":      func(a *ACL) { a.Host = "host1" },
	} {
		bad := good
		change(&bad)
		if err := bad.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", bad, err, want)
		}
	}
}

// TestStoredForm holds what an ACL looks like in the metadata: every later version reads it.
func TestStoredForm(t *testing.T) {
	acl := parse(t, "DENY DESCRIBE_CONFIGS TOPIC PREFIXED orders User:alice 10.0.0.1")
	const stored = `{"Resource":"TOPIC","Pattern":"PREFIXED","Name":"orders","Principal":"User:alice","Host":"10.0.0.1","Operation":"DESCRIBE_CONFIGS","Permission":"DENY"}`
	var read ACL
	if text, err := json.Marshal(acl); err != nil || string(text) != stored {
		t.Errorf("%s, %v", text, err)
	}
	if err := json.Unmarshal([]byte(stored), &read); err != nil || read != acl {
		t.Errorf("%+v, %v", read, err)
	}
}

func BenchmarkJudge(b *testing.B) {
	var acls []string
	for i := range 1000 {
		acls = append(acls, fmt.Sprintf("ALLOW READ TOPIC LITERAL topic-%d User:user-%d *", i, i), fmt.Sprintf("ALLOW READ TOPIC PREFIXED %s User:user-%d *", strings.Repeat("t", 1+i%3), i))
	}
	r, p := rulesOf(b, strings.Join(acls, ";")), User("user-7")
	b.ReportAllocs()
	for b.Loop() {
		if r.Judge(p, "10.0.0.1", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "topic-7") != Allowed {
			b.Fatal("denied")
		}
	}
}

// TestWithAndWithout compares with a set, for many random changes.
func TestWithAndWithout(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func() (all []ACL) {
		for range random.IntN(6) {
			all = append(all, parse(t, fmt.Sprintf("ALLOW READ TOPIC LITERAL %d User:alice *", random.IntN(12))))
		}
		return all
	}
	var all []ACL
	set := map[ACL]bool{}
	for range 2000 {
		add, remove := some(), some()
		all = With(Without(all, remove), add)
		for _, a := range remove {
			delete(set, a)
		}
		for _, a := range add {
			set[a] = true
		}
		if want := slices.SortedFunc(maps.Keys(set), Compare); !slices.Equal(all, want) {
			t.Fatalf("%v, want %v", all, want)
		}
	}
}
