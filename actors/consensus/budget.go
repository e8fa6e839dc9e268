package consensus

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/sameerror"
)

// ErrOverBudget means that a command would grow the state while a node with a replica is at its
// budget. It is a case of [ErrBusy]: this attempt had no effect, and an earlier one with the same
// [ProposalID] may have had one.
var ErrOverBudget = sameerror.New(sameerror.OverBudget, "a node is at its budget, it had no effect")

// ReasonOverBudget is the reason of a failure with [CodeBusy] that matches [ErrOverBudget].
const ReasonOverBudget = "over_budget"

// Sizer is a Machine that knows how much memory its state takes. Any other machine counts in the
// node's budget with twice the size of its last snapshot.
type Sizer interface {
	Machine
	// StateBytes is called after each batch of commands, so it must be fast.
	StateBytes() uint64
}

// Grower tells the commands that are refused at a node's budget from those that still work, such
// as deletes. A Machine may implement it; the leader then asks one that has applied nothing. If
// the answer depends on the state, the view of a [Viewer] implements it instead.
//
// Without a Grower, commands of up to 256 bytes work until the budget is exceeded by an eighth.
type Grower interface {
	// Grows reports whether a command may make the state larger. It must not change the command.
	Grows(command proto.Message) bool
}

// Budget says whether the state of a group may grow. It is safe for concurrent use. Its answers
// differ between nodes, so Apply must never depend on them.
type Budget interface {
	// Admit returns nil if all nodes with a replica have room, and otherwise an *[Error] that matches
	// [ErrOverBudget]. pending is the growth in bytes that was admitted and is not applied yet.
	Admit(pending uint64) error
}

// Budgeted is a Machine whose proposer asks the budget itself, because it combines the requests of
// many callers in one command. The group refuses none of its commands at the budget.
type Budgeted interface {
	Machine
	// UseBudget is called at each start of the group, on a machine that has applied nothing.
	UseBudget(Budget)
}
