package client

// Diagnosis says whether a cluster works, and what to do about each problem.
type Diagnosis struct {
	Verdict  Verdict   `json:"verdict"`
	Findings []Finding `json:"findings"` // the most urgent first; empty if the cluster is healthy
}

// Verdict summarises a Diagnosis.
type Verdict string

// The verdicts.
const (
	VerdictHealthy     Verdict = "healthy"
	VerdictDegraded    Verdict = "degraded"    // requests succeed, but an operator has something to do
	VerdictUnavailable Verdict = "unavailable" // requests to the node, or all writes, fail
)

// Finding is one problem, with its cause and its remedy.
type Finding struct {
	Cause    Cause    `json:"cause"`
	Nodes    []uint64 `json:"nodes,omitempty"` // ids of the affected nodes
	Kinds    []string `json:"kinds,omitempty"` // names of the affected kinds
	Message  string   `json:"message"`         // what is wrong, with the values
	NextStep string   `json:"next_step"`       // what the operator can do
}

// Cause identifies a kind of problem. Causes are stable.
type Cause string

// The causes, with the exit code of "rivven-node status" for each.
const (
	CauseLostQuorum         Cause = "lost_quorum"          // 10: a majority of the metadata's voters is down
	CauseReplicaHalted      Cause = "replica_halted"       // 11: a replica of a group has stopped
	CauseNotJoined          Cause = "not_joined"           // 12: the node waits to form or join a cluster
	CauseStopping           Cause = "stopping"             // 13: the node is about to stop
	CauseNoLeader           Cause = "no_leader"            // 14: no leader of the metadata is known
	CauseDiskFull           Cause = "disk_full"            // 15: the disk of a node is full, or nearly so
	CauseDiskSlow           Cause = "disk_slow"            // 16: a write to the disk of a node takes too long
	CausePartitionDown      Cause = "partition_down"       // 17: a partition has no majority, or no electable leader
	CauseNodeDown           Cause = "node_down"            // 18: a node of the cluster doesn't run or can't be reached
	CauseMoveBlocked        Cause = "move_blocked"         // 19: replicas should move, but no node can take them
	CauseCertificateExpires Cause = "certificate_expires"  // 20: the certificate of the node expires soon, or has expired
	CauseClockSkew          Cause = "clock_skew"           // 21: the clocks of nodes differ
	CauseVersionSkew        Cause = "version_skew"         // 22: nodes run different versions
	CauseUnderReplicated    Cause = "under_replicated"     // 23: a group works with fewer voters than it should have
	CauseUnknown            Cause = "unknown"              // 24: the state of a group could not be observed
	CauseMoveStuck          Cause = "move_stuck"           // 25: a move of replicas makes no progress
	CauseSnapshotFailing    Cause = "snapshot_failing"     // 26: a replica can't take snapshots
	CauseReplicaProblem     Cause = "replica_problem"      // 27: a replica runs, but reports a problem
	CauseKindUnserved       Cause = "kind_unserved"        // 28: no leader handles the requests of a kind
	CauseStateBudget        Cause = "state_budget"         // 29: the state on a node is near its budget, or at it
	CauseLogBudget          Cause = "log_budget"           // 30: the logs of a node stay above their budget
	CauseHandlerBlocked     Cause = "handler_blocked"      // 31: the handler of a durable kind doesn't return
	CauseRemindersFailing   Cause = "reminders_failing"    // 32: the handler of a durable kind fails on reminders
	CauseMessagesFailing    Cause = "messages_failing"     // 33: the handler of a durable kind keeps failing on messages
	CauseOutboxStuck        Cause = "outbox_stuck"         // 34: messages of a durable kind are not confirmed
	CauseActivitiesFailing  Cause = "activities_failing"   // 35: activities of a durable kind keep failing
	CauseDeadLetters        Cause = "dead_letters"         // 36: a durable kind has dead letters
	CauseSplitStuck         Cause = "split_stuck"          // 37: a split has no room, or makes no progress
	CauseActivitiesWaiting  Cause = "activities_waiting"   // 38: activities have waited for long because of their limit
	CauseQueuesFull         Cause = "queues_full"          // 39: messages and activities take much of a node's budget
	CauseActorsFailing      Cause = "actors_failing"       // 40: a singleton keeps failing on a node, or ordinary actors can't start there
	CauseAppCrashes         Cause = "app_crashes"          // 41: work is suspected of ending its process, or was set aside for that
	CauseAppPaused          Cause = "app_paused"           // 42: a node was started with the app's code paused
	CauseIndexFailing       Cause = "index_failing"        // 43: the function of an index fails on stored states
	CauseTransactionInDoubt Cause = "transaction_in_doubt" // 44: keys stay locked until an operator decides their transaction
	CauseKeysLocked         Cause = "keys_locked"          // 45: a transaction has kept a key locked for over a minute
	CauseUniqueDuplicates   Cause = "unique_duplicates"    // 46: keys have the same value in a unique index
	CauseUniqueMissing      Cause = "unique_missing"       // 47: the program of a leader lacks a unique index of its kind
	CauseBackupFailing      Cause = "backup_failing"       // 48: backups on a schedule fail, or their next point is overdue
	CauseProgramsConflict   Cause = "programs_conflict"    // 49: the program of some nodes can't read what that of others stores
)

const firstCauseExitCode = 10

// Causes lists all causes in the order of their exit codes. New ones are appended.
var Causes = []Cause{
	CauseLostQuorum, CauseReplicaHalted, CauseNotJoined, CauseStopping, CauseNoLeader, CauseDiskFull, CauseDiskSlow, CausePartitionDown, CauseNodeDown,
	CauseMoveBlocked, CauseCertificateExpires, CauseClockSkew, CauseVersionSkew,
	CauseUnderReplicated, CauseUnknown, CauseMoveStuck, CauseSnapshotFailing, CauseReplicaProblem, CauseKindUnserved,
	CauseStateBudget, CauseLogBudget,
	CauseHandlerBlocked, CauseRemindersFailing,
	CauseMessagesFailing, CauseOutboxStuck, CauseActivitiesFailing, CauseDeadLetters,
	CauseSplitStuck, CauseActivitiesWaiting, CauseQueuesFull,
	CauseActorsFailing,
	CauseAppCrashes, CauseAppPaused,
	CauseIndexFailing,
	CauseTransactionInDoubt, CauseKeysLocked, CauseUniqueDuplicates, CauseUniqueMissing,
	CauseBackupFailing,
	CauseProgramsConflict,
}

// ExitCode returns the exit code with which "rivven-node status" ends if this is the most urgent cause.
func (c Cause) ExitCode() int {
	for i, known := range Causes {
		if c == known {
			return firstCauseExitCode + i
		}
	}
	return 1
}
