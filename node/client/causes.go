package client

// The causes, with the exit code of "rivven-node status" for each.
const (
	// Generated from internal/status/finding.

	CauseLostQuorum         Cause = "lost_quorum"          // 10: a majority of the voters is down: no writes
	CauseReplicaHalted      Cause = "replica_halted"       // 11: a replica of a group has stopped
	CauseNotJoined          Cause = "not_joined"           // 12: the node waits to form or join a cluster
	CauseStopping           Cause = "stopping"             // 13: the node is about to stop
	CauseNoLeader           Cause = "no_leader"            // 14: no leader of the metadata is known
	CauseDiskFull           Cause = "disk_full"            // 15: the disk of a node is full, or nearly so
	CauseDiskSlow           Cause = "disk_slow"            // 16: a disk takes longer than a second for a write
	CausePartitionDown      Cause = "partition_down"       // 17: a partition has no quorum or no leader
	CauseNodeDown           Cause = "node_down"            // 18: a node does not run or can't be reached
	CauseMoveBlocked        Cause = "move_blocked"         // 19: too few nodes can take replicas that should move
	CauseCertificateExpires Cause = "certificate_expires"  // 20: the node's certificate expires soon, or has expired
	CauseClockSkew          Cause = "clock_skew"           // 21: clocks differ by more than a second
	CauseVersionSkew        Cause = "version_skew"         // 22: the nodes run different versions
	CauseUnderReplicated    Cause = "under_replicated"     // 23: a group has too few voters that have caught up
	CauseUnknown            Cause = "unknown"              // 24: the state of a group could not be observed
	CauseMoveStuck          Cause = "move_stuck"           // 25: a move of replicas makes no progress
	CauseSnapshotFailing    Cause = "snapshot_failing"     // 26: a replica can't take snapshots
	CauseReplicaProblem     Cause = "replica_problem"      // 27: a replica runs, but reports a problem
	CauseKindUnserved       Cause = "kind_unserved"        // 28: no leader handles the requests of a kind
	CauseStateBudget        Cause = "state_budget"         // 29: the state on a node is near its budget, or at it
	CauseLogBudget          Cause = "log_budget"           // 30: the logs of a node stay above their budget
	CauseHandlerBlocked     Cause = "handler_blocked"      // 31: the handler of a durable kind doesn't return
	CauseRemindersFailing   Cause = "reminders_failing"    // 32: the handler of a durable kind fails on reminders
	CauseMessagesFailing    Cause = "messages_failing"     // 33: a handler keeps failing on messages
	CauseOutboxStuck        Cause = "outbox_stuck"         // 34: messages of a durable kind are not confirmed
	CauseActivitiesFailing  Cause = "activities_failing"   // 35: activities of a durable kind keep failing
	CauseDeadLetters        Cause = "dead_letters"         // 36: a durable kind has dead letters
	CauseSplitStuck         Cause = "split_stuck"          // 37: a split has no disk space, or makes no progress
	CauseActivitiesWaiting  Cause = "activities_waiting"   // 38: activities have waited a long time for their limit
	CauseQueuesFull         Cause = "queues_full"          // 39: messages and activities take much of a node's budget
	CauseActorsFailing      Cause = "actors_failing"       // 40: a singleton keeps failing, or ordinary actors can't start
	CauseAppCrashes         Cause = "app_crashes"          // 41: work is suspected of ending its process, or was set aside
	CauseAppPaused          Cause = "app_paused"           // 42: a node runs with the app's code paused
	CauseIndexFailing       Cause = "index_failing"        // 43: the function of an index fails on stored states
	CauseTransactionInDoubt Cause = "transaction_in_doubt" // 44: an operator must decide a transaction
	CauseKeysLocked         Cause = "keys_locked"          // 45: a key has been locked for over a minute
	CauseUniqueDuplicates   Cause = "unique_duplicates"    // 46: keys have the same value in a unique index
	CauseUniqueMissing      Cause = "unique_missing"       // 47: a leader's program lacks a unique index
	CauseBackupFailing      Cause = "backup_failing"       // 48: backups on a schedule fail, or are overdue
	CauseProgramsConflict   Cause = "programs_conflict"    // 49: a node doesn't serve a kind, because its types conflict
	CauseTransactionsTorn   Cause = "transactions_torn"    // 50: a repair may have undone parts of transactions
	CauseUniqueStale        Cause = "unique_stale"         // 51: a unique index needs a rebuild after a repair
	CauseBackupDamaged      Cause = "backup_damaged"       // 52: some restore points can't be restored
	CauseBackupSkew         Cause = "backup_skew"          // 53: the nodes have different settings for backups
	CauseTopicActorFailing  Cause = "topic_actor_failing"  // 54: the actor of a topic's partition keeps failing
	CauseUnknownTopicData   Cause = "unknown_topic_data"   // 55: a node stores topic data that isn't assigned to it
	CauseTopicOffline       Cause = "topic_offline"        // 56: a partition of a tracked topic has no leader
	CauseTopicBelowMinimum  Cause = "topic_below_minimum"  // 57: too few replicas of a topic are in sync for writes
	CauseTopicUndeclared    Cause = "topic_undeclared"     // 58: no node's program declares a tracked topic
	CauseTopicReplicaBehind Cause = "topic_replica_behind" // 59: a replica of a tracked topic is missing or behind
	CauseOverloaded         Cause = "overloaded"           // 60: a kind gets more requests than it can answer in time
	CauseNodeSlow           Cause = "node_slow"            // 61: a node is much slower than its peers, and avoids leading
	CauseQueriesFailing     Cause = "queries_failing"      // 62: a workflow can't replay runs for their queries
	CauseWipeOverdue        Cause = "wipe_overdue"         // 63: erased data has not left all files in time
	CauseTopicEventsLost    Cause = "topic_events_lost"    // 64: no replica of a log can read some of its events
	CauseTopicCopyDamaged   Cause = "topic_copy_damaged"   // 65: a copy of a log has damage that isn't repaired yet
	CauseTopicExpiryWaits   Cause = "topic_expiry_waits"   // 66: old events are kept because of wrong clocks
	CauseTopicDiskLow       Cause = "topic_disk_low"       // 67: a disk has little space left for the logs of topics
	CauseConsumerStuck      Cause = "consumer_stuck"       // 68: a consumer of a log keeps failing, or lacks its cursor or topic
	CauseProducerStopped    Cause = "producer_stopped"     // 69: a producer refuses events after a failure
	CauseTopicRetentionOff  Cause = "topic_retention_off"  // 70: a restore has turned off the retention of a log
	CauseMoveLacksRoom      Cause = "move_lacks_room"      // 71: no disk has space for a replica of a log that must move
	CauseBackupShort        Cause = "backup_short"         // 72: the newest restore point lacks the end of a log
	CauseKafkaGroupStopped  Cause = "kafka_group_stopped"  // 73: a Kafka group waits for a reset after a restore or a loss
	CauseKafkaGroupsLimit   Cause = "kafka_groups_limit"   // 74: Kafka's groups or members are near their limit
	CauseKafkaNodeLimit     Cause = "kafka_node_limit"     // 75: Kafka's clients are near a limit of a node
	CauseTokensDiffer       Cause = "tokens_differ"        // 76: the nodes accept different tokens
	CauseCleanerStalled     Cause = "cleaner_stalled"      // 77: a compacted log can't be cleaned
	CauseFileRefused        Cause = "file_refused"         // 78: a node has refused a changed file, and may not start again
	CauseLogDiskSlow        Cause = "log_disk_slow"        // 79: the disk of a busy node's logs is slow or saturated
	CauseRecordsHidden      Cause = "records_hidden"       // 80: records of lost transactions wait for a decision
	CauseLedgerSearching    Cause = "ledger_searching"     // 81: the logs are being searched for lost transactions
	CauseReadersHeldBack    Cause = "readers_held_back"    // 82: a transaction of logs has been open for five minutes
	CauseTopicMinimumLow    Cause = "topic_minimum_low"    // 83: a minority of a topic's copies can acknowledge writes
	CauseActorBlocked       Cause = "actor_blocked"        // 84: an ordinary actor doesn't return from a message, or doesn't stop
	CauseIssuerUnreachable  Cause = "issuer_unreachable"   // 85: a node can't get the keys of an issuer of OAuth tokens
	CauseUsersUnconfirmed   Cause = "users_unconfirmed"    // 86: restored users wait for a confirmation
	CauseUserRefused        Cause = "user_refused"         // 87: a known user keeps being refused for lack of authorization
	CauseArchiveBehind      Cause = "archive_behind"       // 88: old records can't leave a node's disk
	CauseArchiveUnreadable  Cause = "archive_unreadable"   // 89: a node can't read the archive
	CauseArchiveDamaged     Cause = "archive_damaged"      // 90: the destination has lost archived records
	CauseArchiveFailing     Cause = "archive_failing"      // 91: the archive is paused, or can't be checked
	CauseArchiveBorrowed    Cause = "archive_borrowed"     // 92: a restored cluster shares an archive with another
	CauseArchiveStrays      Cause = "archive_strays"       // 93: the archive has objects that no topic needs
	CauseQueueStopped       Cause = "queue_stopped"        // 94: a queue or share group takes no new records
	CauseQueueDeadRecords   Cause = "queue_dead_records"   // 95: a queue or share group has dead or lost records

	// End of what is generated.
)
