package metadata

import (
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Machine is the state machine of the metadata group. It is not safe for concurrent use; the states that it returns are.
type Machine struct{ state State }

var (
	_ consensus.Checker  = (*Machine)(nil)
	_ consensus.Digester = (*Machine)(nil)
	_ consensus.Viewer   = (*Machine)(nil)
)

// New returns a machine with an empty state.
func New() consensus.Machine { return &Machine{} }

// State returns the current state.
func (m *Machine) State() State { return m.state }

// View returns the current [State].
func (m *Machine) View() any { return m.state }

// Apply applies a committed command. See [State.Apply].
func (m *Machine) Apply(e consensus.Entry) (proto.Message, error) {
	next, result, err := m.state.Apply(e.Index, e.Command)
	if err != nil {
		return nil, err
	}
	m.state = next
	return result, nil
}

// Check refuses a command that can't be applied. See the function [Check].
func (m *Machine) Check(command proto.Message) error { return Check(command) }

// Digest is that of the state; see State.Digest.
func (m *Machine) Digest() uint64 { return m.state.Digest() }

// Query answers the queries of [State.Query].
func (m *Machine) Query(request proto.Message) (proto.Message, error) { return m.state.Query(request) }

// Snapshot returns the current state, which is immutable.
func (m *Machine) Snapshot() (io.WriterTo, error) { return m.state, nil }

// Restore replaces the state with that of a snapshot. After an error the state is unchanged.
func (m *Machine) Restore(r io.Reader) error {
	state, err := ReadState(r)
	if err != nil {
		return err
	}
	m.state = state
	return nil
}
