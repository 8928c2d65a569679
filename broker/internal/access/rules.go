package access

import (
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Verdict is what ACLs say of an operation.
type Verdict uint8

// The verdicts.
const (
	Denied Verdict = iota
	Allowed
	Unmentioned // no ACL is for the resource
)

// Rules are all ACLs of a cluster. They are immutable, and can be asked by many goroutines.
type Rules struct {
	acls []ACL // ascending

	once     sync.Once // guards the following, which the first question makes
	patterns map[pattern]map[Principal][]rule
	lengths  map[kmsg.ACLResourceType][]int // of the names of PREFIXED ACLs
}

// pattern is the resources that ACLs are for.
type pattern struct {
	resource kmsg.ACLResourceType
	prefixed bool
	name     string
}

// rule is an ACL without resource and principal.
type rule struct {
	host      string
	operation kmsg.ACLOperation
	deny      bool
}

// NewRules returns the rules that acls make. They must ascend as Compare says, and not change any more.
func NewRules(acls []ACL) *Rules { return &Rules{acls: acls} }

// ACLs returns all ACLs, ascending; not to be changed.
func (r *Rules) ACLs() []ACL { return r.acls }

func (r *Rules) compile() {
	r.patterns, r.lengths = map[pattern]map[Principal][]rule{}, map[kmsg.ACLResourceType][]int{}
	for _, a := range r.acls {
		of := pattern{a.Resource, a.Pattern == kmsg.ACLResourcePatternTypePrefixed, a.Name}
		if r.patterns[of] == nil {
			r.patterns[of] = map[Principal][]rule{}
		}
		r.patterns[of][a.Principal] = append(r.patterns[of][a.Principal], rule{address(a.Host), a.Operation, a.Permission == kmsg.ACLPermissionTypeDeny})
		if of.prefixed && !slices.Contains(r.lengths[a.Resource], len(a.Name)) {
			r.lengths[a.Resource] = append(r.lengths[a.Resource], len(a.Name))
		}
	}
}

// Judge tells whether p may do an operation on one resource, from a host as package net writes it.
// One DENY outweighs all ALLOWs. Nothing allowed is denied, if there is any ACL for the resource.
func (r *Rules) Judge(p Principal, host string, operation kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) Verdict {
	if len(r.acls) == 0 {
		return Unmentioned
	}
	r.once.Do(r.compile)
	host = withoutZone(host)
	verdict := Unmentioned
	look := func(of pattern) bool {
		by, mentioned := r.patterns[of]
		if !mentioned {
			return false
		}
		if verdict == Unmentioned {
			verdict = Denied
		}
		for _, who := range [...]Principal{p, everybody} {
			for _, rule := range by[who] {
				if !rule.covers(host, operation) {
					continue
				}
				if rule.deny {
					verdict = Denied
					return true
				}
				verdict = Allowed
			}
		}
		return false
	}
	if look(pattern{resource, false, name}) || name != Wildcard && look(pattern{resource, false, Wildcard}) {
		return Denied
	}
	for _, n := range r.lengths[resource] {
		if n <= len(name) && look(pattern{resource, true, name[:n]}) {
			return Denied
		}
	}
	return verdict
}

// withoutZone returns an address without the link that it is on, as in fe80::1%eth0.
func withoutZone(host string) string {
	host, _, _ = strings.Cut(host, "%")
	return host
}

var everybody = Principal{userType, Wildcard}

// covers reports whether the rule is about an operation. Who may read, write, delete or alter may also describe.
// A denial does not reach further than it says.
func (r rule) covers(host string, operation kmsg.ACLOperation) bool {
	if r.host != Wildcard && r.host != host {
		return false
	}
	if r.operation == operation || r.operation == kmsg.ACLOperationAll {
		return true
	}
	if r.deny {
		return false
	}
	switch operation {
	case kmsg.ACLOperationDescribe:
		return r.operation == kmsg.ACLOperationRead || r.operation == kmsg.ACLOperationWrite ||
			r.operation == kmsg.ACLOperationDelete || r.operation == kmsg.ACLOperationAlter
	case kmsg.ACLOperationDescribeConfigs:
		return r.operation == kmsg.ACLOperationAlterConfigs
	}
	return false
}

// JudgeAny tells whether p may do an operation on any resource of a type. Unmentioned says that there can be resources
// without an ACL.
func (r *Rules) JudgeAny(p Principal, host string, operation kmsg.ACLOperation, resource kmsg.ACLResourceType) Verdict {
	r.once.Do(r.compile)
	host = withoutZone(host)
	var allowed, denied []pattern
	for of, by := range r.patterns {
		if of.resource != resource {
			continue
		}
		for _, who := range [...]Principal{p, everybody} {
			for _, rule := range by[who] {
				switch {
				case rule.operation != operation && rule.operation != kmsg.ACLOperationAll || rule.host != Wildcard && rule.host != host:
				case rule.deny:
					denied = append(denied, of)
				default:
					allowed = append(allowed, of)
				}
			}
		}
	}
	for _, a := range allowed {
		if !slices.ContainsFunc(denied, a.within) {
			return Allowed
		}
	}
	if _, all := r.patterns[pattern{resource, false, Wildcard}]; all {
		return Denied
	}
	return Unmentioned
}

// within reports whether all resources of p are among those of other.
func (p pattern) within(other pattern) bool {
	switch {
	case !other.prefixed:
		return other.name == Wildcard || p == other
	case !p.prefixed && p.name == Wildcard:
		return false
	}
	return strings.HasPrefix(p.name, other.name)
}
