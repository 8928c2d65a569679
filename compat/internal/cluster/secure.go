package cluster

import (
	"context"
	"fmt"
	"os"

	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/secure"

	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Security is what nodes ask of whoever connects: a certificate, or a login. Nodes ask each other for certificates.
type Security struct {
	CA *secure.CA // has issued a certificate to each node, under nodeName
	// Admin logs in, and may do everything; nil: clients show certificates.
	Admin *secure.User
}

// Securable is a target whose nodes can ask for certificates and logins.
type Securable interface {
	Target
	secured(*Security) Target
	security() *Security
	// closing are settings for a node at a stage of Closing, which is reached at its door as well, or only there.
	closing(s *Security, n NodePlan, doors map[int]door, stage Stage) map[string]string
	// open are a node's addresses that go when it is Closed.
	open(n NodePlan) []string
}

// Secure returns the target with nodes that ask for a certificate, or for a login if there is an admin. The suite itself connects as
// that one, and shows a node's certificate, so that peers answer it too.
func Secure(t Securable, ca *secure.CA, admin *secure.User) (Target, raw.Access, error) {
	s := &Security{CA: ca, Admin: admin}
	for _, n := range Nodes() {
		if err := s.issue(n); err != nil {
			return nil, raw.Access{}, err
		}
	}
	own, err := ca.Client(nodeName(Nodes()[0]))
	if err != nil {
		return nil, raw.Access{}, err
	}
	in := raw.Access{TLS: own}
	if admin != nil {
		in.Login = scram.Auth{User: admin.Name, Pass: admin.Password}.AsSha512Mechanism()
		err = os.WriteFile(ca.Of(adminFile), fmt.Appendf(nil, "%s:%s\n", admin.Name, admin.Password), 0o600)
	}
	return t.secured(s), in, err
}

// adminFile is where Lockstep's nodes find their first user, beside the certificates.
const adminFile = "first-user"

// able adds what can be had where nodes ask for this; s may be nil.
func (s *Security) able(f Features) Features {
	f.Certificates, f.Logins = s != nil, s != nil && s.Admin != nil
	return f
}

// renewer is a target whose nodes are to be told of a new certificate.
type renewer interface {
	renewed(ctx context.Context, c *Cluster, node int) error
}

// Renew puts a new certificate in the place of a node's old one.
func (c *Cluster) Renew(ctx context.Context, node int) error {
	t, can := c.target.(Securable)
	if !can || !c.Features().Certificates {
		return fmt.Errorf("renew the certificate of node %d: it has none: %w", node, ErrCannot)
	}
	c.logger.Info("renew certificate", "node", node)
	if err := t.security().issue(node); err != nil {
		return err
	}
	if r, wants := t.(renewer); wants {
		return r.renewed(ctx, c, node)
	}
	return nil
}

// issue makes a certificate for a node.
func (s *Security) issue(node int) error {
	hosts := []string{"127.0.0.1", nodeName(node)}
	for _, from := range Others(node) {
		hosts = append(hosts, pairIP(from, node)) // where the suite looks at Kafka's links
	}
	return s.CA.Issue(nodeName(node), hosts...)
}

// protocol is what clients speak with the nodes.
func (s *Security) protocol() string {
	if s.Admin != nil {
		return "SASL_SSL"
	}
	return "SSL"
}
