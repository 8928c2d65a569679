package api

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/login"
)

func (c *fakeCluster) Users() map[string]*controller.User {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.users)
}

// AlterUsers makes changes as the cluster does.
func (c *fakeCluster) AlterUsers(_ context.Context, changes []controller.UserChange) (missing []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == nil {
		c.users = map[string]*controller.User{}
	}
	for _, change := range changes {
		user := c.users[change.User]
		if _, ok := user.For(change.Mechanism); !ok && change.Credential == nil {
			missing = append(missing, change.User)
			continue
		}
		if user == nil {
			user = &controller.User{Credentials: map[login.Mechanism]login.Credential{}}
			c.users[change.User] = user
		}
		delete(user.Credentials, change.Mechanism)
		if change.Credential != nil {
			user.Credentials[change.Mechanism] = *change.Credential
		}
	}
	return missing, nil
}

// upsertion asks for a password.
func upsertion(name string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = name, mechanism, iterations, []byte("salt"), make([]byte, 32)
	return u
}

// TestAlterUsers asks for all at once. Who asks for what cannot be has nothing changed, and the others are served.
func TestAlterUsers(t *testing.T) {
	n := newNode(t, asFollower)
	n.as = access.User("admin")
	if _, err := n.cluster.AlterUsers(t.Context(), []controller.UserChange{
		{User: "old", Mechanism: login.SHA256, Credential: &login.Credential{}}, {User: "old", Mechanism: login.SHA512, Credential: &login.Credential{}},
	}); err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "old", Mechanism: 1}, {Name: "gone", Mechanism: 1}, {Name: "twice", Mechanism: 1}}
	long := upsertion("long", 1, 4096)
	long.Salt = make([]byte, mostSalt+1)
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		upsertion("alice", 1, 4096), upsertion("alice", 2, 16384), upsertion("twice", 1, 4096), upsertion("weak", 1, 4095), upsertion("slow", 1, 16385),
		upsertion("odd", 3, 4096), upsertion("a\nb", 1, 4096), upsertion("", 1, 4096), upsertion("half", 1, 4096), upsertion("half", 2, 1), long,
	}
	want := map[string]*kerr.Error{
		"old": nil, "alice": nil, "gone": kerr.ResourceNotFound, "twice": kerr.DuplicateResource, "weak": kerr.UnacceptableCredential, "slow": kerr.UnacceptableCredential,
		"odd": kerr.UnsupportedSaslMechanism, "a\nb": kerr.UnacceptableCredential, "": kerr.UnacceptableCredential, "half": kerr.UnacceptableCredential, "long": kerr.UnacceptableCredential,
	}
	results := askFor[*kmsg.AlterUserSCRAMCredentialsResponse](n, Normal, req).Results
	for _, r := range results {
		code := int16(0)
		if want[r.User] != nil {
			code = want[r.User].Code
		}
		if r.ErrorCode != code || (r.ErrorMessage == nil) != (code == 0) {
			t.Errorf("%q: %v, want %v", r.User, kerr.ErrorForCode(r.ErrorCode), want[r.User])
		}
	}
	if got := slices.Sorted(maps.Keys(n.cluster.Users())); len(results) != len(want) || !slices.Equal(got, []string{"alice", "old"}) {
		t.Errorf("%d results, and the users are %v", len(results), got)
	}

	described := askFor[*kmsg.DescribeUserSCRAMCredentialsResponse](n, Normal, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()).Results
	if len(described) != 2 || described[0].User != "alice" || len(described[0].CredentialInfos) != 2 || described[0].CredentialInfos[1].Iterations != 16384 ||
		len(described[1].CredentialInfos) != 1 || described[1].CredentialInfos[0].Mechanism != 2 {
		t.Errorf("described: %+v", described)
	}
}

// TestUsersAreNotForAll: librdkafka crashes at an error for the whole answer, so each user has it.
func TestUsersAreNotForAll(t *testing.T) {
	n := newNode(t, asFollower)
	n.cluster.users = map[string]*controller.User{"old": {}}
	n.close(config.AuthorizerOn)
	for _, names := range [][]string{nil, {"old", "gone"}} {
		req, want := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest(), names
		for _, name := range names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
		}
		if names == nil {
			want = []string{""}
		}
		got := askFor[*kmsg.DescribeUserSCRAMCredentialsResponse](n, Normal, req)
		if got.ErrorCode != 0 || len(got.Results) != len(want) {
			t.Fatalf("asked for %q: %+v", names, got)
		}
		for i, r := range got.Results {
			if r.User != want[i] || r.ErrorCode != clusterRefused || r.ErrorMessage == nil || len(r.CredentialInfos) != 0 {
				t.Errorf("asked for %q: %+v", names, r)
			}
		}
	}
}

// TestAnonymousAltersNoUsers: otherwise whoever reaches an open port makes a user, and keeps it when the cluster is closed.
func TestAnonymousAltersNoUsers(t *testing.T) {
	n := newNode(t, asFollower)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = append(req.Upsertions, upsertion("mallory", 1, 4096))
	got := askFor[*kmsg.AlterUserSCRAMCredentialsResponse](n, Normal, req).Results
	if len(got) != 1 || got[0].ErrorCode != kerr.ClusterAuthorizationFailed.Code || !strings.Contains(*got[0].ErrorMessage, "--first-user-file") || len(n.cluster.Users()) != 0 {
		t.Errorf("%+v", got)
	}
}
