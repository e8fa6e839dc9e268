package recovery

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// continueAfter keeps the generation of the new directory above one that the node has had, whose
// clock may have been ahead. The recovered groups remember that one, and would ignore a lower one.
func (st *staging) continueAfter(generation uint64) error {
	store, can := st.store.(interface{ RaiseGeneration(uint64) error })
	if !can || generation < st.store.Identity().Generation {
		return nil
	}
	return store.RaiseGeneration(generation + 1)
}

// registeredGeneration returns the generation of this node in the staged snapshot of the metadata.
// It returns 0 if that can't be read, which is reported among the gaps.
func (st *staging) registeredGeneration() uint64 {
	for _, g := range st.groups {
		if g.Group != actors.GroupMeta || g.Snapshot.Size == 0 {
			continue
		}
		data, err := st.files.Open(*g.Snapshot)
		if err != nil {
			return 0
		}
		machine := &metadata.Machine{}
		err = applier.Replay(machine, g.Snapshot, data, nil)
		if _ = data.Close(); err == nil { // it was only read
			return machine.State().Node(st.target.NodeID).GetGeneration()
		}
	}
	return 0
}
