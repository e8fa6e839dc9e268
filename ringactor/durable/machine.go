package durable

import (
	"fmt"
	"io"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// Replica holds the state that this node's replica of a partition has applied. The server of the partition reads it. Safe for concurrent use.
type Replica struct {
	state  atomic.Pointer[State]
	budget atomic.Pointer[consensus.Budget] // nil if the node has none
	level  atomic.Uint32                    // see SetFeatureLevel
	env    atomic.Pointer[actors.Env]       // nil until a server has started
	// appliedAt is a time of Env.Boot that is not before the last entry was applied.
	appliedAt atomic.Int64
	// unsettled is the term in which this node has proposed entries that may still apply, or 0.
	// It is kept here because they outlive a server that restarts.
	unsettled atomic.Uint64
	released  atomic.Bool // see Release
	cluster   atomic.Pointer[effects.Cluster]
}

// levelClock is the feature level of entries with a Clock.
const levelClock = 3

// levelStreams is the feature level at which streams name the keys of the other partition, an answer
// names its call, and a message only goes to the kind with the id that it is bound to.
const levelStreams = 4

// SetFeatureLevel tells the server the feature level that all nodes have. Until it is 3, the server
// proposes only entries that every version applies.
func (r *Replica) SetFeatureLevel(level uint32) { r.level.Store(level) }

// SetCluster tells the server where messages go. The partition manager calls it before the server
// starts.
func (r *Replica) SetCluster(c *effects.Cluster) { r.cluster.Store(c) }

// effects returns those of the state that was applied here.
func (r *Replica) effects() *effects.State {
	if s := r.state.Load(); s != nil {
		return s.effectState()
	}
	return noEffects
}

// base returns the checkpoint that the applied state reads from, nil if it is all in memory.
func (r *Replica) base() *stored.Version {
	if s := r.state.Load(); s != nil {
		return s.base
	}
	return nil
}

// Release tells the server that its parent stops, and must not wait for a handler that blocks.
func (r *Replica) Release() { r.released.Store(true) }

// attach is called by a server that starts.
func (r *Replica) attach(env actors.Env) {
	r.released.Store(false)
	if r.env.Swap(&env) == nil {
		r.appliedAt.Store(int64(env.Boot()))
	}
}

// State returns the state after the last entry that was applied here.
func (r *Replica) State() State {
	if s := r.state.Load(); s != nil {
		return *s
	}
	return State{}
}

// NewMachine returns a state machine for the partition's group, which publishes each state in the replica.
func (r *Replica) NewMachine() consensus.Machine { return &machine{replica: r} }

// machine is the state machine of a partition's group. It never decodes the application's messages.
type machine struct {
	replica *Replica
	state   State
	// givenAway is an estimate for the budget, and no part of the state. See StateBytes.
	givenAway int64
}

var (
	_ consensus.Checker  = (*machine)(nil)
	_ consensus.Digester = (*machine)(nil)
	_ consensus.Sizer    = (*machine)(nil)
	_ consensus.Budgeted = (*machine)(nil)
)

func (m *machine) Apply(e consensus.Entry) (proto.Message, error) {
	entry, isEntry := e.Command.(*Entry)
	hold, isHold := e.Command.(*Hold)
	if !isEntry && !isHold {
		return nil, invalid("%T is not a command of a partition", e.Command)
	}
	if consensus.HasUnknownFields(e.Command) { // replicas of that version apply them
		return nil, fmt.Errorf("%w: an entry has fields of a newer version: upgrade this node", consensus.ErrHalt)
	}
	if isHold {
		next, held := m.state.applyHold(hold)
		m.store(next) // the partition's clock has not moved
		return held, nil
	}
	next, err := m.state.Apply(e.Term, entry)
	if err != nil {
		return nil, err
	}
	m.publish(next)
	return nil, nil
}

func (m *machine) publish(s State) {
	if env := m.replica.env.Load(); env != nil {
		m.replica.appliedAt.Store(int64((*env).Boot()))
	}
	m.store(s)
}

func (m *machine) store(s State) {
	m.givenAway = m.givenAwayIn(&s)
	m.state = s
	m.replica.state.Store(&s)
}

func (m *machine) Check(command proto.Message) error { return Check(command) }

func (m *machine) Digest() uint64 { return m.state.Digest() }

// Query answers GetInfo. A linearizable query also waits until the replica has applied all that is committed.
func (m *machine) Query(request proto.Message) (proto.Message, error) {
	if _, ok := request.(*GetInfo); !ok {
		return nil, invalid("%T is not a query of a partition", request)
	}
	return &Info{
		Last: m.state.last, Keys: uint64(m.state.keys.Len()), Reminders: uint64(m.state.reminders.Len()), Digest: m.state.Digest(),
		Messages: m.state.effectState().HasMessages() || m.state.share != nil,
	}, nil
}

func (m *machine) Snapshot() (io.WriterTo, error) { return m.state, nil }

func (m *machine) Restore(r io.Reader) error {
	s, err := ReadState(r)
	if err != nil {
		return err
	}
	m.publish(s)
	return nil
}
