package node

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Users of the test data, and their passwords. The first one is the cluster's first user.
const (
	oldAdmin, oldAdminPassword = "admin", "password of admin"
	oldUser, oldPassword       = "alice", "password of alice"
)

// rights tells users, quotas and ACLs.
func (a asker) rights() (all []string) {
	a.t.Helper()
	for _, u := range ask[*kmsg.DescribeUserSCRAMCredentialsResponse](a, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()).Results {
		for _, c := range u.CredentialInfos {
			all = append(all, fmt.Sprintf("user %s: mechanism %d, %d iterations", u.User, c.Mechanism, c.Iterations))
		}
	}
	for _, e := range ask[*kmsg.DescribeClientQuotasResponse](a, kmsg.NewPtrDescribeClientQuotasRequest()).Entries {
		var entity string
		for _, part := range e.Entity {
			name := "the default"
			if part.Name != nil {
				name = *part.Name
			}
			entity += " " + part.Type + " " + name
		}
		for _, v := range e.Values {
			all = append(all, fmt.Sprintf("quota of%s: %s is %v", entity, v.Key, v.Value))
		}
	}
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	acls := ask[*kmsg.DescribeACLsResponse](a, req)
	if !errors.Is(kerr.ErrorForCode(acls.ErrorCode), kerr.SecurityDisabled) {
		a.good("ACLs", acls.ErrorCode)
	}
	for _, r := range acls.Resources {
		for _, acl := range r.ACLs {
			all = append(all, fmt.Sprintf("ACL: %s %s from %s may (%s) %s %s %s %q", acl.PermissionType, acl.Principal, acl.Host, acl.PermissionType,
				acl.Operation, r.ResourcePatternType, r.ResourceType, r.ResourceName))
		}
	}
	return all
}

// logIn returns nil if a user's password lets him in.
func (a asker) logIn(address, user, password string) error {
	a.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	if err != nil {
		a.t.Fatal(err)
	}
	defer cl.Close()
	return cl.Ping(a.t.Context())
}

// giveRights makes a user, two quotas and two ACLs.
func (w *writer) giveRights() {
	w.t.Helper()
	admin := w.client(kgo.SeedBrokers(w.secured), kgo.SASL(scram.Auth{User: oldAdmin, Pass: oldAdminPassword}.AsSha256Mechanism()))
	user, alter := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion(), kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	user.Name, user.Mechanism, user.Iterations, user.Salt = oldUser, 1, 4096, []byte("salt of alice")
	var err error
	if user.SaltedPassword, err = pbkdf2.Key(sha256.New, oldPassword, user.Salt, int(user.Iterations), sha256.Size); err != nil {
		w.t.Fatal(err)
	}
	alter.Upsertions = append(alter.Upsertions, user)
	users, err := alter.RequestWith(w.t.Context(), admin)
	if err != nil {
		w.t.Fatal(err)
	}
	w.good("make a user", users.Results[0].ErrorCode)

	quotas := kmsg.NewPtrAlterClientQuotasRequest()
	for _, name := range []*string{kmsg.StringPtr(oldUser), nil} {
		entry, entity, op := kmsg.NewAlterClientQuotasRequestEntry(), kmsg.NewAlterClientQuotasRequestEntryEntity(), kmsg.NewAlterClientQuotasRequestEntryOp()
		entity.Type, entity.Name = "user", name
		op.Key, op.Value = "consumer_byte_rate", 1e9
		entry.Entity, entry.Ops = append(entry.Entity, entity), append(entry.Ops, op)
		quotas.Entries = append(quotas.Entries, entry)
	}
	for _, e := range ask[*kmsg.AlterClientQuotasResponse](w.asker, quotas).Entries {
		w.good("set a quota", e.ErrorCode)
	}

	acls := kmsg.NewPtrCreateACLsRequest()
	for _, pattern := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed} {
		acl := kmsg.NewCreateACLsRequestCreation()
		acl.ResourceType, acl.ResourceName, acl.ResourcePatternType = kmsg.ACLResourceTypeTopic, "codecs", pattern
		acl.Principal, acl.Host, acl.Operation, acl.PermissionType = "User:"+oldUser, "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		acls.Creations = append(acls.Creations, acl)
	}
	for _, r := range ask[*kmsg.CreateACLsResponse](w.asker, acls).Results {
		w.good("make an ACL", r.ErrorCode)
	}
}

// letsIn checks that the node knows the passwords of the users whom another version has stored.
func (u *upgraded) letsIn(when string) {
	u.t.Helper()
	for _, try := range []struct {
		user, password string
		want           error
	}{{oldAdmin, oldAdminPassword, nil}, {oldUser, oldPassword, nil}, {oldUser, oldAdminPassword, kerr.SaslAuthenticationFailed}} {
		if err := u.logIn(u.secured, try.user, try.password); !errors.Is(err, try.want) {
			u.t.Errorf("%s: %s logs in with %q: %v, want %v", when, try.user, try.password, err, try.want)
		}
	}
}
