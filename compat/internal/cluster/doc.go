// Package cluster is the cluster under test: three brokers with toxiproxy in front of every edge.
//
// An edge is a proxy with a name that says who dials whom. Clients dial client-1..3 and local-1..3,
// and node 1 dials node 2 by raft-1-2. Brokers advertise the proxied addresses, and are told the
// proxied addresses of their peers. So cutting an edge cuts that direction of that link and nothing
// else.
//
// edge.go has the names, plan.go which address is whose. cluster.go starts a cluster and tells what
// it is. nodes.go starts and ends its nodes, and ready.go makes it whole again. health.go is what a
// node tells of itself, and proxies.go is toxiproxy.
//
// How brokers and toxiproxy come to run is a runtime. process.go (local processes, no root, no
// engine) and docker.go (testcontainers) wire the same plan. external.go is a cluster that somebody
// else started.
//
// What runs is a target (target.go). lockstep.go is Lockstep. kafka.go starts Apache Kafka,
// kafka_links.go has the links of each pair of its brokers, and kafka_ask.go what it is asked.
// other.go is any broker of which nothing more is known.
package cluster
