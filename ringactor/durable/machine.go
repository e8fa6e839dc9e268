package durable

import (
	"fmt"
	"io"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Replica holds the state that this node's replica of a partition has applied. The server of the partition reads it. Safe for concurrent use.
type Replica struct {
	state  atomic.Pointer[State]
	budget atomic.Pointer[consensus.Budget] // nil if the node has none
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
}

var (
	_ consensus.Checker  = (*machine)(nil)
	_ consensus.Digester = (*machine)(nil)
	_ consensus.Sizer    = (*machine)(nil)
	_ consensus.Budgeted = (*machine)(nil)
)

func (m *machine) Apply(e consensus.Entry) (proto.Message, error) {
	entry, ok := e.Command.(*Entry)
	if !ok {
		return nil, invalid("%T is not a command of a partition", e.Command)
	}
	if consensus.HasUnknownFields(entry) { // replicas of that version apply them
		return nil, fmt.Errorf("%w: an entry has fields of a newer version: upgrade this node", consensus.ErrHalt)
	}
	next, err := m.state.Apply(e.Term, entry)
	if err != nil {
		return nil, err
	}
	m.publish(next)
	return nil, nil
}

func (m *machine) publish(s State) {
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
	return &Info{Last: m.state.last, Keys: uint64(m.state.keys.Len()), Reminders: uint64(m.state.reminders.Len()), Digest: m.state.Digest()}, nil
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
