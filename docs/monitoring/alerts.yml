# Alerts for Lockstep. Critical: clients are not served, or soon will not be. Warning: a fault that the cluster survives,
# until the next one. See docs/monitoring.md.
groups:
  - name: lockstep
    rules:
      - alert: LockstepNoMajority
        expr: sum by (job) (up{job=~"lockstep.*"}) <= count by (job) (up{job=~"lockstep.*"}) / 2
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: most nodes are down"
          description: "Only {{ $value }} nodes answer. Clients cannot write until most nodes run: start them again."

      - alert: LockstepNodeDown
        expr: up{job=~"lockstep.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The others go on without it. If it has stopped, its last log line says why."

      - alert: LockstepNodeNotReady
        expr: lockstep_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "GET /health/ready on this node says what it waits for."

      - alert: LockstepNoLeader
        expr: max by (job, shard) (lockstep_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: shard {{ $labels.shard }} has no leader"
          description: "Clients cannot write to its partitions. Most nodes have to run and to reach each other: see GET /health/ready on each."

      - alert: LockstepReplicaBehind
        expr: max by (job, node) (lockstep_raft_follower_lag_seconds) > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: node {{ $labels.node }} has fallen behind"
          description: "Its replicas lack records that are {{ $value | humanizeDuration }} old. Look at its links, its disk and its load."

      - alert: LockstepLinkBroken
        expr: max by (job, instance, peer) (lockstep_peer_relayed_connections) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches node {{ $labels.peer }} only through a third node"
          description: "The direct link is broken. Clients are served, and each byte crosses the network twice."

      - alert: LockstepDiskFull
        expr: lockstep_disk_usable_bytes / lockstep_disk_size_bytes < 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"
          description: "A full disk takes no records. Give it room, or delete records sooner (retention.ms, retention.bytes)."

      - alert: LockstepDiskFillsSoon
        expr: >-
          lockstep_disk_usable_bytes / lockstep_disk_size_bytes < 0.5
          and predict_linear(lockstep_disk_usable_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fills its disk within a day"
          description: "That is if it grows as in the last six hours. Give it room, or delete records sooner (retention.ms, retention.bytes)."

      - alert: LockstepDamagedFiles
        expr: lockstep_damaged_segments > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged log files"
          description: "No other node gives what is missing. See to it that all nodes run, with the same version, and look at this node's disk."

      - alert: LockstepRequestMemoryExhausted
        expr: lockstep_request_memory_bytes / lockstep_request_memory_limit_bytes >= 0.95
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: requests wait for memory"
          description: "Clients send more at once than LOCKSTEP_REQUEST_MEMORY allows. Raise it, or have them send smaller requests."

      - alert: LockstepFilesNearlyUsedUp
        expr: process_open_fds{job=~"lockstep.*"} / process_max_fds{job=~"lockstep.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its files open"
          description: "At the limit the node refuses clients, and stops if its log needs another file. Raise the limit (ulimit -n, LimitNOFILE)."

      - alert: LockstepRestarts
        expr: changes(process_start_time_seconds{job=~"lockstep.*"}[1h]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was started {{ $value }} times within an hour"
          description: "The last log line before each start says why it stopped."

      - alert: LockstepServerErrors
        expr: sum by (job, instance, api, error) (increase(lockstep_request_errors_total{error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers {{ $labels.api }} with {{ $labels.error }}"
          description: "That is the node's fault, not the client's. Its log has the request and the reason."

      - alert: LockstepSlowProduce
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(lockstep_request_seconds_bucket{api="Produce"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} for one write in a hundred"
          description: "Look at the disks and the links of all nodes: a majority has to have each record on its disk."

      - alert: LockstepGroupStuck
        expr: >-
          sum by (job, group) (max by (job, group, topic, partition) (lockstep_group_lag_records)) > 0
          and sum by (job, group) (max by (job, group, topic, partition) (lockstep_group_offset))
          == sum by (job, group) (max by (job, group, topic, partition) (lockstep_group_offset offset 10m))
          and max by (job, group) (lockstep_group_members) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: group {{ $labels.group }} stands still"
          description: "It has members and {{ $value }} records to read, and has committed nothing for 10 minutes. Look at its consumers' logs."

      - alert: LockstepGroupBehind
        expr: sum by (job, group) (max by (job, group, topic, partition) (lockstep_group_lag_records)) > 100000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: group {{ $labels.group }} is {{ $value }} records behind"
          description: "Give it more consumers, up to one for each partition. Choose a limit that fits your topics."
