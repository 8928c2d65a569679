package node

import (
	"strconv"
	"time"

	"lockstep/broker/internal/metrics"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/vfs"
)

// collector reads what the parts know anyway when metrics are asked for, so
// that it costs nothing in between.
type collector struct{ n *Node }

var (
	lagRecords = metrics.Gauge("lockstep_replica_lag_records",
		"Committed records that a follower has not acknowledged to its leader yet; told by leaders.", "topic", "partition", "node")
	lagBytes = metrics.Gauge("lockstep_replica_lag_bytes",
		"Bytes of the record batches that a follower has not acknowledged to its leader yet; told by leaders.", "topic", "partition", "node")
	lagSeconds = metrics.Gauge("lockstep_replica_lag_seconds",
		"Since when records have been committed that a follower has not acknowledged to its leader yet; told by leaders.", "topic", "partition", "node")
	raftLagSeconds = metrics.Gauge("lockstep_raft_follower_lag_seconds",
		"Since when something has been committed that a replica of the shard lacks, 0 while there is nothing: told by leaders of their followers, and by a follower of itself, from what its leader has told it, or since it has heard its leader if that is a lease ago.", "shard", "node")
	raftLagEntries = metrics.Gauge("lockstep_raft_follower_lag_entries",
		"Committed Raft entries that a replica of the shard lacks; told likewise.", "shard", "node")
	highWatermark = metrics.Gauge("lockstep_high_watermark",
		"Offset after the newest record that this replica has applied.", "topic", "partition")
	epoch = metrics.Gauge("lockstep_leader_epoch",
		"Raft term, which is the leader epoch of all partitions of the shard.", "shard")
	leads = metrics.Gauge("lockstep_leader",
		"1 if this node leads the shard and accepts writes, else 0.", "shard")
	segments = metrics.Gauge("lockstep_log_segments",
		"Segments that the shard's log has on this node.", "shard")
	logBytes = metrics.Gauge("lockstep_log_bytes",
		"Bytes of the entries that the shard's log has on this node, headers included.", "shard")
	diskBytes = metrics.Gauge("lockstep_log_disk_bytes",
		"Bytes of the files of the shard's log on this node, which are made before they are filled.", "shard")
	firstIndex = metrics.Gauge("lockstep_log_first_index",
		"Oldest Raft entry that this node keeps of the shard.", "shard")
	snapshotIndex = metrics.Gauge("lockstep_snapshot_index",
		"Raft entry up to which the shard's newest snapshot on this node reaches.", "shard")
	runsMended = metrics.Counter("lockstep_damaged_runs_mended_total",
		"Runs of record batches that the disk had damaged, and that this node, as leader, has replaced by those of another node.")
	runsDamaged = metrics.Gauge("lockstep_damaged_runs",
		"Runs of record batches that this node, as leader, has found damaged, and that no other node gives whole: their part of the log stays on the disk.")
	checkedBytes = metrics.Counter("lockstep_damage_checked_bytes_total",
		"Bytes of old log files that this node has read again to find what the disk has damaged.")
	segmentsMended = metrics.Counter("lockstep_damaged_segments_mended_total",
		"Log files that the disk had damaged, and that this node has written again with what other nodes have.")
	segmentsDamaged = metrics.Gauge("lockstep_damaged_segments",
		"Log files that the disk has damaged, and of which no other node gives all that is missing.")
	producers = metrics.Gauge("lockstep_producers",
		"Idempotent producers that partitions on this node know. One counts in each partition that it has written to.")
	underReplicated = metrics.Gauge("lockstep_under_replicated_partitions",
		"Partitions that this node leads and of which a follower is not in sync.")
	groupOffset = metrics.Gauge("lockstep_group_offset",
		"Offset that a consumer group has committed, which is the next that it reads; told by the group's coordinator.", "group", "topic", "partition")
	groupLag = metrics.Gauge("lockstep_group_lag_records",
		"Records between the offset that a consumer group has committed and the high watermark that its coordinator, which tells this, knows of.", "group", "topic", "partition")
	groupMembers = metrics.Gauge("lockstep_group_members",
		"Members of a consumer group; told by the group's coordinator.", "group")
	ready = metrics.Gauge("lockstep_ready",
		"1 if this node can serve clients, as /health/ready says, else 0.")
	diskSize = metrics.Gauge("lockstep_disk_size_bytes",
		"Size of the disk of this node's data directory, in bytes.")
	diskRoom = metrics.Gauge("lockstep_disk_usable_bytes",
		"Bytes that this node may still write to the disk of its data directory.")
	diskShort = metrics.Gauge("lockstep_disk_short",
		"1 while the disk has no room for another log file beside the node's reserve: records are refused as soon as a log file is full.")
	clusterLevel = metrics.Gauge("lockstep_cluster_level",
		"Level of the cluster, which rises some time after all its nodes run a newer version: versions that do not know it cannot be started any more.")
	build     = metrics.Gauge("lockstep_build_info", "1, with the version that runs.", "version")
	peerBytes = metrics.Counter("lockstep_peer_bytes_total",
		"Bytes exchanged with another node, by kind of message and direction.", "peer", "kind", "direction")
	peerThrough = metrics.Gauge("lockstep_peer_relayed_connections",
		"Connections from this node to another that go through a third one, as the direct path fails: 0 when all is well.", "peer")
	relayed = metrics.Gauge("lockstep_relay_connections",
		"Connections that this node carries for others that do not reach each other.")
	relayedBytes = metrics.Counter("lockstep_relay_bytes_total",
		"Bytes that this node has copied between others that do not reach each other, both ways.")
)

// collect writes everything to the page.
func (c collector) collect(page *metrics.Page) {
	gauge := page.Add
	followers, mended, damaged := make([][]shard.Progress, len(c.n.shards)), int64(0), int64(0)
	var searched shard.Searched
	known := 0
	for i, s := range c.n.shards {
		st, id := s.Status(), strconv.Itoa(int(s.ID()))
		followers[i] = s.Followers()
		if st.Role != shard.Leader {
			own := strconv.Itoa(int(c.n.cfg.NodeID))
			gauge(raftLagSeconds, ownLag(st, c.n.cfg.Lease, time.Now()).Seconds, id, own)
			gauge(raftLagEntries, float64(st.LagEntries), id, own)
		}
		for _, f := range followers[i] {
			other := strconv.Itoa(int(f.Node))
			gauge(raftLagSeconds, secondsSince(f.LagSince), id, other)
			gauge(raftLagEntries, float64(above(st.Commit, f.Match)), id, other)
		}
		gauge(epoch, float64(st.Epoch), id)
		leading := 0.0
		if st.Ready {
			leading = 1
		}
		gauge(leads, leading, id)
		m, d := s.Damages()
		mended, damaged = mended+m, damaged+d
		found := s.Searched()
		searched.Bytes, searched.Mended, searched.Damaged = searched.Bytes+found.Bytes, searched.Mended+found.Mended, searched.Damaged+found.Damaged
		known += s.KnownProducers()
		disk := s.Storage()
		gauge(segments, float64(disk.Segments), id)
		gauge(logBytes, float64(disk.LogBytes), id)
		gauge(diskBytes, float64(disk.DiskBytes), id)
		gauge(firstIndex, float64(disk.FirstIndex), id)
		gauge(snapshotIndex, float64(disk.SnapshotIndex), id)
	}
	gauge(producers, float64(known))
	gauge(runsMended, float64(mended))
	gauge(runsDamaged, float64(damaged))
	gauge(checkedBytes, float64(searched.Bytes))
	gauge(segmentsMended, float64(searched.Mended))
	gauge(segmentsDamaged, float64(searched.Damaged))
	gauge(clusterLevel, float64(c.n.control.Level()))
	for _, t := range c.n.control.Topics() {
		for p, id := range t.Shards {
			k, number := partition.Key{Topic: t.ID, Partition: int32(p)}, strconv.Itoa(p)
			gauge(highWatermark, float64(c.n.shards[id].Partition(k).HighWatermark()), t.Name, number)
			for _, f := range followers[id] {
				lag, other := lagOf(c.n.shards[id], f, k), strconv.Itoa(int(f.Node))
				if lag.Records >= 0 {
					gauge(lagRecords, float64(lag.Records), t.Name, number, other)
					gauge(lagBytes, float64(lag.Bytes), t.Name, number, other)
				}
				gauge(lagSeconds, lag.Seconds, t.Name, number, other)
			}
		}
	}
	gauge(underReplicated, float64(c.n.api.UnderReplicated()))
	if size, usable := vfs.Room(c.n.cfg.DataDir); usable >= 0 {
		gauge(diskSize, float64(size))
		gauge(diskRoom, float64(usable))
	}
	serves := 0.0
	if c.n.notReady() == "" {
		serves = 1
	}
	gauge(ready, serves)
	short := 0.0
	if c.n.reserve.Short() {
		short = 1
	}
	gauge(diskShort, short)
	gauge(build, 1, c.n.version)
	c.collectGroups(gauge)
	c.collectPeers(page)
}

// collectGroups tells of the groups that this node coordinates.
func (c collector) collectGroups(gauge func(f *metrics.Family, v float64, labels ...string)) {
	for _, g := range c.n.groups {
		all, err := g.List()
		if err != nil {
			continue // its coordinator is taking over, and will tell next time
		}
		for _, listed := range all {
			lags, err := c.n.groupLags(g, listed.ID)
			if err != nil {
				break // another node is its coordinator by now
			}
			id := readable(listed.ID) // Prometheus' labels are text
			gauge(groupMembers, float64(listed.Members), id)
			for _, p := range lags {
				number := strconv.Itoa(int(p.Partition))
				gauge(groupOffset, float64(p.Offset), id, p.Topic, number)
				gauge(groupLag, float64(p.LagRecords), id, p.Topic, number)
			}
		}
	}
}

func (c collector) collectPeers(page *metrics.Page) {
	connections, bytes := c.n.mux.Relayed()
	page.Add(relayed, float64(connections))
	page.Add(relayedBytes, float64(bytes))
	for _, p := range c.n.mux.Stats() {
		page.Add(peerThrough, float64(len(p.Through)), strconv.Itoa(int(p.Peer)))
		for kind, t := range p.Kinds {
			peer, name := strconv.Itoa(int(p.Peer)), rafttransport.Kind(kind).String()
			page.Add(peerBytes, float64(t.BytesIn), peer, name, "in")
			page.Add(peerBytes, float64(t.BytesOut), peer, name, "out")
		}
	}
}
