package finding

import "time"

// The findings, in the order of their exit codes. Scripts and alerts rely on causes and exit codes, so
// neither ever changes, and a new finding goes at the end.
var (
	LostQuorum = declare(Type{
		Cause: "lost_quorum", ExitCode: 10, Impact: Unavailable,
		Summary: "a majority of the voters is down: no writes",
		Link:    "operate/recovery.md",
	})
	ReplicaHalted = declare(Type{
		Cause: "replica_halted", ExitCode: 11,
		Summary: "a replica of a group has stopped",
		Link:    "operate/recovery.md#disk-faults",
	})
	NotJoined = declare(Type{
		Cause: "not_joined", ExitCode: 12, Impact: Unavailable,
		Summary: "the node waits to form or join a cluster",
		Link:    "operate/nodes.md#forming-and-joining-a-cluster",
	})
	Stopping = declare(Type{
		Cause: "stopping", ExitCode: 13, Impact: Unavailable,
		Summary: "the node is about to stop",
		Link:    "operate/health.md#rolling-restart",
	})
	NoLeader = declare(Type{
		Cause: "no_leader", ExitCode: 14, Impact: Unavailable,
		Summary: "no leader of the metadata is known",
		Link:    "guarantees.md#when-a-node-fails",
	})
	DiskFull = declare(Type{
		Cause: "disk_full", ExitCode: 15,
		Summary: "the disk of a node is full, or nearly so",
		Link:    "operate/recovery.md#disk-faults",
	})
	DiskSlow = declare(Type{
		Cause: "disk_slow", ExitCode: 16,
		Summary: "a disk takes longer than a second for a write",
		Link:    "operate/recovery.md#disk-faults",
	})
	PartitionDown = declare(Type{
		Cause: "partition_down", ExitCode: 17,
		Summary: "a partition has no quorum or no leader",
		Detail:  "Its group is `lost` or `leaderless`.",
		Link:    "operate/health.md#states-of-a-group",
	})
	NodeDown = declare(Type{
		Cause: "node_down", ExitCode: 18,
		Summary: "a node does not run or can't be reached",
		Link:    "guarantees.md#when-a-node-fails",
	})
	MoveBlocked = declare(Type{
		Cause: "move_blocked", ExitCode: 19,
		Summary: "too few nodes can take replicas that should move",
		Link:    "operate/nodes.md#grow-and-shrink",
	})
	CertificateExpires = declare(Type{
		Cause: "certificate_expires", ExitCode: 20, Impact: Advisory,
		Summary: "the node's certificate expires soon, or has expired",
		Link:    "operate/security.md#certificates",
	})
	ClockSkew = declare(Type{
		Cause: "clock_skew", ExitCode: 21, Impact: Advisory,
		Summary: "clocks differ by more than a second",
		Link:    "guarantees.md",
	})
	VersionSkew = declare(Type{
		Cause: "version_skew", ExitCode: 22, Impact: Advisory,
		Summary: "the nodes run different versions",
		Link:    "operate/upgrades/README.md",
	})
	UnderReplicated = declare(Type{
		Cause: "under_replicated", ExitCode: 23,
		Summary: "a group has too few voters that have caught up",
		Link:    "operate/health.md#states-of-a-group",
	})
	Unknown = declare(Type{
		Cause: "unknown", ExitCode: 24,
		Summary: "the state of a group could not be observed",
		Link:    "operate/health.md#states-of-a-group",
		Alert: &Alert{
			Name: "RivvenHealthUnknown", For: 5 * time.Minute,
			Description: "Their replicas don't answer the controller, although their nodes count as alive. They may be down.",
		},
	})
	MoveStuck = declare(Type{
		Cause: "move_stuck", ExitCode: 25,
		Summary: "a move of replicas makes no progress",
		Detail:  "This is reported after a minute, or after 30 minutes if its leader's node is sending snapshots. A copy that advances may take any time.",
		Link:    "operate/nodes.md#grow-and-shrink",
		Alert: &Alert{
			Name: "RivvenMoveStuck", For: 10 * time.Minute,
			Description: "A group or a partition of a topic has not reached its wanted replicas. A drain or a replacement waits for it.",
		},
	})
	SnapshotFailing = declare(Type{
		Cause: "snapshot_failing", ExitCode: 26,
		Summary: "a replica can't take snapshots",
		Link:    "reference/storage.md",
		Alert: &Alert{
			Name: "RivvenSnapshotsFailing", For: 10 * time.Minute,
			Description: "Its log grows, and new replicas can't copy its state.",
		},
	})
	ReplicaProblem = declare(Type{
		Cause: "replica_problem", ExitCode: 27,
		Summary: "a replica runs, but reports a problem",
		Detail:  "For example, its state differs from another replica's.",
		Link:    "operate/recovery.md#disk-faults",
	})
	KindUnserved = declare(Type{
		Cause: "kind_unserved", ExitCode: 28,
		Summary: "no leader handles the requests of a kind",
		Detail:  "The kind hasn't been created yet, or a leader's program doesn't include it.",
		Link:    "actors/changing-an-app.md",
		Alert: &Alert{
			Name: "RivvenKindUnserved", For: 5 * time.Minute, Critical: true,
			Description: "The kind was not created, or the leaders of its partitions don't run it.",
		},
	})
	StateBudget = declare(Type{
		Cause: "state_budget", ExitCode: 29,
		Summary: "the state on a node is near its budget, or at it",
		Detail:  "This is reported at 80 %. At 100 %, growth is refused.",
		Link:    "operate/budgets.md",
	})
	LogBudget = declare(Type{
		Cause: "log_budget", ExitCode: 30,
		Summary: "the logs of a node stay above their budget",
		Detail:  "This is reported after ten seconds.",
		Link:    "operate/budgets.md",
	})
	HandlerBlocked = declare(Type{
		Cause: "handler_blocked", ExitCode: 31,
		Summary: "the handler of a durable kind doesn't return",
		Link:    "actors/crashes.md#a-handler-that-blocks",
		List:    &List{Title: "Pending work", View: "pending"},
		Alert: &Alert{
			Name: "RivvenHandlerBlocked", For: time.Minute, Critical: true,
			Description: "Each such call stops its partition for five seconds, and keeps a goroutine until the node restarts.",
		},
	})
	RemindersFailing = declare(Type{
		Cause: "reminders_failing", ExitCode: 32,
		Summary: "the handler of a durable kind fails on reminders",
		Detail:  "This is reported at the first failure.",
		Link:    "operate/inspect.md#findings",
		List:    &List{Title: "Failing reminders", View: "stuck", Place: "reminders"},
		Alert: &Alert{
			Name: "RivvenRemindersFailing", For: 10 * time.Minute,
			Description: "They are kept and tried again, but their work is not done.",
		},
	})
	MessagesFailing = declare(Type{
		Cause: "messages_failing", ExitCode: 33,
		Summary: "a handler keeps failing on messages",
		Detail:  "This is reported at the sixth failure, after about half a minute, and for runs of a workflow that are parked, couldn't compensate, or [wait for an answer](../workflows/failures.md#calls-that-get-no-answer) in order to end.",
		Link:    "operate/inspect.md#findings",
		List:    &List{Title: "Failing messages", View: "stuck", Place: "inbox"},
		Alert: &Alert{
			Name: "RivvenMessagesFailing", For: 10 * time.Minute,
			Description: "They are tried again, and hold up later messages between the same keys.",
		},
	})
	OutboxStuck = declare(Type{
		Cause: "outbox_stuck", ExitCode: 34,
		Summary: "messages of a durable kind are not confirmed",
		Detail:  "The same message has been the oldest in an outbox for a minute.",
		Link:    "operate/inspect.md#findings",
		List:    &List{Title: "Outbox", View: "stuck", Place: "outbox"},
		Alert: &Alert{
			Name: "RivvenOutboxStuck", For: 10 * time.Minute,
			Description: "A full outbox refuses requests.",
		},
	})
	ActivitiesFailing = declare(Type{
		Cause: "activities_failing", ExitCode: 35,
		Summary: "activities of a durable kind keep failing",
		Detail:  "This is reported at the sixth failure, after 15 to 30 seconds plus the time that the attempts take.",
		Link:    "operate/inspect.md#findings",
		List:    &List{Title: "Failing activities", View: "stuck", Place: "activities"},
		Alert: &Alert{
			Name: "RivvenActivitiesFailing", For: 10 * time.Minute,
			Description: "They are tried again, and their keys wait for the results.",
		},
	})
	DeadLetters = declare(Type{
		Cause: "dead_letters", ExitCode: 36,
		Summary: "a durable kind has dead letters",
		Detail:  "Messages were refused or had no receiver, or a repair has left a gap.",
		Link:    "operate/inspect.md#findings",
		List:    &List{Title: "Dead letters", View: "stuck", Place: "dead_letters"},
		Alert: &Alert{
			Name: "RivvenDeadLetters", For: 10 * time.Minute,
			Description: "Messages were refused, had no receiver, or were lost in a repair.",
		},
	})
	SplitStuck = declare(Type{
		Cause: "split_stuck", ExitCode: 37,
		Summary: "a split has no disk space, or makes no progress",
		Link:    "operate/partitions.md#when-a-split-is-stuck",
		Alert: &Alert{
			Name: "RivvenSplitStuck", For: 10 * time.Minute,
			Description: "It may keep other splits from beginning.",
		},
	})
	ActivitiesWaiting = declare(Type{
		Cause: "activities_waiting", ExitCode: 38,
		Summary: "activities have waited a long time for their limit",
		Detail:  "An activity has been due for five minutes.",
		Link:    "actors/messages.md#when-queues-are-full",
		List:    &List{Title: "Activities", View: "pending", Place: "activities"},
		Alert: &Alert{
			Name: "RivvenActivitiesWaiting", For: 10 * time.Minute,
			Description: "More are started than their Concurrency lets finish.",
		},
	})
	QueuesFull = declare(Type{
		Cause: "queues_full", ExitCode: 39,
		Summary: "messages and activities take much of a node's budget",
		Detail:  "Requests are refused, or work waits for room.",
		Link:    "actors/messages.md#when-queues-are-full",
		List:    &List{Title: "Pending work", View: "pending"},
		Alert: &Alert{
			Name: "RivvenQueuesFull", For: 2 * time.Minute,
			Description: "Requests that add work are refused, and work that finds no room for ten minutes is given up.",
		},
	})
	ActorsFailing = declare(Type{
		Cause: "actors_failing", ExitCode: 40,
		Summary: "a singleton keeps failing, or ordinary actors can't start",
		Link:    "cluster/ordinary-actors.md#when-they-keep-failing",
		Alert: &Alert{
			Name: "RivvenOrdinaryActorsFailing", For: 2 * time.Minute, Window: 5 * time.Minute,
			Description: "They move to another node if they can, but the node that failed needs a repair.",
		},
	})
	AppCrashes = declare(Type{
		Cause: "app_crashes", ExitCode: 41,
		Summary: "work is suspected of ending its process, or was set aside",
		Link:    "actors/crashes.md#work-that-ends-its-process",
		List:    &List{Title: "Stuck work", View: "stuck"},
		Alert: &Alert{
			Name: "RivvenAppCrashes", For: time.Minute, Critical: true,
			Description: "It has ended several processes, and is set aside or about to be.",
		},
	})
	AppPaused = declare(Type{
		Cause: "app_paused", ExitCode: 42,
		Summary: "a node runs with the app's code paused",
		Link:    "actors/crashes.md#starting-with-the-app-paused",
	})
	IndexFailing = declare(Type{
		Cause: "index_failing", ExitCode: 43,
		Summary: "the function of an index fails on stored states",
		Detail:  "The index answers no queries.",
		Link:    "actors/indexes.md#when-the-function-fails",
		List:    &List{Title: "Indexes", View: "index"},
		Alert: &Alert{
			Name: "RivvenIndexFailing", For: 2 * time.Minute,
			Description: "The index answers no queries until it has all keys.",
		},
	})
	TransactionInDoubt = declare(Type{
		Cause: "transaction_in_doubt", ExitCode: 44,
		Summary: "an operator must decide a transaction",
		Detail:  "Its keys stay locked until then.",
		Link:    "operate/recovery.md#transactions-in-doubt",
		List:    &List{Title: "Locked keys", View: "locked"},
		Alert: &Alert{
			Name: "RivvenTransactionInDoubt", For: 2 * time.Minute,
			Description: "Its keys stay locked until then, and their requests fail.",
		},
	})
	KeysLocked = declare(Type{
		Cause: "keys_locked", ExitCode: 45,
		Summary: "a key has been locked for over a minute",
		Link:    "operate/inspect.md#locked-keys",
		List:    &List{Title: "Locked keys", View: "locked"},
		Alert: &Alert{
			Name: "RivvenKeysLocked", For: 2 * time.Minute,
			Description: "Its transaction waits for another partition, and its requests fail.",
		},
	})
	UniqueDuplicates = declare(Type{
		Cause: "unique_duplicates", ExitCode: 46,
		Summary: "keys have the same value in a unique index",
		Link:    "operate/inspect.md#unique-indexes",
		List:    &List{Title: "Indexes", View: "index"},
		Alert: &Alert{
			Name: "RivvenUniqueDuplicates", For: 2 * time.Minute,
			Description: "New duplicates are refused, but looking up a free value fails.",
		},
	})
	UniqueMissing = declare(Type{
		Cause: "unique_missing", ExitCode: 47,
		Summary: "a leader's program lacks a unique index",
		Detail:  "It refuses changes. This is also reported when a new version of the index has waited five minutes for a deployment.",
		Link:    "operate/inspect.md#unique-indexes",
		List:    &List{Title: "Indexes", View: "index"},
		Alert: &Alert{
			Name: "RivvenUniqueMissing", For: 2 * time.Minute,
			Description: "Its partition refuses all changes of states.",
		},
	})
	BackupFailing = declare(Type{
		Cause: "backup_failing", ExitCode: 48, Shared: true,
		Summary: "backups on a schedule fail, or are overdue",
		Link:    "operate/backup.md#know-that-it-works",
		Alert: &Alert{
			Name: "RivvenBackupFailing", For: 10 * time.Minute,
			Description: "A restore would lose all writes since the newest restore point.",
		},
	})
	ProgramsConflict = declare(Type{
		Cause: "programs_conflict", ExitCode: 49,
		Summary: "a node doesn't serve a kind, because its types conflict",
		Detail:  "Its program would misread what an earlier one has stored.",
		Link:    "actors/changing-an-app.md#during-a-deployment",
		Alert: &Alert{
			Name: "RivvenProgramsConflict", For: 2 * time.Minute,
			Description: "A field was renamed or has another type, so the nodes with the new program don't serve the kind.",
		},
	})
	TransactionsTorn = declare(Type{
		Cause: "transactions_torn", ExitCode: 50,
		Summary: "a repair may have undone parts of transactions",
		Detail:  "This is reported until you run `repair accept`.",
		Link:    "operate/recovery.md#torn-transactions",
		Alert: &Alert{
			Name: "RivvenTransactionsTorn", For: 10 * time.Minute,
			Description: "Totals that span several keys may be wrong.",
		},
	})
	UniqueStale = declare(Type{
		Cause: "unique_stale", ExitCode: 51,
		Summary: "a unique index needs a rebuild after a repair",
		Link:    "operate/recovery.md#unique-values",
		List:    &List{Title: "Indexes", View: "index"},
		Alert: &Alert{
			Name: "RivvenUniqueStale", For: 10 * time.Minute,
			Description: "Until then it may allow duplicates, and refuse values that are free.",
		},
	})
	BackupDamaged = declare(Type{
		Cause: "backup_damaged", ExitCode: 52, Shared: true,
		Summary: "some restore points can't be restored",
		Detail:  "This is reported until they have expired, or you run `backup accept`.",
		Link:    "reference/backup-rules.md#when-the-destination-loses-something",
		Alert: &Alert{
			Name: "RivvenBackupDamaged", For: time.Minute, Window: 10 * time.Minute,
			Description: "The destination of backups has lost, damaged or archived objects that restore points need.",
		},
	})
	BackupSkew = declare(Type{
		Cause: "backup_skew", ExitCode: 53, Impact: Advisory, Shared: true,
		Summary: "the nodes have different settings for backups",
		Link:    "reference/backup-rules.md#change-the-settings",
		Alert: &Alert{
			Name: "RivvenBackupSkew", For: 30 * time.Minute,
			Description: "A change of the settings may not be in effect, and fewer nodes can write restore points.",
		},
	})
	TopicReplicaFailing = declare(Type{
		Cause: "topic_actor_failing", ExitCode: 54,
		Summary: "the actor of a topic's partition keeps failing",
		Link:    "operate/health.md#states-of-a-topics-partition",
		Alert: &Alert{
			Name: "RivvenTopicActorFailing", For: 2 * time.Minute, Window: 5 * time.Minute,
			Description: "Another replica leads if it can, but the node that failed needs a repair.",
		},
	})
	UnknownTopicData = declare(Type{
		Cause: "unknown_topic_data", ExitCode: 55, Impact: Advisory,
		Summary: "a node stores topic data that isn't assigned to it",
		Detail:  "The data is kept.",
		Link:    "reference/backup-rules.md#topics-after-a-restore",
	})
	TopicOffline = declare(Type{
		Cause: "topic_offline", ExitCode: 56,
		Summary: "a partition of a tracked topic has no leader",
		Link:    "operate/health.md#states-of-a-topics-partition",
		Alert: &Alert{
			Name: "RivvenTopicOffline", For: time.Minute, Critical: true,
			Description: "It serves nothing until a replica with its data returns, or an operator accepts a loss.",
		},
	})
	TopicBelowMinimum = declare(Type{
		Cause: "topic_below_minimum", ExitCode: 57,
		Summary: "too few replicas of a topic are in sync for writes",
		Link:    "operate/health.md#states-of-a-topics-partition",
		Alert: &Alert{
			Name: "RivvenTopicBelowMinimum", For: time.Minute, Critical: true,
			Description: "The partition acknowledges no write until a replica has returned or caught up.",
		},
	})
	TopicUndeclared = declare(Type{
		Cause: "topic_undeclared", ExitCode: 58,
		Summary: "no node's program declares a tracked topic",
		Link:    "operate/health.md#states-of-a-topics-partition",
		Alert: &Alert{
			Name: "RivvenTopicUndeclared", For: 5 * time.Minute, Critical: true,
			Description: "Its partitions are offline, and its data is kept.",
		},
	})
	TopicReplicaBehind = declare(Type{
		Cause: "topic_replica_behind", ExitCode: 59,
		Summary: "a replica of a tracked topic is missing or behind",
		Link:    "operate/health.md#states-of-a-topics-partition",
		Alert: &Alert{
			Name: "RivvenTopicReplicaBehind", For: 15 * time.Minute,
			Description: "The partition works, but the next failure may stop its writes.",
		},
	})
	Overloaded = declare(Type{
		Cause: "overloaded", ExitCode: 60,
		Summary: "a kind gets more requests than it can answer in time",
		Detail:  "It serves what it can, and refuses the rest.",
		Link:    "operate/overload.md#what-operators-see",
		Alert: &Alert{
			Name: "RivvenOverloaded", For: 5 * time.Minute, Window: time.Minute,
			Description: "Requests are refused. The status names the kind, its hottest key and the remedy.",
		},
	})
	NodeSlow = declare(Type{
		Cause: "node_slow", ExitCode: 61, Impact: Advisory,
		Summary: "a node is much slower than its peers, and avoids leading",
		Link:    "operate/overload.md#slow-nodes",
		Alert: &Alert{
			Name: "RivvenNodeSlow", For: 10 * time.Minute, Window: 2 * time.Minute,
			Description: "Other nodes do its work. If one of them fails, writes wait for the slow node.",
		},
	})
	QueriesFailing = declare(Type{
		Cause: "queries_failing", ExitCode: 62,
		Summary: "a workflow can't replay runs for their queries",
		Detail:  "This is reported from the first such query until five minutes after the last, or until the partition's leader changes.",
		Link:    "actors/changing-an-app.md#a-patch-that-you-can-roll-back",
		Alert: &Alert{
			Name: "RivvenQueriesFailing", For: 2 * time.Minute,
			Description: "The deployed function doesn't match their journals, as after the rollback of a patch.",
		},
	})
	WipeOverdue = declare(Type{
		Cause: "wipe_overdue", ExitCode: 63, Impact: Advisory, Shared: true,
		Summary: "erased data has not left all files in time",
		Link:    "operate/erasing.md#when-a-wipe-is-late",
		Alert: &Alert{
			Name: "RivvenWipeOverdue", For: 15 * time.Minute,
			Description: "The data can't be read through the cluster, but it may still be on a disk.",
		},
	})
	TopicEventsLost = declare(Type{
		Cause: "topic_events_lost", ExitCode: 64, Shared: true,
		Summary: "no replica of a log can read some of its events",
		Detail:  "This is reported until they are trimmed, or you run `topics accept-loss`.",
		Link:    "operate/logs.md#lost-events",
		Alert: &Alert{
			Name: "RivvenTopicEventsLost", For: time.Minute, Critical: true,
			Description: "Readers get an error at the gap. Appends and all other reads work.",
		},
	})
	TopicCopyDamaged = declare(Type{
		Cause: "topic_copy_damaged", ExitCode: 65,
		Summary: "a copy of a log has damage that isn't repaired yet",
		Link:    "operate/logs.md#a-damaged-copy",
		Alert: &Alert{
			Name: "RivvenTopicCopyDamaged", For: 10 * time.Minute, Window: 5 * time.Minute,
			Description: "Damage that stays or keeps returning means a bad disk.",
		},
	})
	TopicExpiryWaits = declare(Type{
		Cause: "topic_expiry_waits", ExitCode: 66, Impact: Advisory,
		Summary: "old events are kept because of wrong clocks",
		Link:    "operate/logs.md#wrong-clocks",
		Alert: &Alert{
			Name: "RivvenTopicExpiryWaits", For: 15 * time.Minute,
			Description: "Events outlive log.max_age while the clocks disagree, or if they are dated in the future.",
		},
	})
	TopicDiskLow = declare(Type{
		Cause: "topic_disk_low", ExitCode: 67, Impact: Advisory,
		Summary: "a disk has little space left for the logs of topics",
		Link:    "operate/logs.md#a-full-disk",
		Alert: &Alert{
			Name: "RivvenTopicDiskLow", For: 5 * time.Minute,
			Description: "Appends are refused when the space is used up.",
		},
	})
	ConsumerStuck = declare(Type{
		Cause: "consumer_stuck", ExitCode: 68,
		Summary: "a consumer of a log keeps failing, or lacks its cursor or topic",
		Link:    "cluster/consumers.md#consumer-lag-and-offset-resets",
		Alert: &Alert{
			Name: "RivvenConsumerStuck", For: 5 * time.Minute,
			Description: "The later events of the partition wait, and the retention may remove them. Other partitions go on.",
		},
	})
	ProducerStopped = declare(Type{
		Cause: "producer_stopped", ExitCode: 69, Impact: Advisory,
		Summary: "a producer refuses events after a failure",
		Link:    "cluster/consumers.md#when-records-fail",
		Alert: &Alert{
			Name: "RivvenProducerStopped", For: time.Minute,
			Description: "The app's events for a partition aren't stored until it resumes the producer.",
		},
	})
	TopicRetentionOff = declare(Type{
		Cause: "topic_retention_off", ExitCode: 70, Impact: Advisory,
		Summary: "a restore has turned off the retention of a log",
		Link:    "reference/backup-rules.md#topics-after-a-restore",
		Alert: &Alert{
			Name: "RivvenTopicRetentionOff", For: 30 * time.Minute,
			Description: "The log grows until you set its limits again.",
		},
	})
	MoveLacksRoom = declare(Type{
		Cause: "move_lacks_room", ExitCode: 71, Impact: Advisory, Shared: true,
		Summary: "no disk has space for a replica of a log that must move",
		Link:    "operate/logs.md#moves-need-room",
		Alert: &Alert{
			Name: "RivvenMoveLacksRoom", For: 10 * time.Minute,
			Description: "A repair or a drain waits, so that it doesn't stop the appends to other logs.",
		},
	})
	BackupShort = declare(Type{
		Cause: "backup_short", ExitCode: 72, Impact: Advisory, Shared: true,
		Summary: "the newest restore point lacks the end of a log",
		Link:    "operate/log-backups.md#short-logs",
		Alert: &Alert{
			Name: "RivvenBackupShort", For: 30 * time.Minute,
			Description: "A restore would lose events that its consumers and actors know of.",
		},
	})
	KafkaGroupStopped = declare(Type{
		Cause: "kafka_group_stopped", ExitCode: 73, Impact: Advisory, Shared: true,
		Summary: "a Kafka group waits for a reset after a restore or a loss",
		Link:    "operate/restore.md#consumers-that-stop",
		Alert: &Alert{
			Name: "RivvenKafkaGroupStopped", For: 5 * time.Minute,
			Description: "The group's consumers get an error instead of events.",
		},
	})
	KafkaGroupsLimit = declare(Type{
		Cause: "kafka_groups_limit", ExitCode: 74, Impact: Advisory, Shared: true,
		Summary: "Kafka's groups or members are near their limit",
		Link:    "operate/kafka.md#limits",
		Alert: &Alert{
			Name: "RivvenKafkaGroupsLimit", For: 5 * time.Minute,
			Description: "At the limit, the largest users can't start new groups or members.",
		},
	})
	KafkaNodeLimit = declare(Type{
		Cause: "kafka_node_limit", ExitCode: 75, Impact: Advisory,
		Summary: "Kafka's clients are near a limit of a node",
		Link:    "operate/kafka.md#limits",
		Alert: &Alert{
			Name: "RivvenKafkaNodeLimit", For: 5 * time.Minute,
			Description: "At the limit, the node refuses or throttles the clients of its heaviest user.",
		},
	})
	TokensDiffer = declare(Type{
		Cause: "tokens_differ", ExitCode: 76, Impact: Advisory,
		Summary: "the nodes accept different tokens",
		Link:    "operate/security.md#token-files",
		Alert: &Alert{
			Name: "RivvenTokensDiffer", For: 5 * time.Minute,
			Description: "A revoked token may still work on some nodes.",
		},
	})
	CleanerStalled = declare(Type{
		Cause: "cleaner_stalled", ExitCode: 77, Impact: Advisory,
		Summary: "a compacted log can't be cleaned",
		Link:    "cluster/compaction.md#when-the-cleaner-is-stuck",
		Alert: &Alert{
			Name: "RivvenCleanerStalled", For: 5 * time.Minute,
			Description: "The log keeps growing, and deleted values stay on the disks.",
		},
	})
	FileRefused = declare(Type{
		Cause: "file_refused", ExitCode: 78, Impact: Advisory,
		Summary: "a node has refused a changed file, and may not start again",
		Detail:  "This covers the token file, the certificates and the configuration.",
		Link:    "operate/security.md#files-that-a-node-refuses",
		Alert: &Alert{
			Name: "RivvenFileRefused", For: 5 * time.Minute,
			Description: "The node goes on with the previous content, except that wrong lines of a token file admit nobody.",
		},
	})
	LogDiskSlow = declare(Type{
		Cause: "log_disk_slow", ExitCode: 79, Impact: Advisory,
		Summary: "the disk of a busy node's logs is slow or saturated",
		Link:    "operate/overload.md#a-slow-disk-under-logs",
		Alert: &Alert{
			Name: "RivvenLogDiskSlow", For: 10 * time.Minute, Window: 2 * time.Minute,
			Description: "The node stays in the in-sync sets, so appends wait for its disk.",
		},
	})
	RecordsHidden = declare(Type{
		Cause: "records_hidden", ExitCode: 80, Impact: Advisory,
		Summary: "records of lost transactions wait for a decision",
		Link:    "operate/transactions.md#after-a-restore-or-a-repair",
		Alert: &Alert{
			Name: "RivvenRecordsHidden", For: time.Minute, Critical: true,
			Description: "Readers wait before these records until you reveal or discard them.",
		},
	})
	LedgerSearching = declare(Type{
		Cause: "ledger_searching", ExitCode: 81, Impact: Advisory,
		Summary: "the logs are being searched for lost transactions",
		Link:    "operate/transactions.md#after-a-restore-or-a-repair",
		Alert: &Alert{
			Name: "RivvenLedgerSearching", For: 30 * time.Minute,
			Description: "It isn't known yet which records a restore or a repair has hidden.",
		},
	})
	ReadersHeldBack = declare(Type{
		Cause: "readers_held_back", ExitCode: 82, Impact: Advisory,
		Summary: "a transaction of logs has been open for five minutes",
		Link:    "operate/transactions.md#a-hanging-transaction-blocks-consumers",
		Alert: &Alert{
			Name: "RivvenReadersHeldBack", For: time.Minute,
			Description: "Readers of committed records get nothing after its first record in a partition.",
		},
	})
	TopicMinimumLow = declare(Type{
		Cause: "topic_minimum_low", ExitCode: 83, Impact: Advisory,
		Summary: "a minority of a topic's copies can acknowledge writes",
		Link:    "cluster/managing-topics.md#change-the-replication-factor",
		Alert: &Alert{
			Name: "RivvenTopicMinimumLow", For: 30 * time.Minute,
			Description: "While other replicas are away, the loss of one disk can cost acknowledged writes.",
		},
	})
	ActorBlocked = declare(Type{
		Cause: "actor_blocked", ExitCode: 84,
		Summary: "an ordinary actor doesn't return from a message, or doesn't stop",
		Link:    "cluster/ordinary-actors.md#when-an-actor-blocks",
		Alert: &Alert{
			Name: "RivvenOrdinaryActorBlocked", For: time.Minute,
			Description: "The messages to its keys wait, and are dropped once its mailbox is full.",
		},
	})
	IssuerUnreachable = declare(Type{
		Cause: "issuer_unreachable", ExitCode: 85, Impact: Advisory,
		Summary: "a node can't get the keys of an issuer of OAuth tokens",
		Link:    "operate/sign-in.md#when-the-issuer-is-down",
		Alert: &Alert{
			Name: "RivvenIssuerUnreachable", For: 5 * time.Minute,
			Description: "The node refuses tokens with a new key, and accepts those with a key that was withdrawn.",
		},
	})
	UsersUnconfirmed = declare(Type{
		Cause: "users_unconfirmed", ExitCode: 86, Shared: true,
		Summary: "restored users wait for a confirmation",
		Link:    "operate/users.md#after-a-restore",
		Alert: &Alert{
			Name: "RivvenUsersUnconfirmed", For: 5 * time.Minute,
			Description: "Only the admins of token files are served, and none of Kafka's clients.",
		},
	})
	UserRefused = declare(Type{
		Cause: "user_refused", ExitCode: 87, Impact: Advisory,
		Summary: "a known user keeps being refused for lack of authorization",
		Link:    "operate/users.md#when-a-user-is-refused",
		Alert: &Alert{
			Name: "RivvenUserRefused", For: 5 * time.Minute,
			Description: "A client may stand still, because its role doesn't allow what it asks for.",
		},
	})
	ArchiveBehind = declare(Type{
		Cause: "archive_behind", ExitCode: 88,
		Summary: "old records can't leave a node's disk",
		Detail:  "The message says how long the disk will last.",
		Link:    "operate/tiered-storage.md#when-the-destination-fails",
		Alert: &Alert{
			Name: "RivvenArchiveBehind", For: 5 * time.Minute,
			Description: "The node keeps more than the local limits of its topics, and refuses appends once its disk is full.",
		},
	})
	ArchiveUnreadable = declare(Type{
		Cause: "archive_unreadable", ExitCode: 89,
		Summary: "a node can't read the archive",
		Link:    "operate/tiered-storage.md#when-the-destination-fails",
		Alert: &Alert{
			Name: "RivvenArchiveUnreadable", For: 5 * time.Minute,
			Description: "Readers of old records wait. Appends and readers of recent records go on.",
		},
	})
	ArchiveDamaged = declare(Type{
		Cause: "archive_damaged", ExitCode: 90, Shared: true,
		Summary: "the destination has lost archived records",
		Link:    "operate/tiered-storage.md#when-the-destination-loses-records",
		Alert: &Alert{
			Name: "RivvenArchiveDamaged", For: time.Minute, Critical: true,
			Description: "Readers stop at the lost records, and the disks drop nothing until an operator has looked.",
		},
	})
	ArchiveFailing = declare(Type{
		Cause: "archive_failing", ExitCode: 91, Shared: true,
		Summary: "the archive is paused, or can't be checked",
		Link:    "operate/tiered-storage.md#when-the-destination-fails",
		Alert: &Alert{
			Name: "RivvenArchiveFailing", For: 10 * time.Minute,
			Description: "The destination isn't the archive's, has a rule that would expire it, or refuses requests.",
		},
	})
	ArchiveBorrowed = declare(Type{
		Cause: "archive_borrowed", ExitCode: 92, Impact: Advisory, Shared: true,
		Summary: "a restored cluster shares an archive with another",
		Link:    "operate/tiered-storage.md#after-a-restore",
	})
	ArchiveStrays = declare(Type{
		Cause: "archive_strays", ExitCode: 93, Impact: Advisory, Shared: true,
		Summary: "the archive has objects that no topic needs",
		Detail:  "They are kept.",
		Link:    "reference/archive-rules.md#what-is-deleted",
	})
	QueueStopped = declare(Type{
		Cause: "queue_stopped", ExitCode: 94, Impact: Advisory,
		Summary: "a queue or share group takes no new records",
		Link:    "cluster/queues.md#when-a-queue-stops",
		Alert: &Alert{
			Name: "RivvenQueueStopped", For: 5 * time.Minute,
			Description: "The later records of the partition wait, and the retention may remove them.",
		},
	})
	QueueDeadRecords = declare(Type{
		Cause: "queue_dead_records", ExitCode: 95, Impact: Advisory,
		Summary: "a queue or share group has dead or lost records",
		Link:    "cluster/queues.md#dead-records",
		Alert: &Alert{
			Name: "RivvenQueueDeadRecords", For: 5 * time.Minute,
			Description: "No worker has accepted these records, and none gets them until you retry them.",
		},
	})
)
