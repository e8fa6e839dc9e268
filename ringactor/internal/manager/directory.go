package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// directory tells the servers of durable kinds where their messages go.
type directory struct {
	state metadata.State
	index uint64 // the log index of the state
}

func (d *directory) Kind(name string) effects.Kind {
	if k := d.state.Kind(name); k.GetType() == metadata.KindDurable {
		return effects.Kind{ID: k.GetId(), Partitions: k.GetPartitions()}
	}
	return effects.Kind{}
}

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
