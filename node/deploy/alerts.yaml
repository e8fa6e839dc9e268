# Alerts of a cluster for Prometheus. Add the file to rule_files, and scrape each cluster under a job of its own:
#
#   scrape_configs:
#     - job_name: rivven
#       static_configs: [{targets: ["node1:9095", "node2:9095", "node3:9095"]}] # admin.health_address
#
# An alert of severity "critical" needs somebody now, a "warning" on the same day. Each has a section in runbooks.md.
groups:
  - name: rivven-cluster
    rules:
      - alert: RivvenNoLeader
        expr: max by (job) (rivven_raft_leader{group="meta"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader and accepts no writes
          description: No node of {{ $labels.job }} has led the metadata group for a minute. Most likely a majority of its voters is down or can't reach each other.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvennoleader

      - alert: RivvenNodeDown
        # A target is a node if its job or its pod's label says so, or if it has answered as one.
        expr: >-
          up == 0 and on (job, instance)
          (up{job="rivven"} or up{app_kubernetes_io_name="rivven"} or last_over_time(rivven_build_info[1d]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does not answer
          description: Prometheus has not reached {{ $labels.instance }} for two minutes. The cluster continues with a majority of its voters.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvennodedown

      - alert: RivvenNodeIsolated
        expr: rivven_swim_isolated == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} hears no other node
          description: "{{ $labels.instance }} runs, but has not received a message of another node for a minute."
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvennodeisolated

      - alert: RivvenVotersMissing
        expr: max by (job) (rivven_raft_autopilot_voters_missing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The metadata group lacks {{ $value }} voters
          description: Voters are dead or missing, and no other node can take their place. One more failure may cost the majority.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenvotersmissing

      - alert: RivvenLeaderUnstable
        expr: max by (job) (changes(rivven_raft_term{group="meta"}[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The cluster elected {{ $value }} leaders in 15 minutes
          description: Elections follow each other. Each one delays all writes.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenleaderunstable

      - alert: RivvenVersionsDiffer
        expr: count by (job) (count by (job, version) (rivven_build_info)) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: Nodes have run {{ $value }} versions for six hours
          description: An upgrade has not been finished. Features of the newer version stay off until all nodes have it.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenversionsdiffer

      - alert: RivvenCertificateExpires
        # cert-manager renews 30 days before the end.
        expr: rivven_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: Then no other node accepts its connections.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvencertificateexpires

  - name: rivven-data
    rules:
      - alert: RivvenReplicaHalted
        expr: max by (job, instance) (rivven_raft_halted or rivven_raft_hosted_groups_halted) > 0
        labels: {severity: critical}
        annotations:
          summary: A replica on {{ $labels.instance }} halted
          description: It can't continue without an operator, and doesn't count for the majority of its group.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenreplicahalted

      - alert: RivvenStateDiffers
        expr: sum by (job, instance) (increase(rivven_raft_state_differences_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: A replica on {{ $labels.instance }} has another state than its group
          description: The replicas applied the same commands and came to different states. One of them answers wrongly.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenstatediffers

      - alert: RivvenDiskFull
        expr: sum by (job, instance) (increase(rivven_store_errors_total{reason="no_space"}[5m])) > 0 or max by (job, instance) (rivven_topic_disk_full) > 0
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: The node refuses writes until it has space. With a second one, the cluster may lose its majority.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvendiskfull

      - alert: RivvenPartitionsLost
        expr: max by (job) (rivven_ring_kind_partitions_lost) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of durable actors have no majority"
          description: Their keys can't be read or written until the nodes that store them are back, or the partitions are repaired.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenpartitionslost

      - alert: RivvenGroupsLeaderless
        expr: max by (job) (rivven_health_groups{state="leaderless"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups have no leader"
          description: A majority of their voters runs, but elects no leader. Their requests fail.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvengroupsleaderless

      - alert: RivvenGroupsUnderReplicated
        expr: max by (job) (rivven_health_groups{state="under_replicated"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} groups lack voters that have caught up"
          description: They work, but the next failure may cost their majority.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvengroupsunderreplicated

      - alert: RivvenKafkaGroupFallsBehind
        expr: >-
          max by (job, group) (rivven_kafka_group_lag_events) > 1000 and
          max by (job, group) (deriv(rivven_kafka_group_lag_events[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A Kafka group is {{ $value }} records behind, and its lag keeps growing
          description: Its consumers are stopped or too slow, and the retention may delete records that they haven't read.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkafkagroupfallsbehind

      - alert: RivvenKafkaClientsRefused
        expr: sum by (job, reason) (rate(rivven_kafka_refusals_total{reason!="idle"}[5m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Kafka's clients keep being refused: {{ $labels.reason }}"
          description: Some service can't produce or consume.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkafkaclientsrefused

      # Generated from internal/status/finding.

      - alert: RivvenHealthUnknown
        expr: max by (job) (rivven_health_findings{cause="unknown"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The state of a group could not be observed
          description: Their replicas don't answer the controller, although their nodes count as alive. They may be down.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenhealthunknown

      - alert: RivvenMoveStuck
        expr: max by (job) (rivven_health_findings{cause="move_stuck"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A move of replicas makes no progress
          description: A group or a partition of a topic has not reached its wanted replicas. A drain or a replacement waits for it.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenmovestuck

      - alert: RivvenSnapshotsFailing
        expr: max by (job) (rivven_health_findings{cause="snapshot_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A replica can't take snapshots
          description: Its log grows, and new replicas can't copy its state.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvensnapshotsfailing

      - alert: RivvenKindUnserved
        expr: max by (job) (rivven_health_findings{cause="kind_unserved"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No leader handles the requests of a kind
          description: The kind was not created, or the leaders of its partitions don't run it.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkindunserved

      - alert: RivvenHandlerBlocked
        expr: max by (job) (rivven_health_findings{cause="handler_blocked"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The handler of a durable kind doesn't return
          description: Each such call stops its partition for five seconds, and keeps a goroutine until the node restarts.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenhandlerblocked

      - alert: RivvenRemindersFailing
        expr: max by (job) (rivven_health_findings{cause="reminders_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The handler of a durable kind fails on reminders
          description: They are kept and tried again, but their work is not done.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenremindersfailing

      - alert: RivvenMessagesFailing
        expr: max by (job) (rivven_health_findings{cause="messages_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A handler keeps failing on messages
          description: They are tried again, and hold up later messages between the same keys.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenmessagesfailing

      - alert: RivvenOutboxStuck
        expr: max by (job) (rivven_health_findings{cause="outbox_stuck"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Messages of a durable kind are not confirmed
          description: A full outbox refuses requests.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenoutboxstuck

      - alert: RivvenActivitiesFailing
        expr: max by (job) (rivven_health_findings{cause="activities_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Activities of a durable kind keep failing
          description: They are tried again, and their keys wait for the results.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenactivitiesfailing

      - alert: RivvenDeadLetters
        expr: max by (job) (rivven_health_findings{cause="dead_letters"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A durable kind has dead letters
          description: Messages were refused, had no receiver, or were lost in a repair.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvendeadletters

      - alert: RivvenSplitStuck
        expr: max by (job) (rivven_health_findings{cause="split_stuck"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A split has no disk space, or makes no progress
          description: It may keep other splits from beginning.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvensplitstuck

      - alert: RivvenActivitiesWaiting
        expr: max by (job) (rivven_health_findings{cause="activities_waiting"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Activities have waited a long time for their limit
          description: More are started than their Concurrency lets finish.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenactivitieswaiting

      - alert: RivvenQueuesFull
        expr: max by (job) (rivven_health_findings{cause="queues_full"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Messages and activities take much of a node's budget
          description: Requests that add work are refused, and work that finds no room for ten minutes is given up.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenqueuesfull

      - alert: RivvenOrdinaryActorsFailing
        expr: max by (job) (max_over_time(rivven_health_findings{cause="actors_failing"}[5m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A singleton keeps failing, or ordinary actors can't start
          description: They move to another node if they can, but the node that failed needs a repair.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenordinaryactorsfailing

      - alert: RivvenAppCrashes
        expr: max by (job) (rivven_health_findings{cause="app_crashes"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Work is suspected of ending its process, or was set aside
          description: It has ended several processes, and is set aside or about to be.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenappcrashes

      - alert: RivvenIndexFailing
        expr: max by (job) (rivven_health_findings{cause="index_failing"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The function of an index fails on stored states
          description: The index answers no queries until it has all keys.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenindexfailing

      - alert: RivvenTransactionInDoubt
        expr: max by (job) (rivven_health_findings{cause="transaction_in_doubt"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: An operator must decide a transaction
          description: Its keys stay locked until then, and their requests fail.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventransactionindoubt

      - alert: RivvenKeysLocked
        expr: max by (job) (rivven_health_findings{cause="keys_locked"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A key has been locked for over a minute
          description: Its transaction waits for another partition, and its requests fail.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkeyslocked

      - alert: RivvenUniqueDuplicates
        expr: max by (job) (rivven_health_findings{cause="unique_duplicates"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Keys have the same value in a unique index
          description: New duplicates are refused, but looking up a free value fails.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenuniqueduplicates

      - alert: RivvenUniqueMissing
        expr: max by (job) (rivven_health_findings{cause="unique_missing"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A leader's program lacks a unique index
          description: Its partition refuses all changes of states.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenuniquemissing

      - alert: RivvenBackupFailing
        expr: max by (job) (rivven_health_findings{cause="backup_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Backups on a schedule fail, or are overdue
          description: A restore would lose all writes since the newest restore point.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenbackupfailing

      - alert: RivvenProgramsConflict
        expr: max by (job) (rivven_health_findings{cause="programs_conflict"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A node doesn't serve a kind, because its types conflict
          description: A field was renamed or has another type, so the nodes with the new program don't serve the kind.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenprogramsconflict

      - alert: RivvenTransactionsTorn
        expr: max by (job) (rivven_health_findings{cause="transactions_torn"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A repair may have undone parts of transactions
          description: Totals that span several keys may be wrong.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventransactionstorn

      - alert: RivvenUniqueStale
        expr: max by (job) (rivven_health_findings{cause="unique_stale"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A unique index needs a rebuild after a repair
          description: Until then it may allow duplicates, and refuse values that are free.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenuniquestale

      - alert: RivvenBackupDamaged
        expr: max by (job) (max_over_time(rivven_health_findings{cause="backup_damaged"}[10m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Some restore points can't be restored
          description: The destination of backups has lost, damaged or archived objects that restore points need.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenbackupdamaged

      - alert: RivvenBackupSkew
        expr: max by (job) (rivven_health_findings{cause="backup_skew"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The nodes have different settings for backups
          description: A change of the settings may not be in effect, and fewer nodes can write restore points.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenbackupskew

      - alert: RivvenTopicActorFailing
        expr: max by (job) (max_over_time(rivven_health_findings{cause="topic_actor_failing"}[5m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The actor of a topic's partition keeps failing
          description: Another replica leads if it can, but the node that failed needs a repair.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicactorfailing

      - alert: RivvenTopicOffline
        expr: max by (job) (rivven_health_findings{cause="topic_offline"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A partition of a tracked topic has no leader
          description: It serves nothing until a replica with its data returns, or an operator accepts a loss.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicoffline

      - alert: RivvenTopicBelowMinimum
        expr: max by (job) (rivven_health_findings{cause="topic_below_minimum"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Too few replicas of a topic are in sync for writes
          description: The partition acknowledges no write until a replica has returned or caught up.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicbelowminimum

      - alert: RivvenTopicUndeclared
        expr: max by (job) (rivven_health_findings{cause="topic_undeclared"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No node's program declares a tracked topic
          description: Its partitions are offline, and its data is kept.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicundeclared

      - alert: RivvenTopicReplicaBehind
        expr: max by (job) (rivven_health_findings{cause="topic_replica_behind"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A replica of a tracked topic is missing or behind
          description: The partition works, but the next failure may stop its writes.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicreplicabehind

      - alert: RivvenOverloaded
        expr: max by (job) (max_over_time(rivven_health_findings{cause="overloaded"}[1m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A kind gets more requests than it can answer in time
          description: Requests are refused. The status names the kind, its hottest key and the remedy.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenoverloaded

      - alert: RivvenNodeSlow
        expr: max by (job) (max_over_time(rivven_health_findings{cause="node_slow"}[2m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A node is much slower than its peers, and avoids leading
          description: Other nodes do its work. If one of them fails, writes wait for the slow node.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvennodeslow

      - alert: RivvenQueriesFailing
        expr: max by (job) (rivven_health_findings{cause="queries_failing"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A workflow can't replay runs for their queries
          description: The deployed function doesn't match their journals, as after the rollback of a patch.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenqueriesfailing

      - alert: RivvenWipeOverdue
        expr: max by (job) (rivven_health_findings{cause="wipe_overdue"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Erased data has not left all files in time
          description: The data can't be read through the cluster, but it may still be on a disk.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenwipeoverdue

      - alert: RivvenTopicEventsLost
        expr: max by (job) (rivven_health_findings{cause="topic_events_lost"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No replica of a log can read some of its events
          description: Readers get an error at the gap. Appends and all other reads work.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopiceventslost

      - alert: RivvenTopicCopyDamaged
        expr: max by (job) (max_over_time(rivven_health_findings{cause="topic_copy_damaged"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A copy of a log has damage that isn't repaired yet
          description: Damage that stays or keeps returning means a bad disk.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopiccopydamaged

      - alert: RivvenTopicExpiryWaits
        expr: max by (job) (rivven_health_findings{cause="topic_expiry_waits"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Old events are kept because of wrong clocks
          description: Events outlive log.max_age while the clocks disagree, or if they are dated in the future.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicexpirywaits

      - alert: RivvenTopicDiskLow
        expr: max by (job) (rivven_health_findings{cause="topic_disk_low"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A disk has little space left for the logs of topics
          description: Appends are refused when the space is used up.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicdisklow

      - alert: RivvenConsumerStuck
        expr: max by (job) (rivven_health_findings{cause="consumer_stuck"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A consumer of a log keeps failing, or lacks its cursor or topic
          description: The later events of the partition wait, and the retention may remove them. Other partitions go on.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenconsumerstuck

      - alert: RivvenProducerStopped
        expr: max by (job) (rivven_health_findings{cause="producer_stopped"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A producer refuses events after a failure
          description: The app's events for a partition aren't stored until it resumes the producer.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenproducerstopped

      - alert: RivvenTopicRetentionOff
        expr: max by (job) (rivven_health_findings{cause="topic_retention_off"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A restore has turned off the retention of a log
          description: The log grows until you set its limits again.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicretentionoff

      - alert: RivvenMoveLacksRoom
        expr: max by (job) (rivven_health_findings{cause="move_lacks_room"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No disk has space for a replica of a log that must move
          description: A repair or a drain waits, so that it doesn't stop the appends to other logs.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenmovelacksroom

      - alert: RivvenBackupShort
        expr: max by (job) (rivven_health_findings{cause="backup_short"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The newest restore point lacks the end of a log
          description: A restore would lose events that its consumers and actors know of.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenbackupshort

      - alert: RivvenKafkaGroupStopped
        expr: max by (job) (rivven_health_findings{cause="kafka_group_stopped"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Kafka group waits for a reset after a restore or a loss
          description: The group's consumers get an error instead of events.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkafkagroupstopped

      - alert: RivvenKafkaGroupsLimit
        expr: max by (job) (rivven_health_findings{cause="kafka_groups_limit"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Kafka's groups or members are near their limit
          description: At the limit, the largest users can't start new groups or members.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkafkagroupslimit

      - alert: RivvenKafkaNodeLimit
        expr: max by (job) (rivven_health_findings{cause="kafka_node_limit"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Kafka's clients are near a limit of a node
          description: At the limit, the node refuses or throttles the clients of its heaviest user.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenkafkanodelimit

      - alert: RivvenTokensDiffer
        expr: max by (job) (rivven_health_findings{cause="tokens_differ"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The nodes accept different tokens
          description: A revoked token may still work on some nodes.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventokensdiffer

      - alert: RivvenCleanerStalled
        expr: max by (job) (rivven_health_findings{cause="cleaner_stalled"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A compacted log can't be cleaned
          description: The log keeps growing, and deleted values stay on the disks.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvencleanerstalled

      - alert: RivvenFileRefused
        expr: max by (job) (rivven_health_findings{cause="file_refused"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node has refused a changed file, and may not start again
          description: The node goes on with the previous content, except that wrong lines of a token file admit nobody.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenfilerefused

      - alert: RivvenLogDiskSlow
        expr: max by (job) (max_over_time(rivven_health_findings{cause="log_disk_slow"}[2m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of a busy node's logs is slow or saturated
          description: The node stays in the in-sync sets, so appends wait for its disk.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenlogdiskslow

      - alert: RivvenRecordsHidden
        expr: max by (job) (rivven_health_findings{cause="records_hidden"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Records of lost transactions wait for a decision
          description: Readers wait before these records until you reveal or discard them.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenrecordshidden

      - alert: RivvenLedgerSearching
        expr: max by (job) (rivven_health_findings{cause="ledger_searching"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The logs are being searched for lost transactions
          description: It isn't known yet which records a restore or a repair has hidden.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenledgersearching

      - alert: RivvenReadersHeldBack
        expr: max by (job) (rivven_health_findings{cause="readers_held_back"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A transaction of logs has been open for five minutes
          description: Readers of committed records get nothing after its first record in a partition.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenreadersheldback

      - alert: RivvenTopicMinimumLow
        expr: max by (job) (rivven_health_findings{cause="topic_minimum_low"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A minority of a topic's copies can acknowledge writes
          description: While other replicas are away, the loss of one disk can cost acknowledged writes.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivventopicminimumlow

      - alert: RivvenOrdinaryActorBlocked
        expr: max by (job) (rivven_health_findings{cause="actor_blocked"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An ordinary actor doesn't return from a message, or doesn't stop
          description: The messages to its keys wait, and are dropped once its mailbox is full.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenordinaryactorblocked

      - alert: RivvenIssuerUnreachable
        expr: max by (job) (rivven_health_findings{cause="issuer_unreachable"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node can't get the keys of an issuer of OAuth tokens
          description: The node refuses tokens with a new key, and accepts those with a key that was withdrawn.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenissuerunreachable

      - alert: RivvenUsersUnconfirmed
        expr: max by (job) (rivven_health_findings{cause="users_unconfirmed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Restored users wait for a confirmation
          description: Only the admins of token files are served, and none of Kafka's clients.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenusersunconfirmed

      - alert: RivvenUserRefused
        expr: max by (job) (rivven_health_findings{cause="user_refused"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A known user keeps being refused for lack of authorization
          description: A client may stand still, because its role doesn't allow what it asks for.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenuserrefused

      - alert: RivvenArchiveBehind
        expr: max by (job) (rivven_health_findings{cause="archive_behind"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Old records can't leave a node's disk
          description: The node keeps more than the local limits of its topics, and refuses appends once its disk is full.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenarchivebehind

      - alert: RivvenArchiveUnreadable
        expr: max by (job) (rivven_health_findings{cause="archive_unreadable"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node can't read the archive
          description: Readers of old records wait. Appends and readers of recent records go on.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenarchiveunreadable

      - alert: RivvenArchiveDamaged
        expr: max by (job) (rivven_health_findings{cause="archive_damaged"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The destination has lost archived records
          description: Readers stop at the lost records, and the disks drop nothing until an operator has looked.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenarchivedamaged

      - alert: RivvenArchiveFailing
        expr: max by (job) (rivven_health_findings{cause="archive_failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The archive is paused, or can't be checked
          description: The destination isn't the archive's, has a rule that would expire it, or refuses requests.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenarchivefailing

      - alert: RivvenQueueStopped
        expr: max by (job) (rivven_health_findings{cause="queue_stopped"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A queue or share group takes no new records
          description: The later records of the partition wait, and the retention may remove them.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenqueuestopped

      - alert: RivvenQueueDeadRecords
        expr: max by (job) (rivven_health_findings{cause="queue_dead_records"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A queue or share group has dead or lost records
          description: No worker has accepted these records, and none gets them until you retry them.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenqueuedeadrecords

      # End of what is generated.

      - alert: RivvenPartitionsStuck
        expr: max by (job) (rivven_ring_partitions_stuck) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have no leader or too few replicas"
          description: There are not enough nodes that could store them.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenpartitionsstuck

  - name: rivven-speed
    rules:
      - alert: RivvenDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(rivven_store_fsync_seconds_bucket[10m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is slow
          description: One fsync in a hundred takes {{ $value | humanizeDuration }} or longer. A leader with such a disk delays all writes.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvendiskslow

      - alert: RivvenCommitsSlow
        expr: histogram_quantile(0.99, sum by (job, group, le) (rate(rivven_raft_commit_seconds_bucket[10m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to {{ $labels.group }} are slow
          description: One write in a hundred takes {{ $value | humanizeDuration }} or longer until a majority has it on disk.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvencommitsslow

      - alert: RivvenBudgetRunningOut
        expr: rivven_budget_used_bytes / (rivven_budget_limit_bytes > 0) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its {{ $labels.budget }} budget"
          description: At the budget for state, growth is refused. At the budget for logs, writes wait for snapshots.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenbudgetrunningout

      - alert: RivvenGrowthRefused
        expr: sum by (job) (increase(rivven_budget_refused_total[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Writes are refused because a node is at its budget
          description: Reads and deletes still work.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvengrowthrefused

      - alert: RivvenMessagesDropped
        expr: sum by (job, instance) (rate(rivven_remote_dropped_messages_total{reason="queue_full"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops messages to other nodes"
          description: A queue is full, {{ $value | humanize }} messages a second are dropped. The network or a peer is too slow.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenmessagesdropped

      - alert: RivvenRequestsFailing
        expr: |
          sum by (job) (rate(rivven_admin_requests_total{status=~"5..", route!~"GET /(livez|readyz|metrics)"}[5m]))
            / sum by (job) (rate(rivven_admin_requests_total{route!~"GET /(livez|readyz|metrics)"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The admin API fails {{ $value | humanizePercentage }} of its requests
          description: The cluster doesn't answer in time, or refuses requests because it is busy.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenrequestsfailing

      - alert: RivvenActorsFailing
        expr: sum by (job, instance) (increase(rivven_actor_failures_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: Parts of {{ $labels.instance }} fail and are restarted
          description: "{{ $value | humanize }} failures in 15 minutes. After ten within a minute the node stops."
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenactorsfailing

      - alert: RivvenRunsFailing
        expr: |
          sum by (job, kind) (rate(rivven_workflow_runs_ended_total{outcome="failed"}[30m]))
            / sum by (job, kind) (rate(rivven_workflow_runs_ended_total[30m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the runs of {{ $labels.kind }} fail"
          description: Their functions have returned errors, or they have timed out. They are not retried by themselves.
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#rivvenrunsfailing
