package consensus

import (
	"errors"
	"io"

	"google.golang.org/protobuf/proto"
)

// Entry is one committed command.
type Entry struct {
	Group string
	Index uint64
	Term  uint64
	ID    *ProposalID // nil for a proposal without a client session
	// Command is shared between replicas and subscribers. A machine may keep it, but must not change it.
	Command proto.Message
}

// Machine is the replicated state machine of a group. One actor calls its methods, one at a time and in the order of the log. Each start of the group creates a new machine.
// A replica halts at a command with a field that its program neither knows nor has reserved, and at a snapshot from after it.
// A machine that also implements [Checker] can keep commands out of the log.
type Machine interface {
	// Apply applies a command to the state and returns its result, which may be nil. It must be deterministic: the same state and entry give the same result on
	// every replica. An error, best a *[Refusal], goes to the proposer and must leave the state unchanged. An error that wraps [ErrHalt] stops the replica.
	Apply(Entry) (proto.Message, error)
	// Query answers a read from the current state. It must not change the state.
	Query(proto.Message) (proto.Message, error)
	// Snapshot returns a copy of the current state. It should be fast, because it delays the group. The copy is written on another goroutine while Apply is called again, so
	// it must not contain later changes.
	Snapshot() (io.WriterTo, error)
	// Restore replaces the state with that of a snapshot.
	Restore(io.Reader) error
}

// Checker is a Machine that refuses commands before they enter the log. Without it, the leader refuses only commands that it can't decode, or that have fields which this
// version doesn't know.
type Checker interface {
	Machine
	// Check returns an error for a command that can't be applied to any state. The proposer receives it like an error of Apply. The leader calls Check on a machine
	// that has applied nothing. Check must not change the command, because the leader applies the same value.
	Check(command proto.Message) error
}

// Digester is a Machine whose state can be compared between replicas. Without it, replicas only compare the commands that they have applied, and which of them were refused.
type Digester interface {
	Machine
	// Digest returns a hash of the state. It is called after every command, so it must be fast.
	Digest() uint64
}

// Viewer is a Machine with an immutable state: each command makes a new one. Subscribers on the same node get it with [Applied], so that they need no copy of their own.
type Viewer interface {
	Machine
	// View returns the current state. It is called after every command, so it must be fast.
	View() any
}

// ErrHalt marks an error of Apply after which a replica can't continue. The replica stops and reports the error in its [Status]; the node's other groups continue.
var ErrHalt = errors.New("replica halted")

// Refusal is an error of Apply or Query with a reason that programs can compare.
type Refusal struct {
	Reason  string // a stable code of the machine, such as "not_found"
	Message string
}

func (r *Refusal) Error() string { return r.Message }

// HasReason reports whether reason is the refusal's, and is not empty. The errors of requests ask that of
// the target of errors.Is, so a Refusal works as a sentinel on other nodes, too.
func (r *Refusal) HasReason(reason string) bool {
	return r != nil && reason != "" && r.Reason == reason
}

// Applied is the event of one applied entry. Subscribers ([Subscribe]) receive it for each entry in order. Local message.
type Applied struct {
	Entry  Entry
	Result proto.Message
	Err    error // the machine's refusal; the state did not change
	State  any   // after the command, if the machine is a [Viewer]
}

// Restored is the event that a snapshot replaced the state. A subscriber has to read the state again. Local message.
type Restored struct {
	Group string
	Index uint64
}
