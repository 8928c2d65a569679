# promtool test rules docs/monitoring/alerts_test.yml
#
# For each alert: a fault that has it fire, and beside it what must not.
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: one node of three is down, then two
    interval: 1m
    input_series:
      - series: 'up{job="lockstep", instance="a"}'
        values: 1x20
      - series: 'up{job="lockstep", instance="b"}'
        values: 1x4 0x15
      - series: 'up{job="lockstep", instance="c"}'
        values: 1x10 0x9
      - series: 'up{job="others", instance="d"}'
        values: 0x20
    alert_rule_test:
      - {eval_time: 4m, alertname: LockstepNodeDown}
      - eval_time: 7m
        alertname: LockstepNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: b}
            exp_annotations:
              summary: b does not answer
              description: The others go on without it. If it has stopped, its last log line says why.
      - {eval_time: 9m, alertname: LockstepNoMajority}
      - eval_time: 13m
        alertname: LockstepNoMajority
        exp_alerts:
          - exp_labels: {severity: critical, job: lockstep}
            exp_annotations:
              summary: "lockstep: most nodes are down"
              description: "Only 1 nodes answer. Clients cannot write until most nodes run: start them again."

  - name: damaged files, of which some are mended
    interval: 1m
    input_series:
      - series: 'lockstep_damaged_segments{job="lockstep", instance="a"}'
        values: 0x9 1x80
      - series: 'lockstep_damaged_segments{job="lockstep", instance="b"}'
        values: 2x30 0x60
    alert_rule_test:
      - {eval_time: 50m, alertname: LockstepDamagedFiles}
      - eval_time: 75m
        alertname: LockstepDamagedFiles
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a has 1 damaged log files
              description: No other node gives what is missing. See to it that all nodes run, with the same version, and look at this node's disk.

  - name: a shard without a leader, and one whose leader moves
    interval: 15s
    input_series:
      - series: 'lockstep_leader{job="lockstep", instance="a", shard="0"}'
        values: 1x8 0x12
      - series: 'lockstep_leader{job="lockstep", instance="b", shard="0"}'
        values: 0x20
      - series: 'lockstep_leader{job="lockstep", instance="a", shard="1"}'
        values: 1x8 0x12
      - series: 'lockstep_leader{job="lockstep", instance="b", shard="1"}'
        values: 0x9 1x11
      - series: 'lockstep_ready{job="lockstep", instance="a"}'
        values: 1x8 0x40
    alert_rule_test:
      - {eval_time: 2m, alertname: LockstepNoLeader}
      - eval_time: 4m
        alertname: LockstepNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: lockstep, shard: "0"}
            exp_annotations:
              summary: "lockstep: shard 0 has no leader"
              description: "Clients cannot write to its partitions. Most nodes have to run and to reach each other: see GET /health/ready on each."
      - {eval_time: 5m, alertname: LockstepNodeNotReady}
      - eval_time: 9m
        alertname: LockstepNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a is not ready
              description: GET /health/ready on this node says what it waits for.

  - name: a replica that falls behind, told by two leaders, and a broken link
    interval: 1m
    input_series:
      - series: 'lockstep_raft_follower_lag_seconds{job="lockstep", instance="a", shard="0", node="2"}'
        values: 0x3 60+60x15
      - series: 'lockstep_raft_follower_lag_seconds{job="lockstep", instance="c", shard="1", node="2"}'
        values: 0x20
      - series: 'lockstep_raft_follower_lag_seconds{job="lockstep", instance="a", shard="0", node="3"}'
        values: 0.2x20
      - series: 'lockstep_peer_relayed_connections{job="lockstep", instance="a", peer="2"}'
        values: 0x3 2x20
    alert_rule_test:
      - {eval_time: 3m, alertname: LockstepReplicaBehind}
      - eval_time: 6m
        alertname: LockstepReplicaBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, node: "2"}
            exp_annotations:
              summary: "lockstep: node 2 has fallen behind"
              description: Its replicas lack records that are 3m 0s old. Look at its links, its disk and its load.
      - {eval_time: 10m, alertname: LockstepLinkBroken}
      - eval_time: 15m
        alertname: LockstepLinkBroken
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a, peer: "2"}
            exp_annotations:
              summary: a reaches node 2 only through a third node
              description: The direct link is broken. Clients are served, and each byte crosses the network twice.

  - name: disks, one of them filling
    interval: 2m
    input_series:
      - series: 'lockstep_disk_size_bytes{job="lockstep", instance="a"}'
        values: 1000x300
      - series: 'lockstep_disk_usable_bytes{job="lockstep", instance="a"}'
        values: 800-2x300
      - series: 'lockstep_disk_size_bytes{job="lockstep", instance="b"}'
        values: 1000x300
      - series: 'lockstep_disk_usable_bytes{job="lockstep", instance="b"}'
        values: 300x300
    alert_rule_test:
      - {eval_time: 4h, alertname: LockstepDiskFillsSoon}
      - eval_time: 8h
        alertname: LockstepDiskFillsSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a fills its disk within a day
              description: That is if it grows as in the last six hours. Give it room, or delete records sooner (retention.ms, retention.bytes).

  - name: a disk that is nearly full, memory and files that are used up
    interval: 1m
    input_series:
      - series: 'lockstep_disk_size_bytes{job="lockstep", instance="a"}'
        values: 1000x20
      - series: 'lockstep_disk_usable_bytes{job="lockstep", instance="a"}'
        values: 60x5 40x15
      - series: 'lockstep_request_memory_limit_bytes{job="lockstep", instance="a"}'
        values: 1000x20
      - series: 'lockstep_request_memory_bytes{job="lockstep", instance="a"}'
        values: 990x1 10x3 990x15
      - series: 'process_max_fds{job="lockstep", instance="a"}'
        values: 1000x20
      - series: 'process_open_fds{job="lockstep", instance="a"}'
        values: 100x5 900x15
    alert_rule_test:
      - {eval_time: 5m, alertname: LockstepDiskFull}
      - eval_time: 8m
        alertname: LockstepDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: lockstep, instance: a}
            exp_annotations:
              summary: a has 4% of its disk left
              description: A full disk takes no records. Give it room, or delete records sooner (retention.ms, retention.bytes).
      - {eval_time: 6m, alertname: LockstepRequestMemoryExhausted}
      - eval_time: 10m
        alertname: LockstepRequestMemoryExhausted
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: "a: requests wait for memory"
              description: Clients send more at once than LOCKSTEP_REQUEST_MEMORY allows. Raise it, or have them send smaller requests.
      - {eval_time: 9m, alertname: LockstepFilesNearlyUsedUp}
      - eval_time: 13m
        alertname: LockstepFilesNearlyUsedUp
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a has 90% of its files open
              description: At the limit the node refuses clients, and stops if its log needs another file. Raise the limit (ulimit -n, LimitNOFILE).

  - name: a node that starts again and again, and answers with errors of its own
    interval: 1m
    input_series:
      - series: 'process_start_time_seconds{job="lockstep", instance="a"}'
        values: 1x5 2x5 3x5 4x5
      - series: 'process_start_time_seconds{job="lockstep", instance="b"}'
        values: 1x5 2x15
      - series: 'lockstep_request_errors_total{job="lockstep", instance="a", api="Produce", error="KAFKA_STORAGE_ERROR"}'
        values: 0x5 1x15
      - series: 'lockstep_request_errors_total{job="lockstep", instance="b", api="Fetch", error="NOT_LEADER_OR_FOLLOWER"}'
        values: 0+9x20
    alert_rule_test:
      - {eval_time: 12m, alertname: LockstepRestarts}
      - eval_time: 20m
        alertname: LockstepRestarts
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a was started 3 times within an hour
              description: The last log line before each start says why it stopped.
      - eval_time: 8m
        alertname: LockstepServerErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a, api: Produce, error: KAFKA_STORAGE_ERROR}
            exp_annotations:
              summary: a answers Produce with KAFKA_STORAGE_ERROR
              description: That is the node's fault, not the client's. Its log has the request and the reason.

  - name: slow writes
    interval: 1m
    input_series:
      - series: 'lockstep_request_seconds_bucket{job="lockstep", instance="a", api="Produce", le="0.5"}'
        values: 0+90x30
      - series: 'lockstep_request_seconds_bucket{job="lockstep", instance="a", api="Produce", le="2"}'
        values: 0+100x30
      - series: 'lockstep_request_seconds_bucket{job="lockstep", instance="a", api="Produce", le="+Inf"}'
        values: 0+100x30
      - series: 'lockstep_request_seconds_bucket{job="lockstep", instance="b", api="Fetch", le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - eval_time: 20m
        alertname: LockstepSlowProduce
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, instance: a}
            exp_annotations:
              summary: a takes 1.85s for one write in a hundred
              description: "Look at the disks and the links of all nodes: a majority has to have each record on its disk."

  - name: groups that stand still, read on, have read all, or have nobody
    interval: 1m
    input_series:
      - series: 'lockstep_group_lag_records{job="lockstep", instance="a", group="stuck", topic="t", partition="0"}'
        values: 100000+10000x40
      - series: 'lockstep_group_offset{job="lockstep", instance="a", group="stuck", topic="t", partition="0"}'
        values: 7x40
      - series: 'lockstep_group_members{job="lockstep", instance="a", group="stuck"}'
        values: 2x40
      - series: 'lockstep_group_lag_records{job="lockstep", instance="a", group="reads", topic="t", partition="0"}'
        values: 50x40
      - series: 'lockstep_group_offset{job="lockstep", instance="a", group="reads", topic="t", partition="0"}'
        values: 7+10x40
      - series: 'lockstep_group_members{job="lockstep", instance="a", group="reads"}'
        values: 1x40
      - series: 'lockstep_group_lag_records{job="lockstep", instance="a", group="idle", topic="t", partition="0"}'
        values: 0x40
      - series: 'lockstep_group_offset{job="lockstep", instance="a", group="idle", topic="t", partition="0"}'
        values: 7x40
      - series: 'lockstep_group_members{job="lockstep", instance="a", group="idle"}'
        values: 1x40
      - series: 'lockstep_group_lag_records{job="lockstep", instance="a", group="left", topic="t", partition="0"}'
        values: 5x40
      - series: 'lockstep_group_offset{job="lockstep", instance="a", group="left", topic="t", partition="0"}'
        values: 7x40
      - series: 'lockstep_group_members{job="lockstep", instance="a", group="left"}'
        values: 0x40
    alert_rule_test:
      - eval_time: 20m
        alertname: LockstepGroupStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, group: stuck}
            exp_annotations:
              summary: "lockstep: group stuck stands still"
              description: It has members and 300000 records to read, and has committed nothing for 10 minutes. Look at its consumers' logs.
      - {eval_time: 10m, alertname: LockstepGroupBehind}
      - eval_time: 20m
        alertname: LockstepGroupBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: lockstep, group: stuck}
            exp_annotations:
              summary: "lockstep: group stuck is 300000 records behind"
              description: Give it more consumers, up to one for each partition. Choose a limit that fits your topics.
