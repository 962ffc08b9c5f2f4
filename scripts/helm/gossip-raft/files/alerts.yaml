# Prometheus alerting rules for Gossip-Raft. See docs/operations/monitoring.md.
#
# Scrape the gateways of each cluster in one job whose name starts with "gossip-raft". Every gateway
# reports all servers, so the rules merge the gateways of a job and fire once per problem.
groups:
  - name: gossip-raft
    rules:
      - alert: GossipRaftUnavailable
        expr: max by (job) (gossip_raft_health) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.job }} cannot serve requests'
          description: No gateway reaches a leader with a majority. Run "gossip-raft doctor".

      - alert: GossipRaftNoMetrics
        expr: max by (job) (up{job=~"gossip-raft.*"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No gateway of {{ $labels.job }} can be scraped
          description: The gateways are down, the token is invalid, or no server is left to check it.

      - alert: GossipRaftGatewayDown
        expr: up{job=~"gossip-raft.*"} == 0 and on (job) max by (job) (up) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} cannot be scraped
          description: Start the gateway, or check its log and certificate.

      - alert: GossipRaftServerDown
        expr: max by (job, server) (gossip_raft_server_up) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: No gateway reaches the server {{ $labels.server }}
          description: Start the server, or replace it with "gossip-raft member replace".

      # A cluster of one or two servers never tolerates a failure.
      - alert: GossipRaftNoFaultTolerance
        expr: |
          max by (job) (gossip_raft_survives) == 0
          and max by (job) (gossip_raft_health) > 0
          and count by (job) (max by (job, server) (gossip_raft_server_up)) >= 3
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The next server failure stops {{ $labels.job }}
          description: Restart no server until the others are healthy. Run "gossip-raft doctor".

      - alert: GossipRaftDegraded
        expr: max by (job) (gossip_raft_health) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The health of {{ $labels.job }} is YELLOW
          description: A server has a network, disk or configuration problem. Run "gossip-raft doctor".

      - alert: GossipRaftFrequentElections
        expr: min by (job) (changes(gossip_raft_term[15m])) > 4
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} had {{ $value }} elections in 15 minutes'
          description: Check the network, disks and CPU, or choose a slower "timing" profile.

      # The commit index of a minute ago makes the threshold independent of the write rate.
      - alert: GossipRaftReplicationLag
        expr: |
          max by (job, server) (gossip_raft_server_index{kind="applied"})
            < on (job) group_left max by (job) (gossip_raft_server_index{kind="commit"} offset 1m)
          and max by (job, server) (gossip_raft_server_up) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The server {{ $labels.server }} is more than a minute behind
          description: Check its disk, its CPU and the link to its sync source.

      - alert: GossipRaftBackupOverdue
        expr: max by (job) (gossip_raft_condition{code="backupOverdue"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The last backup is older than its limit
          description: Check the job that makes backups. "gossip-raft backup --max-age" sets the limit.

      - alert: GossipRaftSlowDisk
        expr: |
          histogram_quantile(0.99,
            avg by (job, server, le) (rate(gossip_raft_server_disk_sync_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Disk syncs on {{ $labels.server }} take over 250 ms (99th percentile)
          description: Move the data directory to a faster disk, or stop other writers on this one.

      - alert: GossipRaftSlowCommits
        expr: |
          histogram_quantile(0.99,
            sum by (job, le) (rate(gossip_raft_server_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Commits in {{ $labels.job }} take over 500 ms (99th percentile)
          description: Compare the disk sync and replication latencies of the servers.

      - alert: GossipRaftMemoryQuotaNearlyFull
        expr: max by (job) (gossip_raft_server_memory_quota_warning) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} has used 80 % of its memory quota'
          description: Delete keys or jobs, or raise limits.memoryQuotaBytes on all servers.

      - alert: GossipRaftStateDiverged
        expr: |
          max by (job, server) (gossip_raft_condition{code="stateDiverged"}) == 1
          or max by (job, server) (gossip_raft_server_machine{machine="custom", figure="diverged"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The state of {{ $labels.server }} differs from that of other servers
          description: Its log names what differs. Check its memory and disk, and that custom state machines are deterministic.

      - alert: GossipRaftWritesRejected
        expr: rate(gossip_raft_writes_refused_total[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} is rejecting writes because of overload
          description: Batch writes, reduce their concurrency or add a gateway.

      - alert: GossipRaftRequestErrors
        expr: |
          sum by (job) (rate(gossip_raft_http_request_seconds_count{status="5xx", route!="/readyz"}[2m]))
            / sum by (job) (rate(gossip_raft_http_request_seconds_count{route!~"/livez|/readyz|/metrics"}[2m]))
          > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Over 5 % of the requests to {{ $labels.job }} fail with a 5xx status
          description: Run "gossip-raft doctor", and check the gateway logs.

      - alert: GossipRaftIdempotencyWindowShort
        expr: min by (job) (gossip_raft_server_idempotency_window_seconds) < 900
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} retains idempotency keys for less than 15 minutes'
          description: Raise limits.idempotencyMaxBytes. At 10 minutes, writes with new keys are rejected.

      - alert: GossipRaftQueueBacklog
        expr: max by (job, queue) (gossip_raft_queue_oldest_ready_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job in the queue {{ $labels.queue }} has waited over 15 minutes for a worker
          description: Start more workers, or check whether the queue is paused or limited.

      - alert: GossipRaftKeptJobsLarge
        expr: max by (job) (gossip_raft_condition{code="keptJobsLarge"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Finished jobs hold a quarter of the memory for jobs in {{ $labels.job }}
          description: Run "gossip-raft doctor" for the queue. Retry its dead jobs, or remove them with "gossip-raft queue clean QUEUE --state dead".

      - alert: GossipRaftGroupHeld
        expr: max by (job) (gossip_raft_condition{code="groupHeld"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A dead job holds an ordered group in {{ $labels.job }}
          description: Run "gossip-raft doctor" for the job, then retry or remove it.

      - alert: GossipRaftConsumerStuck
        expr: max by (job) (gossip_raft_condition{code="consumerStuck"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A journal consumer of {{ $labels.job }} has work and does not move
          description: Run "gossip-raft consumer list" for its position, process and last error.

      - alert: GossipRaftConsumerOvertaken
        expr: max by (job) (gossip_raft_condition{code="consumerOvertaken"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Retention or a trim has removed entries that a consumer of {{ $labels.job }} had not processed
          description: Run "gossip-raft consumer list" for its name and position.

      - alert: GossipRaftRetentionSizeLimit
        expr: max by (job) (gossip_raft_condition{code="retentionSizeLimit"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The size limit of the journal of {{ $labels.job }} is about to override a rule
          description: Run "gossip-raft retention list" for the size of each group.

  # The rest of this file is generated by npm run docs.
  - name: gossip-raft-conditions
    rules:
      - alert: GossipRaftNotMember
        expr: max by (job, server) (gossip_raft_condition{code="notMember"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A listed server is running but is not a member{{ with $labels.server }} ({{ . }}){{ end }}
          description: Start all listed servers, or add it with "gossip-raft member add".
      - alert: GossipRaftWrongDataDirectory
        expr: max by (job, server) (gossip_raft_condition{code="wrongDataDirectory"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server started with another data directory than the one it is registered with{{ with $labels.server }} ({{ . }}){{ end }}
          description: Mount its disk, or run "gossip-raft member replace".
      - alert: GossipRaftRecovering
        expr: max by (job, server) (gossip_raft_condition{code="recovering"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server lost log entries and does not vote until it has caught up{{ with $labels.server }} ({{ . }}){{ end }}
          description: Check its disk. It recovers by itself.
      - alert: GossipRaftReplaying
        expr: max by (job, server) (gossip_raft_condition{code="replaying"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server is not ready, because it is still applying committed entries{{ with $labels.server }} ({{ . }}){{ end }}
          description: Wait before you restart another server. If it does not catch up, give it more CPU or a faster disk.
      - alert: GossipRaftPartitioned
        expr: max by (job, server) (gossip_raft_condition{code="partitioned"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server is partitioned from the leader{{ with $labels.server }} ({{ . }}){{ end }}
          description: Restore the network between it and its peers.
      - alert: GossipRaftUnreachableFromHere
        expr: max by (job, server) (gossip_raft_condition{code="unreachableFromHere"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server follows the leader, but the gateway or command cannot reach it{{ with $labels.server }} ({{ . }}){{ end }}
          description: Check the address and the firewall.
      - alert: GossipRaftRequestsFailing
        expr: max by (job, server) (gossip_raft_condition{code="requestsFailing"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Every request to one route of a gateway has failed for 10 s{{ with $labels.server }} ({{ . }}){{ end }}
          description: Fix the other problems that "gossip-raft doctor" reports. If there are none, follow the hint of the failed responses.
      - alert: GossipRaftMachineFailed
        expr: max by (job, server) (gossip_raft_condition{code="machineFailed"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A custom state machine is not loaded, is too slow, crashes, cannot migrate or has diverged{{ with $labels.server }} ({{ . }}){{ end }}
          description: Read the server's log, correct the state machine and restart the server with it.
      - alert: GossipRaftStateDisputed
        expr: max by (job, server) (gossip_raft_condition{code="stateDisputed"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The voters' replicated states differ, and no majority agrees on one{{ with $labels.server }} ({{ . }}){{ end }}
          description: Nothing is repaired automatically. Start any stopped voter. If all voters run, stop them, find the correct data directory with "gossip-raft export", and run "gossip-raft recover" on it.
      - alert: GossipRaftRepairRunning
        expr: max by (job, server) (gossip_raft_condition{code="repairRunning"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server is replacing its diverged state with the majority's and serves no reads{{ with $labels.server }} ({{ . }}){{ end }}
          description: Wait for the repair to finish. Then check the memory and disk of the server, and keep the directory diverged-INDEX in its data directory for a bug report.
      - alert: GossipRaftRepairStuck
        expr: max by (job, server) (gossip_raft_condition{code="repairStuck"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server cannot repair its diverged state and serves no reads{{ with $labels.server }} ({{ . }}){{ end }}
          description: Start all voters and check their disk space and logs. If the state keeps diverging, check the server's memory, or replace its hardware.
      - alert: GossipRaftClockSkew
        expr: max by (job, server) (gossip_raft_condition{code="clockSkew"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A wall clock is more than 1 s from the median of the servers{{ with $labels.server }} ({{ . }}){{ end }}
          description: Synchronize the clocks with NTP. Schedules and the expiry of tokens and certificates depend on them.
      - alert: GossipRaftDiskLow
        expr: max by (job, server) (gossip_raft_condition{code="diskLow"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A disk is nearly full{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete other files from the disk, enlarge it, or delete keys and jobs. "gossip-raft retention list" names the large prefixes of the journal, and "gossip-raft trim --prefix" trims one.
      - alert: GossipRaftDiskFull
        expr: max by (job, server) (gossip_raft_condition{code="diskFull"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A disk is full, so new data is rejected if a commit needs that server{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete other files from the disk, enlarge it, or delete keys and jobs. "gossip-raft retention list" names the large prefixes of the journal, and "gossip-raft trim --prefix" trims one. Writes resume automatically.
      - alert: GossipRaftDiskTooSmall
        expr: max by (job, server) (gossip_raft_condition{code="diskTooSmall"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A member has stopped following, because the retained data does not fit its disk{{ with $labels.server }} ({{ . }}){{ end }}
          description: Trim the journal, or give that server more disk space. It then catches up automatically.
      - alert: GossipRaftDiskReserveLow
        expr: max by (job, server) (gossip_raft_condition{code="diskReserveLow"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A full disk has nearly no reserve left, so job claims pause and soon all writes fail{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete other files from the disk or enlarge it now.
      - alert: GossipRaftDiskStalled
        expr: max by (job, server) (gossip_raft_condition{code="diskStalled"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server's disk writes have stalled{{ with $labels.server }} ({{ . }}){{ end }}
          description: Check its disk and kernel log. The server resumes when the disk responds.
      - alert: GossipRaftCorruptFiles
        expr: max by (job, server) (gossip_raft_condition{code="corruptFiles"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server has corrupt files{{ with $labels.server }} ({{ . }}){{ end }}
          description: Check the disk. Archives and metadata are repaired from peers; for a log file, restart the server.
      - alert: GossipRaftRetentionFailing
        expr: max by (job, server) (gossip_raft_condition{code="retentionFailing"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server cannot delete trimmed or expired journal entries from its files{{ with $labels.server }} ({{ . }}){{ end }}
          description: Free disk space for a snapshot, let running backups finish, and check that the cluster has a leader. The server keeps retrying.
      - alert: GossipRaftQuotaLow
        expr: max by (job, server) (gossip_raft_condition{code="quotaLow"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: At least 80 % of the memory quota is used{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete keys or finished jobs, trim streams, or give the servers that set the quota more memory.
      - alert: GossipRaftClaimsHeld
        expr: max by (job, server) (gossip_raft_condition{code="claimsHeld"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Ready jobs are held back, because the memory quota leaves no room for their results{{ with $labels.server }} ({{ . }}){{ end }}
          description: Run `gossip-raft queue clean` on the named queues and limit how many jobs they keep, as with `gossip-raft queue set NAME '{"keep":{"done":100}}'`, or give the servers more memory. The results of an unfinished flow stay until the flow is removed. Running jobs can still finish.
      - alert: GossipRaftMemberTooSmall
        expr: max by (job, server) (gossip_raft_condition{code="memberTooSmall"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member has a memory budget below the quota and may run out of memory{{ with $labels.server }} ({{ . }}){{ end }}
          description: Restart the server with more memory, remove it, or delete data.
      - alert: GossipRaftJoinerTooSmall
        expr: max by (job, server) (gossip_raft_condition{code="joinerTooSmall"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An added server has too little memory to join{{ with $labels.server }} ({{ . }}){{ end }}
          description: Restart the server with more memory, add it with --force, or remove it.
      - alert: GossipRaftIdempotencyNearlyFull
        expr: max by (job, server) (gossip_raft_condition{code="idempotencyNearlyFull"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The idempotency table is nearly full{{ with $labels.server }} ({{ . }}){{ end }}
          description: Raise limits.idempotencyMaxBytes, which is capped at a quarter of the memory quota, or have the caller use fewer idempotency keys and smaller results. The SDK needs no key of its own.
      - alert: GossipRaftIdempotencyFull
        expr: max by (job, server) (gossip_raft_condition{code="idempotencyFull"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Writes with a new idempotency key are refused{{ with $labels.server }} ({{ . }}){{ end }}
          description: Raise limits.idempotencyMaxBytes, which is capped at a quarter of the memory quota, or have the caller use fewer idempotency keys and smaller results. The SDK needs no key of its own.
      - alert: GossipRaftRetryWindowShort
        expr: max by (job, server) (gossip_raft_condition{code="retryWindowShort"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The records of SDK writes are evicted early, so retries can end with an unknown outcome{{ with $labels.server }} ({{ . }}){{ end }}
          description: Have the caller reuse one client instead of creating one for each write.
      - alert: GossipRaftSessionsNearlyFull
        expr: max by (job, server) (gossip_raft_condition{code="sessionsNearlyFull"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: New sessions nearly fill the session table within a minute{{ with $labels.server }} ({{ . }}){{ end }}
          description: Have the caller reuse one gRPC client instead of connecting for each write, or use the HTTP API.
      - alert: GossipRaftSessionsFull
        expr: max by (job, server) (gossip_raft_condition{code="sessionsFull"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Sessions are evicted within a minute, so retries can end with an unknown outcome{{ with $labels.server }} ({{ . }}){{ end }}
          description: Have the caller reuse one gRPC client instead of connecting for each write, or use the HTTP API.
      - alert: GossipRaftConnectionsLow
        expr: max by (job, server) (gossip_raft_condition{code="connectionsLow"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: At least 90 % of the connections, streams or file descriptors are in use{{ with $labels.server }} ({{ . }}){{ end }}
          description: Close unused connections, add gateways, or raise the named limit.
      - alert: GossipRaftConnectionsExhausted
        expr: max by (job, server) (gossip_raft_condition{code="connectionsExhausted"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: All connections, streams or file descriptors are in use, so new ones are rejected{{ with $labels.server }} ({{ . }}){{ end }}
          description: Close unused connections, add gateways, or raise the named limit.
      - alert: GossipRaftOverloaded
        expr: max by (job, server) (gossip_raft_condition{code="overloaded"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A gateway or a server keeps rejecting or delaying requests that it has no capacity for{{ with $labels.server }} ({{ . }}){{ end }}
          description: Reduce or batch the requests, add gateways, or check the disks and links of the voters.
      - alert: GossipRaftBuffersFull
        expr: max by (job, server) (gossip_raft_condition{code="buffersFull"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Requests, responses and watches have used up their memory in a server or a gateway, so calls are delayed or stalled clients are disconnected{{ with $labels.server }} ({{ . }}){{ end }}
          description: Make the named client read its responses and finish its uploads, use smaller pages, or give the process more memory.
      - alert: GossipRaftSchedulesLate
        expr: max by (job, server) (gossip_raft_condition{code="schedulesLate"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A schedule has been due for over 5 s and has not added its job, or cannot be evaluated{{ with $labels.server }} ({{ . }}){{ end }}
          description: If jobs are refused, add workers, or raise the "maxJobs" of the queue, limits.jobsMaxBytes or the memory quota. Otherwise check the disks of the voters, or run fewer or less frequent schedules.
      - alert: GossipRaftCpuLimited
        expr: max by (job, server) (gossip_raft_condition{code="cpuLimited"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A CPU limit delays a server, so requests and failovers take longer{{ with $labels.server }} ({{ . }}){{ end }}
          description: Raise or remove the CPU limit of its container or systemd unit.
      - alert: GossipRaftTableLow
        expr: max by (job, server) (gossip_raft_condition{code="tableLow"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A table, such as that of tokens, schedules or jobs, is at least 90 % full{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete the entries that are no longer needed.
      - alert: GossipRaftTableFull
        expr: max by (job, server) (gossip_raft_condition{code="tableFull"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A table, such as that of tokens, schedules or jobs, is full and rejects new entries{{ with $labels.server }} ({{ . }}){{ end }}
          description: Delete the entries that are no longer needed.
      - alert: GossipRaftCertificateExpiring
        expr: max by (job, server) (gossip_raft_condition{code="certificateExpiring"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A certificate in use expires soon{{ with $labels.server }} ({{ . }}){{ end }}
          description: Renew it with "gossip-raft tls issue", or replace a CA with "gossip-raft tls rotate-ca".
      - alert: GossipRaftCertificateExpired
        expr: max by (job, server) (gossip_raft_condition{code="certificateExpired"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A certificate in use has expired{{ with $labels.server }} ({{ . }}){{ end }}
          description: Renew it with "gossip-raft tls issue", or replace a CA with "gossip-raft tls rotate-ca".
      - alert: GossipRaftCertificateRevoked
        expr: max by (job, server) (gossip_raft_condition{code="certificateRevoked"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A member presents a revoked certificate{{ with $labels.server }} ({{ . }}){{ end }}
          description: Run "gossip-raft tls issue server NAME" and copy the new files to that server.
      - alert: GossipRaftCertificateUntrusted
        expr: max by (job, server) (gossip_raft_condition{code="certificateUntrusted"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Some servers do not trust the CA of a member's certificate{{ with $labels.server }} ({{ . }}){{ end }}
          description: Copy the current ca.pem to every server.
      - alert: GossipRaftSecurityFilesInvalid
        expr: max by (job, server) (gossip_raft_condition{code="securityFilesInvalid"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A process cannot load its certificates or security settings{{ with $labels.server }} ({{ . }}){{ end }}
          description: Correct the file. The process rereads it without a restart.
      - alert: GossipRaftAdminAccessExpiring
        expr: max by (job, server) (gossip_raft_condition{code="adminAccessExpiring"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last valid admin token expires soon{{ with $labels.server }} ({{ . }}){{ end }}
          description: Create another one with "gossip-raft token create USER".
      - alert: GossipRaftAdminAccessExpired
        expr: max by (job, server) (gossip_raft_condition{code="adminAccessExpired"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No admin has a valid token{{ with $labels.server }} ({{ . }}){{ end }}
          description: Run "gossip-raft token recover SERVER" on the machine of a server.
      - alert: GossipRaftServiceDegraded
        expr: max by (job, server) (gossip_raft_condition{code="serviceDegraded"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A service has fewer healthy replicas than wanted, or a port on which no server listens{{ with $labels.server }} ({{ . }}){{ end }}
          description: '"gossip-raft service show" gives the cause, and "gossip-raft service logs" the output.'
      - alert: GossipRaftServiceCrashing
        expr: max by (job, server) (gossip_raft_condition{code="serviceCrashing"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An instance of a service has failed three times in a row{{ with $labels.server }} ({{ . }}){{ end }}
          description: '"gossip-raft service show" gives its exit code and last output. Deploy a fix, or roll back. The condition ends once it has been healthy for a minute.'
      - alert: GossipRaftServiceUnplaced
        expr: max by (job, server) (gossip_raft_condition{code="serviceUnplaced"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No server can run an instance of a service{{ with $labels.server }} ({{ . }}){{ end }}
          description: '"gossip-raft service show" gives the reason for each server. Start or uncordon a server, or relax the constraints and reservations.'
      - alert: GossipRaftDriverUnusable
        expr: max by (job, server) (gossip_raft_condition{code="driverUnusable"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server cannot use a driver that its configuration enables{{ with $labels.server }} ({{ . }}){{ end }}
          description: '"gossip-raft doctor" gives the reason. Start the engine, or grant access to it.'
      - alert: GossipRaftAgentDown
        expr: max by (job, server) (gossip_raft_condition{code="agentDown"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent of a server has failed to start three times in a row{{ with $labels.server }} ({{ . }}){{ end }}
          description: The server's stderr has the agent's error.
      - alert: GossipRaftConfigurationInvalid
        expr: max by (job, server) (gossip_raft_condition{code="configurationInvalid"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server's configuration file is no longer valid{{ with $labels.server }} ({{ . }}){{ end }}
          description: Correct the file. A server cannot restart with it.
      - alert: GossipRaftConfigurationEditHeld
        expr: max by (job, server) (gossip_raft_condition{code="configurationEditHeld"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An edit of a configuration file would displace most members and is not applied{{ with $labels.server }} ({{ . }}){{ end }}
          description: Restore the file, make the same edit on a majority of the voters, or confirm it with the "gossip-raft member" commands.
