// Package metadata is not for apps; it is the replicated state machine of the group
// [github.com/hupe1980/rivven-cluster/actors.GroupMeta]: the nodes of the cluster, its topics and kinds with their
// partitions, configuration keys, leases and locks.
//
// [New] returns the [Machine] that the group replicates. Its commands and queries are protobuf messages of this package:
//
//	RegisterNode, UpdateNode, DeregisterNode                            nodes
//	CreateTopic, DeleteTopic, UpdateTopicConfig, AddPartitions          topics
//	UpdatePartitionLeader, UpdatePartitionISR, ReassignPartition        partitions
//	ReportReplicas, SteerPartitions, RecoverTopics                      partitions of tracked topics
//	MovePartition, CancelMove, ElectLeader, TrackTopic                  what operators do to partitions
//	CreateKind, DeleteKind, MoveKindPartition, SettleKindPartition      kinds, whose partitions are Raft groups of their own
//	AcceptTypes                                                         which types of the app may write a kind's data
//	SetConfig, Txn                                                      configuration keys
//	BeginEpoch, RaiseTokens, IssueToken                                 the counter of tokens
//	RecordOwner                                                         who runs the actor of a partition
//	ResizeKind                                                          how many partitions a kind of ordinary actors has
//	UseTransactions                                                     the ledger of the transactions of logs
//	GrantLease, RevokeLease, StartKeeper, KeepLeases                    leases
//	AcquireLock, ReleaseLock                                            locks, semaphores and elections
//	Batch (all or nothing), Noop
//
// A [State] is an immutable value. [State.Apply] returns a new one, which shares most of its memory with the old one. So a snapshot takes no time, and others can apply the
// same commands to a copy of their own.
//
// Guarantees:
//   - After every command, a partition's leader is in its in-sync set (ISR), the ISR is a subset of its replicas, and the replicas are distinct registered nodes.
//   - Leader epochs and partition epochs only rise. A change of a partition is a compare-and-set on both, and on the generation of each node that becomes its leader or enters
//     its ISR.
//   - An election chooses a leader from the ISR, and no change makes the ISR smaller than the topic's min ISR. The exception is an unclean election, if both the topic
//     and the command allow it.
//   - In a tracked topic only the leader's report adds to the ISR of a partition that is in use, and only lost data takes the ISR below the minimum. Such a
//     partition has no leader while no member of its ISR can serve.
//   - The first replicas of a kind's partition create its group. They can be replaced only once the group exists, so that it is created once.
//   - The holders of a lock are the first claims of its queue, and each grant has a higher token than all before. No key or claim outlives its lease.
//   - A refused command changes nothing. The error is a *consensus.Refusal with one of the Reason constants.
//   - Every name, value, list and table has a limit, see the Max constants.
//   - Equal states have equal snapshots. Reading a snapshot checks its format, checksum, order, counts and digest, and the rules for each record.
//   - A command of a newer version halts the replica (consensus.ErrHalt), because skipping it would make the replica diverge. CommandLevel and State.MinFeatureLevel keep such
//     commands out of the log until every node can apply them.
package metadata
