//go:build long

package kafka_test

// An intention allows the differences that fit all of its patterns, which are written as the test reports them. In a
// pattern, * stands for any text and | separates alternatives. An empty pattern fits everything.
type intention struct {
	step, field, kafka, we string
	reason                 string
}

// intended lists where we answer differently from Kafka on purpose. The manual names the differences that a user can
// notice. An entry that fits no difference fails the test.
var intended = []intention{
	// What we don't have.
	{
		field: "ApiVersions.ApiKeys[*]|ApiVersions.*Features[*]", we: "absent",
		reason: "We serve a closed list of requests, and of the features that Kafka's brokers agree on we have only that for transactions.",
	},
	{
		field:  "ApiVersions.ApiKeys[*].M*Version|ApiVersions.FinalizedFeaturesEpoch",
		reason: "We still serve old versions that Kafka has dropped, and the newest ones are for features that we lack.",
	},
	{
		field: "*.LeaderEpoch", we: "-1",
		reason: "Our epochs have 64 bits. With -1, clients leave out their checks for truncation.",
	},
	{
		field: "Metadata.Topics[__consumer_offsets]|Metadata.Topics[__share_group_state]|Metadata.Topics[__transaction_state]", we: "absent",
		reason: "Groups and the ledger of transactions are durable actors.",
	},
	{
		field: "*.ErrorMessage|*.AcknowledgeErrorMessage", kafka: "null", we: "text",
		reason: "We explain more of our refusals.",
	},
	{
		step: "sign-in: the password|metadata: coordinators|transactional-ids: coordinators|quotas: *", field: "*.ErrorMessage", we: "null",
		reason: "Kafka sends a placeholder with its success, which no client reads.",
	},
	{
		field: "Fetch.SessionID", we: "0",
		reason: "A broker may decline a session. We always do, because an idle partition costs a fetch only a lookup.",
	},

	// Records.
	{
		field: "Produce.*.LogStartOffset", we: "-1",
		reason: "An append doesn't return the start of its log, and clients don't need it.",
	},
	{
		field: "Fetch.*.Records[*].ProducerID", we: "-1",
		reason: "A fetch that begins within a batch gets the rest of it as events, which don't name their producer. Consumers need that only to drop aborted records, which we leave out.",
	},
	{
		step: "large-batches: beyond our limits*", kafka: "0", we: "MESSAGE_TOO_LARGE",
		reason: "A batch and a record must fit into one message between two nodes, and a node decompresses at most 16 MiB.",
	},
	{
		step: "fetch: room for less than a batch", field: "*.Records[1]|*.Records[2]", we: "absent",
		reason: "A fetch that has no room for a batch gets at least one record, where Kafka sends the whole batch.",
	},
	{
		step: "produce: no timestamp", field: "*.Timestamp|*.TimestampType", we: "now|1",
		reason: "An event without a producer's time shows the leader's, like those that Go code appends.",
	},
	{
		step: "produce: a timestamp of tomorrow", kafka: "INVALID_TIMESTAMP", we: "0",
		reason: "Such a record would delay Kafka's retention, but ours goes by the leader's clock.",
	},
	{
		step: "idempotence: * again|announced: * again|drawn-records-*", field: "Produce.*.LogAppendTime", we: "-1",
		reason: "Kafka answers a repeated batch with the producer's own time. We give the same answer as the first time.",
	},
	{
		step: "idempotence: a gap", kafka: "OUT_OF_ORDER_SEQUENCE_NUMBER", we: "NOT_ENOUGH_REPLICAS",
		reason: "After Kafka's code, clients send their open batches under a new epoch, even those that may be stored. We give it only to a batch that comes again.",
	},
	{
		step: "idempotence: an unknown producer", field: "*.ErrorCode", kafka: "0", we: "NOT_ENOUGH_REPLICAS",
		reason: "Kafka takes any sequence, and so loses records when a second batch overtakes a refused first one. We take the batch when it comes again.",
	},
	{
		step: "bad-batches: no gzip", kafka: "UNKNOWN_SERVER_ERROR", we: "INVALID_RECORD",
		reason: "Kafka has no code for a batch that it can't decompress, although the fault is the client's.",
	},
	{
		step: "list-offsets: a partition twice", kafka: "INVALID_REQUEST|absent",
		reason: "Kafka refuses this, but answering both questions harms nobody.",
	},

	// Groups.
	{
		step: "rebalances: in a rebalance|drawn-group-*", field: "DescribeGroups.*.MemberAssignment", we: `""`,
		reason: "The old assignments no longer say who reads a partition, so we hide them during a rebalance.",
	},
	{
		step: "static-members: a return with other topics", field: "*.Generation|*.SkipAssignment|*.LeaderID|*.Members[*]",
		reason: "We rebalance. On Kafka the member keeps its old assignment, and doesn't read its new topics.",
	},
	{
		step: "unused-id: the rebalance", kafka: `"PreparingRebalance"`, we: `"CompletingRebalance"`,
		reason: "A rebalance doesn't wait for a client that only has an id, or an answer that a failover loses would stall the group for a session.",
	},
	{
		field: "OffsetCommit.*", kafka: "GROUP_ID_NOT_FOUND", we: "ILLEGAL_GENERATION",
		reason: "Kafka's code from version 9 on came with its newer group protocol. We keep that of the older versions, after which a member joins again.",
	},
	{
		step: "bad-joins: a session of five seconds", kafka: "INVALID_SESSION_TIMEOUT",
		reason: "Sessions may be as short as a second, because no setting could lower Kafka's minimum of six.",
	},
	{
		step: "bad-joins: a long name|offsets: no group", we: "INVALID_GROUP_ID",
		reason: "A group's name is the key of an actor, and has 1 to 255 bytes.",
	},

	// The consumer protocol.
	{
		step: "metadata: an unknown id", field: "Metadata.Topics[*].Topic", kafka: "null", we: `""`,
		reason: "After Kafka's null, a Java consumer with a pattern never reads a topic that was deleted and created again.",
	},
	{
		field:  "ConsumerGroupHeartbeat.Assignment*",
		reason: "We send the whole assignment each time, and at once. The scripts compare what the members have in the end.",
	},
	{
		field: "ConsumerGroupHeartbeat.HeartbeatIntervalMillis", we: "1000",
		reason: "A member that waits for partitions asks sooner, which shortens their pause.",
	},
	{
		step: "consumer-handover: the classic request", field: "DescribeGroups.*",
		reason: "Kafka denies knowing such a group. We describe it, so that older tools and lag exporters see it.",
	},
	{
		step: "consumer-handover: an empty group", field: "ConsumerGroupDescribe.*", we: "GROUP_ID_NOT_FOUND",
		reason: "A group without members is classic, so that older versions can read it. Tools then send DescribeGroups.",
	},
	{
		step: "consumer-refusals: an unknown group", kafka: "GROUP_ID_NOT_FOUND", we: "UNKNOWN_MEMBER_ID",
		reason: "Kafka's code ends Java's consumer, and a restore could cause it. After ours, the member joins again.",
	},
	{
		step: "consumer-refusals: a group of another type", kafka: "GROUP_ID_NOT_FOUND", we: "INCONSISTENT_GROUP_PROTOCOL",
		reason: "The group exists, and a classic join gets the same code.",
	},
	{
		step: "consumer-refusals: a costly pattern", we: "INVALID_REGULAR_EXPRESSION",
		reason: "A pattern is matched against all topics, so its cost has a limit.",
	},

	// Share groups.
	{
		field: "Share*.CurrentLeader.LeaderID", kafka: "0", we: "-1",
		reason: "Neither names a leader, but 0 is the id of our broker behind a load balancer.",
	},
	{
		field: "ShareGroupHeartbeat.Assignment*|ShareGroupHeartbeat.HeartbeatIntervalMillis", we: "present|1000",
		reason: "We send the whole assignment each time, and a member that waits for a topic asks sooner.",
	},
	{
		step: "share-members: an unknown group", kafka: "GROUP_ID_NOT_FOUND", we: "UNKNOWN_MEMBER_ID",
		reason: "A restore could cause it. After our code, the member joins again.",
	},
	{
		step: "share-acks: below the start", kafka: "0", we: "INVALID_RECORD_STATE",
		reason: "The member doesn't hold the record. Kafka says so only until all earlier records are finished too.",
	},
	{
		step: "share-returns: late, but alone", kafka: "INVALID_RECORD_STATE", we: "0",
		reason: "A lock ends only when another member takes its record, so work that is done needn't be repeated.",
	},
	{
		step: "share-attempts: the largest answers of *", field: "ShareFetch", we: "[8 *1]",
		reason: "A record comes alone in its last two attempts. Kafka halves its answers, and only the last attempt is sure to be alone.",
	},
	{
		step: "share-sessions: a long group name", field: "ShareFetch.ErrorCode|ShareFetch.AcquisitionLockTimeoutMillis", we: "INVALID_GROUP_ID|0",
		reason: "No group can have that name here.",
	},
	{
		step: "share-sessions: a second member on the connection", we: "SHARE_SESSION_NOT_FOUND|0",
		reason: "A connection has one session, so the limit on connections also limits sessions. Clients give each member its own.",
	},
	{
		step: "share-letter-topics: too large for the topic", kafka: "0/3:0", we: "0/3:20000",
		reason: "Kafka drops the content of a dead letter that exceeds its topic's max.message.bytes. We keep it.",
	},
	{
		step: "share-limits: a part of a batch", field: "ShareFetch", we: "5 *",
		reason: "We keep to max_records in both modes, where Kafka by default hands out whole batches.",
	},
	{
		step: "share-topics: fetching from a deleted topic", kafka: "UNKNOWN_TOPIC_OR_PARTITION", we: "UNKNOWN_TOPIC_ID",
		reason: "The request names the topic by its id, and Kafka itself answers so to an acknowledgement.",
	},
	{
		step: "share-limits: behind a slow record", field: "ShareFetch", kafka: "0 []",
		reason: "Our limit counts the open records, and not their distance, so a slow job holds up no others.",
	},
	{
		step:   "share-acks: a*|share-sessions: all are accepted|share-*: at the end|share-offsets: all topics|share-offsets: the lag *",
		field:  "DescribeShareGroupOffsets.*.StartOffset",
		reason: "Kafka stores the offset from before an acknowledgement, so it trails. The lags are the same.",
	},
	{
		step: "share-offsets: moving beyond the end", kafka: "0", we: "OFFSET_OUT_OF_RANGE",
		reason: "The group would skip the records that are yet to come.",
	},
	{
		step: "share-dead-letters: *, its message", we: "rejected|attempts",
		reason: `We give the reason that "consumers dead" shows.`,
	},
	{
		step: "share-settings: the defaults", field: "*[share.auto.offset.reset].Value|*[share.isolation.level].Value|*[errors.deadletterqueue.copy.*].Value",
		reason: "By default we skip no record, deliver no aborted one, and keep the content of a dead one.",
	},
	{
		step: "share-settings: the defaults", field: "*[share.release.backoff.ms]|*[share.assignment.interval.ms].*",
		reason: "Kafka 4.4 has no backoff after a release, and the test's broker has another interval.",
	},
	{
		step: "share-settings: the defaults|share-settings: consumer.*", field: "*[consumer.*]|*[streams.*]|*.ErrorCode", we: "absent|INVALID_CONFIG",
		reason: "Only share groups have settings.",
	},

	// Transactions.
	{
		step: "isolation: woken|isolation: ended by *", field: "*.HighWatermark|*.LastStableOffset|ListOffsets.*.Offset", kafka: "3", we: "2",
		reason: "The end of a transaction takes no offset, because logs have no markers.",
	},
	{
		step: "isolation: ended by an abort, committed", field: "*.AbortedTransactions[0]", we: "absent",
		reason: "We leave out aborted records, so the client needn't.",
	},
	{
		step: "isolation: open, committed|isolation: open, a short wait", field: "*.HighWatermark", kafka: "2", we: "0",
		reason: "For a reader of committed records, the log ends before the first open one.",
	},
	{
		step: "isolation: open, uncommitted", field: "*.LastStableOffset", kafka: "0", we: "2",
		reason: "A reader of all records has no use for it, and must not depend on the ledger.",
	},
	{
		step: "announced: a partition that wasn't added", field: "*.ErrorCode", we: "0",
		reason: "A transaction has whole topics, because no partition needs a marker.",
	},
	{
		step: "transaction-tools: descriptions", field: "*.TransactionStates[open].Topics[orders].Partitions", we: "[0 1]",
		reason: "A transaction has whole topics, so we name all their partitions.",
	},
	{
		step: "sent-by-members-*: a commit after refusals", kafka: "0", we: "TRANSACTION_ABORTABLE|INVALID_TXN_STATE",
		reason: "The ledger may have the refused offsets, and the records would be committed without theirs. Clients abort anyway.",
	},
	{
		step: "timeouts-*: a slow producer commits", kafka: "INVALID_TXN_STATE", we: "PRODUCER_FENCED",
		reason: "Kafka Streams recovers from our code, and shuts down after Kafka's. That is a bug in Kafka 4.4 (KAFKA-20785).",
	},
	{
		step: "timeouts-*: a slow producer wants a new epoch", field: "*.ProducerEpoch", kafka: "1", we: "2",
		reason: "Kafka hands out the epoch with which it has aborted the transaction. Any higher one will do.",
	},
	{
		step: "transactional-ids: a long id", kafka: "0", we: "INVALID_REQUEST",
		reason: "An id has at most 512 bytes.",
	},
	{
		step: "transaction-tools: by duration|transaction-tools: descriptions", field: "ListTransactions.TransactionStates[idle]|*.TransactionStates[done].StartTimestamp", we: "absent|-1",
		reason: "Only an open transaction has a beginning, and so a duration.",
	},
	{
		step: "transaction-tools: * producers", field: "*.LastSequence|*.LastTimestamp|*.Topics[other].Partitions[0].ActiveProducers[0]", we: "-1|now|absent",
		reason: "Logs know their writers only by hashes, so we describe only what the ledger knows of open transactions.",
	},
	{
		step: "transaction-tools: a marker that commits", kafka: "0", we: "INVALID_REQUEST",
		reason: "Only Kafka's own coordinators send such a marker.",
	},

	// Topics and their settings.
	{
		field: "*.Configs[message.timestamp.after.max.ms]*.Value", kafka: `"3600000"`, we: `"9223372036854775807"`,
		reason: "By default a topic takes any timestamp.",
	},
	{
		field: "*.ConfigSynonyms[log.retention.hours]", we: "absent",
		reason: "A node has only one setting for the default retention.",
	},
	{
		field: "*.Configs[min.insync.replicas]*", kafka: "DYNAMIC_DEFAULT_BROKER_CONFIG|3|present", we: "DEFAULT_CONFIG|5|absent",
		reason: "Our default is a majority of the topic's replicas, and not a setting of the cluster.",
	},
	{
		step: "values: min.insync.replicas=*", kafka: "0", we: "INVALID_CONFIG",
		reason: "A minimum above the replication factor is a promise that no write could keep.",
	},
	{
		step: "values: cleanup.policy=compact|compacted-settings: another policy *|compacted-settings: only a retention", kafka: "0", we: "INVALID_CONFIG",
		reason: "Compaction is chosen when a topic is created, because its stored data has another form.",
	},
	{
		step: "values: cleanup.policy=|values: max.decompressed.message.bytes=*", kafka: "0", we: "INVALID_CONFIG",
		reason: "We wouldn't enforce these. A retention of -1 and max.message.bytes do the same jobs.",
	},
	{
		step: "create-topics: a null value|create-topics: a similar name", field: "*.ErrorCode", we: "0",
		reason: "These harm nobody here: null means the default, and our metrics tell dots from underscores.",
	},
	{
		step: "create-topics: only a check", field: "*.TopicID", we: "zero",
		reason: "Kafka draws an id that no topic will ever have.",
	},
	{
		step: "create-*: an assignment", we: "INVALID_REPLICA_ASSIGNMENT",
		reason: "The cluster places replicas itself.",
	},
	{
		step: "reassignments: a change", field: "*.ErrorCode|*.ErrorMessage|*.Topics[*]",
		reason: "The cluster places replicas itself. The request is offered only so that Terraform doesn't replace the topic.",
	},
	{
		step: "alter-settings: a broker|describe-settings: the broker 1", field: "*.ErrorCode|*.ReadOnly", we: "INVALID_REQUEST|true",
		reason: "A broker's settings come from its node's configuration.",
	},
	{
		field: "DescribeConfigs.*.Documentation|DescribeConfigs.*.ErrorMessage", kafka: `"*"`, we: `"It *"|text`,
		reason: "Our texts say what a setting does here, and why a topic is unknown.",
	},
	{
		step: "timestamp-settings: CreateTime *|compacted-records: * without a key", field: "*.ErrorRecords[0]", we: "absent",
		reason: "The whole batch fails either way, and our message says why.",
	},
	{
		step: "cluster: *", field: "DescribeLogDirs.Dirs[0].Dir|*.Size|*.Topics[__*]",
		reason: "Each server has its own folder, with its own sorts of files.",
	},
}
