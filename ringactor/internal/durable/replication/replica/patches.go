package replica

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// patchedBytesPerChange is how many bytes of patched states count as one change towards the next checkpoint. A patch
// takes little room in the log, so the log's size alone wouldn't bound the work that a restart has to repeat.
const patchedBytesPerChange = 32 << 10

// ExpandedBytes returns the size of the states that a command's patches produce. It decodes nothing else, and leaves
// errors to Apply.
func (*machine) ExpandedBytes(command []byte) (size int64) {
	const patchesField = 25 // of an entry; no other command has it
	skip := func([]byte) error { return nil }
	_ = protocol.SplitFields(command, patchesField, skip, func(encoded []byte) error {
		var p keystates.Patch
		err := p.UnmarshalVT(encoded)
		size += p.StateBytes()
		return err
	})
	return size
}

// patched returns the states that the patches of an entry produce.
func (s *State) patched(e *entry.Entry) ([]*keystates.Key, error) {
	keys := make([]*keystates.Key, len(e.GetPatches()))
	for i, p := range e.GetPatches() {
		state, err := p.Apply(keystates.Get(&s.tables, p.GetKey()))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", consensus.ErrHalt, err)
		}
		keys[i] = &keystates.Key{Key: p.GetKey(), State: state}
	}
	return keys, nil
}

// expand replaces the patches of the entry that was just applied with their results. The group's subscribers receive
// this entry next, and expect every changed state in its keys.
func (m *machine) expand(e *entry.Entry) {
	if len(e.GetPatches()) == 0 {
		return
	}
	for _, p := range e.GetPatches() {
		state := keystates.Get(m.state.Tx(), p.GetKey())
		e.Keys = append(e.Keys, &keystates.Key{Key: p.GetKey(), State: state})
		m.patchedBytes += int64(len(state))
	}
	e.Patches = nil
}
