package replica

import (
	"cmp"
	"io"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Replica connects the state machine of a partition's Raft group with the partition's server on the same node. The
// machine publishes each state here, and the server reads it. A published state is committed, and never changes. Safe
// for concurrent use.
type Replica struct {
	// Level is the feature level that all nodes have.
	Level atomic.Uint32
	// Unsettled is the term in which this node has proposed entries that may still apply, or 0. It is kept here because
	// those entries outlive a server that restarts.
	Unsettled atomic.Uint64
	// Released tells the server that its parent actor is stopping, so the server must not wait for a handler that blocks.
	Released atomic.Bool

	state     atomic.Pointer[State]
	budget    atomic.Pointer[consensus.Budget] // nil if the node has none
	env       atomic.Pointer[actors.Env]       // nil until a server has started
	appliedAt atomic.Int64
	givenAway atomic.Int64
	footings  atomic.Uint64
	offers    offers
}

var empty = &State{}

// State returns the state after the last entry that was applied here. It must not be changed.
func (r *Replica) State() *State { return cmp.Or(r.state.Load(), empty) }

// Budget returns the node's limits for stored state, or nil if it has none.
func (r *Replica) Budget() consensus.Budget {
	if b := r.budget.Load(); b != nil {
		return *b
	}
	return nil
}

// HasRoomToSpare reports whether the node's states take so little of its budget and disk that deletes can be postponed.
func (r *Replica) HasRoomToSpare() bool {
	b, ok := r.Budget().(interface{ HasRoomToSpare() bool })
	return ok && b.HasRoomToSpare()
}

// AppliedAt returns when the last entry was applied, as a reading of the clock Env.Boot. The result may be too late,
// but never too early.
func (r *Replica) AppliedAt() time.Duration { return time.Duration(r.appliedAt.Load()) }

// GivenAway estimates the bytes of the state that a split has moved to another partition. The items among them are
// removed only after the split has ended, and must not cause another split meanwhile.
func (r *Replica) GivenAway() int64 { return r.givenAway.Load() }

// Attach gives the replica its clock, and clears Released. A server calls it when it starts.
func (r *Replica) Attach(env actors.Env) {
	r.Released.Store(false)
	if r.env.Swap(&env) == nil {
		r.appliedAt.Store(int64(env.Boot()))
	}
}

// NewMachine returns a state machine for the partition's group. Its Snapshot method returns the current State, wrapped
// by public unless that is nil.
func (r *Replica) NewMachine(public func(State) io.WriterTo) consensus.Machine {
	return &machine{replica: r, public: public}
}
