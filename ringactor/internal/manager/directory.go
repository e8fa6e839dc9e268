package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// directory tells the servers of durable kinds where their messages go.
type directory struct {
	state metadata.State
	index uint64                 // the log index of the state
	kinds map[string]keymap.Kind // see durableKinds
}

// durableKinds returns the durable kinds of a state.
func durableKinds(state metadata.State) map[string]keymap.Kind {
	kinds := map[string]keymap.Kind{}
	for k := range state.Kinds() {
		if k.Type == metadata.KindDurable {
			kinds[k.Name] = keymap.NewKind(k.Id, k.Partitions, func(index uint32) uint32 { return state.KindPartition(k.Name, index).GetModulus() })
		}
	}
	return kinds
}

func (d *directory) Kind(name string) keymap.Kind { return d.kinds[name] }

func (d *directory) Partition(kind string, index uint32) keymap.Partition {
	p := d.state.KindPartition(kind, index)
	return keymap.Partition{GroupID: p.GetGroupId(), Filling: p.GetFilling(), Stopped: p.GetStopped()}
}

func (d *directory) Index() uint64 { return d.index }

func (d *directory) Absent(name string, index uint64) bool {
	if k := d.state.Kind(name); k != nil {
		return k.GetType() != metadata.KindDurable && d.index >= index
	}
	for n := range d.state.Nodes() {
		if slices.Contains(n.GetKinds(), name) {
			return false
		}
	}
	return d.index >= index
}
