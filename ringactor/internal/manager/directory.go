package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// directory tells the servers of durable kinds where their messages go.
type directory struct {
	state metadata.State
	index uint64                  // the log index of the state
	kinds map[string]effects.Kind // see durableKinds
}

// durableKinds returns the durable kinds of a state.
func durableKinds(state metadata.State) map[string]effects.Kind {
	kinds := map[string]effects.Kind{}
	for k := range state.Kinds() {
		if k.Type == metadata.KindDurable {
			kinds[k.Name] = effects.NewKind(k.Id, k.Partitions, func(index uint32) uint32 { return state.KindPartition(k.Name, index).GetModulus() })
		}
	}
	return kinds
}

func (d *directory) Kind(name string) effects.Kind { return d.kinds[name] }

func (d *directory) Partition(kind string, index uint32) effects.Partition {
	p := d.state.KindPartition(kind, index)
	return effects.Partition{GroupID: p.GetGroupId(), Filling: p.GetFilling(), Stopped: p.GetStopped()}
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
