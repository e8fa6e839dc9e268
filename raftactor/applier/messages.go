package applier

import (
	"io"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// What the group sends. Instance is the group's; the answers carry it back.
type (
	// Begin makes a new state machine and restores it from a snapshot. The answer is Begun, Unreadable or Stopped.
	Begin struct {
		Instance uint64
		Ref      *logstore.SnapshotRef
		// Checkpoints is nil unless the state may be kept on disk.
		Checkpoints *checkpoint.Handle
	}
	// Batch applies committed entries in order. The answer is one or more Applied, followed by Stopped if an entry can't be applied.
	// The applier changes the message, but not the entries.
	Batch struct {
		Instance  uint64
		Entries   []*raftpb.Entry
		Decoded   []Decoded         // the commands of some of these entries, in order
		Responses []*raftpb.Message // returned with the last results
	}
	// Decoded is the command of a proposal of this instance.
	Decoded struct {
		Number  uint64
		Command proto.Message
	}
	// AnswerQueries answers queries. The clients get the answers directly, and the group a QueriesAnswered.
	AnswerQueries struct{ Queries []Query }
	// Query is a query and the actor that gets the answer.
	Query struct {
		Query *consensus.Query
		From  *actor.PID
	}
	// Capture takes a snapshot of the state. The answer is Captured.
	Capture struct{ Instance uint64 }
	// Settle frees the changes of the last Capture if its checkpoint was written, and sees whether
	// the store has found damage. The answer is Settled or Stopped.
	Settle struct {
		Instance uint64
		// Running says that the checkpoint may still be written, and is to be left alone.
		Running bool
	}
	// Verify checks that the file of a snapshot is complete. The answer is Verified.
	Verify struct {
		Instance uint64
		Ref      *logstore.SnapshotRef
	}
	// Restore replaces the state by that of a snapshot. The answer is Restored or Stopped.
	Restore struct {
		Instance uint64
		Ref      *logstore.SnapshotRef
	}
)

// Answer is an answer to an instance of the group.
type Answer interface{ ToInstance() uint64 }

type instance uint64

// ToInstance returns the instance of the group that asked.
func (i instance) ToInstance() uint64 { return uint64(i) }

// What the group gets.
type (
	// Applied has the next results of a batch.
	Applied struct {
		instance
		Results   []Result
		Usage     Usage
		Responses []*raftpb.Message
	}
	// Captured is the state at an index. It can be written while later entries are applied.
	Captured struct {
		instance
		Index, Term uint64
		Data        io.WriterTo
		Checkpoint  *checkpoint.Commit // in place of Data
		Err         error
	}
	// Verified is the result of Verify.
	Verified struct {
		instance
		Ref *logstore.SnapshotRef
		Err error
	}
	// Begun says that entries can be applied.
	Begun struct {
		instance
		Ref   *logstore.SnapshotRef
		Usage Usage
		// Checkpoint is set if one was made of the snapshot.
		Checkpoint *logstore.SnapshotRef
	}
	// Restored says that the state is that of the snapshot.
	Restored struct {
		instance
		Ref   *logstore.SnapshotRef
		Usage Usage
		// Checkpoint is set if one was made of the snapshot.
		Checkpoint *logstore.SnapshotRef
	}
	// Settled answers Settle.
	Settled struct {
		instance
		Usage Usage
	}
	// Unreadable says that the snapshot to begin with can't be read. Earlier and the entries after it lead to the same state.
	Unreadable struct {
		instance
		Ref     *logstore.SnapshotRef
		Earlier *logstore.SnapshotRef
		Err     error
	}
	// Stopped says that no further entry can be applied, now and after a restart.
	Stopped struct {
		instance
		Reason string
		Err    error // the reason as an error
	}
	// QueriesAnswered says that the next queries are answered, in the order in which they were sent.
	QueriesAnswered struct{ Count int }
)

var appliedPool = sync.Pool{New: func() any { return new(Applied) }}

// newApplied returns an answer with so many empty results.
func newApplied(to uint64, results int) *Applied {
	a := appliedPool.Get().(*Applied)
	a.instance, a.Results = instance(to), slices.Grow(a.Results, results)[:results]
	return a
}

// Release lets a later batch use the memory of the results. The message must not be used afterwards.
func (a *Applied) Release() {
	clear(a.Results)
	*a = Applied{Results: a.Results[:0]}
	appliedPool.Put(a)
}

// Result is the result of one entry.
type Result struct {
	Entry          *raftpb.Entry
	Origin, Number uint64            // the proposer's instance, and the number of the proposal there
	Reply          proto.Message     // to the proposer
	Applied        bool              // by the state machine: Event is valid
	Event          consensus.Applied // for subscribers
	Digest         uint64            // of the state after the entry, 0 if unknown
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Batch) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Applied) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*AnswerQueries) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Captured) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a group that has just stopped.
func (*Settle) IgnoreDeadLetterLogging() {}
