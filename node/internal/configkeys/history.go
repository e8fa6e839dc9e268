// Package configkeys is how a node serves configuration keys, to the admin API and to its app alike. A
// [Reader] gets and lists them. [Record] fills the one history of their changes, which all watches read.
//
// A node may run the recorder of events, the coordinator, or both. Each of them records the commands
// that it is told of. Both get them in the order of the log, and the history ignores a revision that
// it already has. So it doesn't matter which comes first, and neither has to wait for the other.
package configkeys

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// MaxBytes limits the [Size] of all changes in a history.
	MaxBytes = 16 << 20
	// overhead is what a change counts besides its key and value.
	overhead = 128
)

// Log is the writing side of a history. Its positions are revisions.
type Log interface {
	Append(revision uint64, changes []client.ConfigEvent, size int)
	Skip(revision uint64)
}

// Size returns the bytes that a change counts.
func Size(c client.ConfigEvent) int { return overhead + len(c.Key) + len(c.Value) }

// Record adds the changes of an applied command to a history, and returns them.
func Record(log Log, m *consensus.Applied) (changes []client.ConfigEvent) {
	state, ok := m.State.(metadata.State)
	if !ok || m.Err != nil {
		log.Skip(m.Entry.Index)
		return nil
	}
	size := 0
	for _, c := range state.Changes().Keys {
		if isHidden(c.Entry.GetKey()) {
			continue
		}
		change := client.ConfigEvent{Type: client.ConfigPut, Key: c.Entry.GetKey(), Value: c.Entry.GetValue(), Revision: c.Entry.GetRevision(), Lease: c.Entry.GetLease()}
		if c.Deleted {
			change.Type = client.ConfigDelete
		}
		changes, size = append(changes, change), size+Size(change)
	}
	if len(changes) == 0 {
		log.Skip(m.Entry.Index)
		return nil
	}
	log.Append(m.Entry.Index, changes, size)
	return changes
}
