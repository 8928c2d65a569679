package api

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/metrics"
)

// needs says which rights an API asks for. That is an operation on the cluster, and on each topic,
// group and transactional id that a request names. 0 is none. Each API registers its own.
type needs struct {
	cluster, topic, group, transaction kmsg.ACLOperation

	nothing bool // see anybody
	always  bool // who may change rights is asked for them also while others are only told
}

// anybody is for APIs that tell and change nothing which belongs to somebody.
var anybody = needs{nothing: true}

// none reports whether nobody has thought about it.
func (n needs) none() bool { return n == needs{} }

// String says it for docs/kafka-apis.md. Where the cluster and something in it have an operation, one of them is enough.
func (n needs) String() string {
	var each []string
	if n.topic != 0 {
		each = append(each, n.topic.String()+" on the topic")
	}
	if n.group != 0 {
		each = append(each, n.group.String()+" on the group")
	}
	if n.transaction != 0 {
		each = append(each, n.transaction.String()+" on the transactional id")
	}
	text := strings.Join(each, ", ")
	if n.cluster == 0 {
		return text
	}
	if text != "" {
		text += ", or "
	}
	return text + n.cluster.String() + " on the cluster"
}

// The operations, as Kafka names them.
const (
	toRead              = kmsg.ACLOperationRead
	toWrite             = kmsg.ACLOperationWrite
	toCreate            = kmsg.ACLOperationCreate
	toDelete            = kmsg.ACLOperationDelete
	toAlter             = kmsg.ACLOperationAlter
	toDescribe          = kmsg.ACLOperationDescribe
	toDescribeConfigs   = kmsg.ACLOperationDescribeConfigs
	toAlterConfigs      = kmsg.ACLOperationAlterConfigs
	toWriteIdempotently = kmsg.ACLOperationIdempotentWrite
)

// rights decides what clients may do: super users everything, others what ACLs allow. Nil lets
// everybody do everything.
type rights struct {
	cluster  cluster
	supers   map[access.Principal]bool // none: the cluster's first user
	everyone bool                      // may do what no ACL is about
	tells    bool                      // it only tells what it would refuse
	metrics  *metrics.Metrics
	log      *slog.Logger

	mu   sync.Mutex
	told map[question]time.Time // when a refusal was last logged
}

// question is what a client wants to do.
type question struct {
	who       access.Principal
	operation kmsg.ACLOperation
	resource  kmsg.ACLResourceType
	name      string
}

func newRights(c *config.Config, from cluster, m *metrics.Metrics, log *slog.Logger) *rights {
	mode := c.AuthorizerMode()
	if mode == config.AuthorizerOff {
		return nil
	}
	r := &rights{cluster: from, supers: map[access.Principal]bool{}, everyone: c.AllowEveryone, tells: mode == config.AuthorizerLog, metrics: m, log: log, told: map[question]time.Time{}}
	for _, name := range c.SuperUsers {
		if p, err := access.ParsePrincipal(name); err == nil { // Validate has looked
			r.supers[p] = true
		}
	}
	return r
}

// super reports whether p may do everything.
func (r *rights) super(p access.Principal) bool {
	return r.supers[p] || len(r.supers) == 0 && !p.Anonymous() && p == access.User(r.cluster.FirstUser())
}

// allow reports whether the client of req may do something.
func (r *rights) allow(req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	if req.entry.needs.always && req.Principal.Anonymous() {
		return r.super(req.Principal) // else a stranger could shut everybody else out
	}
	return r.judge(req.Principal, req.Host, o, resource, name)
}

func (r *rights) judge(who access.Principal, host string, o kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	switch r.cluster.ACLs().Judge(who, host, o, resource, name) {
	case access.Allowed:
		return true
	case access.Unmentioned:
		return r.everyone || r.super(who)
	}
	return r.super(who)
}

// Permits reports whether somebody may do something with the cluster as a whole. Before this node knows all ACLs, only super
// users may.
func (a *API) Permits(who access.Principal, host string, o kmsg.ACLOperation) bool {
	r := a.rights
	return r == nil || r.super(who) || a.cluster.Current() && r.judge(who, host, o, kmsg.ACLResourceTypeCluster, access.Cluster)
}

// can reports whether the client of req may do something. It is for answers that leave out what a client may not see,
// and says nothing in the log.
func (a *API) can(req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	return a.rights == nil || a.rights.tells || a.rights.allow(req, o, resource, name)
}

// has is can, also where the node only tells what it would refuse.
func (a *API) has(req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	return a.rights == nil || a.rights.allow(req, o, resource, name)
}

// may returns why the client of req may not do something: kerr.TopicAuthorizationFailed, or the same of another resource.
func (a *API) may(req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) error {
	if a.rights == nil || o == 0 || a.rights.allow(req, o, resource, name) {
		return nil
	}
	return a.rights.refuse(req, question{req.Principal, o, resource, name})
}

// mayTopic is may for a topic, and the operation that the API of req has registered.
func (a *API) mayTopic(req *Request, name string) error {
	if a.rights == nil {
		return nil
	}
	return a.may(req, req.entry.needs.topic, kmsg.ACLResourceTypeTopic, name)
}

// mayGroup is may for a group, and the operation that the API of req has registered.
func (a *API) mayGroup(req *Request, id string) error {
	if a.rights == nil {
		return nil
	}
	return a.may(req, req.entry.needs.group, kmsg.ACLResourceTypeGroup, id)
}

// mayCluster is may for the cluster, and the operation that the API of req has registered.
func (a *API) mayCluster(req *Request) error {
	if a.rights == nil {
		return nil
	}
	return a.may(req, req.entry.needs.cluster, kmsg.ACLResourceTypeCluster, access.Cluster)
}

// mayCreate is may for a topic that is to be created. Who may create topics at all needs no right to the name.
func (a *API) mayCreate(req *Request, name string) error {
	if a.has(req, toCreate, kmsg.ACLResourceTypeCluster, access.Cluster) {
		return nil
	}
	return a.may(req, toCreate, kmsg.ACLResourceTypeTopic, name)
}

// mayProduce is may for an idempotent producer, which has yet to say where it writes: any topic that it may write to will do.
func (a *API) mayProduce(ctx context.Context, req *Request) error {
	may := func() bool {
		return a.has(req, toWriteIdempotently, kmsg.ACLResourceTypeCluster, access.Cluster) || a.rights.anywhere(req, toWrite, kmsg.ACLResourceTypeTopic)
	}
	if may() {
		return nil
	}
	if a.hear(ctx, req, toWriteIdempotently, kmsg.ACLResourceTypeCluster, access.Cluster); may() {
		return nil
	}
	return a.mayCluster(req)
}

// hear has this node know the newest ACLs before a client is refused something for the first time in a while. Another node
// may just have added the right, and clients take a refusal for final. It is for what they ask first.
func (a *API) hear(ctx context.Context, req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType, names ...string) {
	if a.rights == nil {
		return
	}
	for _, name := range names {
		if !a.rights.allow(req, o, resource, name) && !a.rights.toldLately(question{req.Principal, o, resource, name}) {
			a.catchUp(ctx, req)
			return
		}
	}
}

// anywhere reports whether the client of req may do something with any resource of a type.
func (r *rights) anywhere(req *Request, o kmsg.ACLOperation, resource kmsg.ACLResourceType) bool {
	verdict := r.cluster.ACLs().JudgeAny(req.Principal, req.Host, o, resource)
	return verdict == access.Allowed || verdict == access.Unmentioned && r.everyone
}

// mayConfigure is may for the settings of a resource. Those of nodes belong to the cluster.
func (a *API) mayConfigure(req *Request, r configResource) error {
	switch r.kind {
	case kmsg.ConfigResourceTypeTopic:
		return a.mayTopic(req, r.name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return a.mayGroup(req, r.name)
	}
	return a.mayCluster(req)
}

// refusals are what clients are told, by the resource, and how the log calls it.
var refusals = map[kmsg.ACLResourceType]struct {
	code *kerr.Error
	name string
}{
	kmsg.ACLResourceTypeTopic:           {kerr.TopicAuthorizationFailed, "Topic"},
	kmsg.ACLResourceTypeGroup:           {kerr.GroupAuthorizationFailed, "Group"},
	kmsg.ACLResourceTypeCluster:         {kerr.ClusterAuthorizationFailed, "Cluster"},
	kmsg.ACLResourceTypeTransactionalId: {kerr.TransactionalIDAuthorizationFailed, "TransactionalId"},
}

// refuse returns the error for a client that lacks a right; nil where that is only told.
func (r *rights) refuse(req *Request, q question) error {
	as, says, tells := refusals[q.resource], "refused", r.tells && !req.entry.needs.always
	if tells {
		says = "would refuse"
		r.metrics.WouldRefuse.Inc()
	}
	if r.tell(q) {
		operation, resource := q.operation, as.name+":"+q.name
		if operation == toWriteIdempotently { // what a producer needs anyway will do
			operation, resource = toWrite, "any Topic"
		}
		r.log.Info(says, "principal", q.who.String(), "host", req.Host, "listener", req.ListenerName, "operation", operation.String(), "resource", resource)
	}
	if tells {
		return nil
	}
	return as.code
}

// tellAgain is the time from one line about the same refusal to the next: refused clients try again and again.
const tellAgain = 10 * time.Second

// toldLately reports whether a refusal would not be logged again.
func (r *rights) toldLately(q question) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.told[q]) < tellAgain
}

// tell reports whether a refusal is to be logged.
func (r *rights) tell(q question) bool {
	const most = 1000
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.told[q]) < tellAgain {
		return false
	}
	if len(r.told) >= most {
		clear(r.told)
	}
	r.told[q] = now
	return true
}
