package manager

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// directory implements keymap.Directory over one state of the metadata. It tells the servers of durable kinds where
// their messages go, and never changes once it is published.
type directory struct {
	state metadata.State
	index uint64                 // the log index of the state
	kinds map[string]keymap.Kind // see durableKinds

	// expected contains the names of the durable kinds, and of the kinds that are about to be created.
	expected map[string]bool
	// vanished records when each kind was removed from expected. Any other missing kind has been absent at least since
	// began, the time of the first directory.
	vanished  map[string]time.Duration
	began     time.Duration
	deletions uint64
	regrouped uint64 // the highest id of a group so far
}

// vanishedMemory is for how long a directory remembers when a kind vanished. It is longer than messages
// wait for a missing kind.
const vanishedMemory = time.Minute

// next returns the directory for a newer state of the metadata. d is nil in the first call.
func (d *directory) next(state metadata.State, index uint64, kindsChanged bool, now time.Duration) *directory {
	if d == nil {
		d = &directory{began: now}
	}
	next := *d
	next.state, next.index = state, index
	if !kindsChanged {
		return &next
	}
	next.kinds, next.expected, next.vanished = durableKinds(state), expectedKinds(state), map[string]time.Duration{}
	for p := range state.KindPartitions() {
		next.regrouped = max(next.regrouped, p.GetGroupId())
	}
	maps.Copy(next.vanished, d.vanished)
	maps.DeleteFunc(next.vanished, func(_ string, at time.Duration) bool { return now-at > vanishedMemory })
	for _, name := range slices.Sorted(maps.Keys(d.expected)) {
		if !next.expected[name] {
			next.vanished[name] = now
		}
		if id := d.kinds[name].ID; id != 0 && id != next.kinds[name].ID {
			next.deletions++
		}
	}
	return &next
}

// expectedKinds returns the durable kinds that exist or are about to be created. It leaves out kinds that only stopped
// nodes list, because the controller won't create them.
func expectedKinds(state metadata.State) map[string]bool {
	expected := map[string]bool{}
	for n := range state.Nodes() {
		if n.GetState() == metadata.NodeAlive {
			for _, name := range n.GetKinds() {
				expected[name] = true
			}
		}
	}
	for k := range state.Kinds() {
		if k.Type == metadata.KindDurable {
			expected[k.Name] = true
		} else {
			delete(expected, k.Name)
		}
	}
	return expected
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
	return !d.expected[name] && d.index >= index
}

func (d *directory) AbsentSince(name string) time.Duration { return max(d.vanished[name], d.began) }

func (d *directory) Deletions() uint64 { return d.deletions }

func (d *directory) Regrouped() uint64 { return d.regrouped }

func (d *directory) Config(key string) (value []byte, revision uint64) {
	entry := d.state.Config(key)
	return entry.GetValue(), entry.GetRevision()
}

// wipeRevision changes whenever the node's wiper has to look at the metadata. d may be nil.
func (d *directory) wipeRevision() uint64 {
	if d == nil {
		return 0
	}
	return d.state.Config(wiping.Key).GetRevision()
}
