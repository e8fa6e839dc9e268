// Package views builds what operators and scans see of one durable partition: pages of keys, states, items, pending
// work and exports. Nothing here changes a state.
//
// The leader converts to and from JSON, because only its program is sure to have the app's types.
package views

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// MaxPageKeys is the most entries of a page.
	MaxPageKeys = 1024
	// shownPageBytes is the size after which a page for operators gets no further entry. Converting it
	// takes about a time slice of the leader.
	shownPageBytes = 128 << 10
)

// Partition answers read-only requests about one state of a partition. It bundles that state with the kind's settings
// and the present time.
type Partition struct {
	State     *replica.State
	Settings  *settings.Settings
	Directory keymap.Directory
	Low       *lowered.Limits
	// TimeMs is the present Unix time, and ElapsedMs the same moment on the partition's own clock.
	TimeMs, ElapsedMs int64
	// ClockMs is the present time on the clock by which relative reminders fire and keys expire.
	ClockMs int64
	Leader  Leader
}

// Leader provides what only the partition's leader knows, because it isn't in the replicated state.
type Leader interface {
	// DescribeLoad adds the leader's recent throughput, latencies and hot keys to stats.
	DescribeLoad(stats *protocol.Stats)
	// ErrorOf returns why the handler has last failed on a reminder, "" if that is unknown.
	ErrorOf(r *reminders.Reminder) string
	// RunsOn reports whether an activity has an attempt, and on which node. That is 0 if it is unknown.
	RunsOn(activity uint64) (node uint64, running bool)
	// ClaimsExamined returns how many existing keys were examined so far to build the unique indexes.
	ClaimsExamined() uint64
}

func (v *Partition) tx() *store.Tx { return v.State.Tx() }

// Answer answers a request that changes nothing. Both results are nil for any other request.
func (v *Partition) Answer(request proto.Message) (proto.Message, *partition.Failed) {
	switch m := request.(type) {
	case *protocol.ReadKeys:
		return v.readKeys(m), nil
	case *protocol.QueryIndex:
		return v.queryIndex(m)
	case *protocol.ListIndexes:
		return v.listIndexes(m), nil
	case *protocol.ListKeys:
		return v.listKeys(m), nil
	case *protocol.ShowState:
		if state := keystates.Get(v.tx(), m.GetKey()); len(state) > 0 {
			return v.showState(state), nil
		}
		return &protocol.Payload{}, nil
	case *protocol.ShowCollections:
		return v.showCollections(m.GetKey()), nil
	case *protocol.ReadCollection:
		return v.readCollection(m)
	case *protocol.ListPending:
		return v.listPlace(m), nil
	case *protocol.ListPauses:
		return v.listPauses(m), nil
	case *protocol.AwaitOutbox:
		return v.awaitOutbox(m), nil
	case *protocol.ReadHistory:
		return v.readHistory(m), nil
	case *protocol.ListLocks:
		return v.listLocks(m), nil
	case *protocol.ListUniques:
		return v.listUniques(), nil
	case *protocol.ListConflicts:
		return v.listConflicts(m), nil
	case *protocol.ExportKeys:
		return v.exportKeys(m), nil
	case *protocol.GetStats:
		return v.stats(), nil
	}
	return nil, nil
}

func pageLimit(asked uint32) int { return int(min(max(asked, 1), MaxPageKeys)) }

func (v *Partition) stats() *protocol.Stats {
	tx := v.tx()
	stats := &protocol.Stats{Keys: uint64(keystates.Table.Len(tx)), Bytes: uint64(tx.Bytes()), StoredItems: uint64(items.Table.Len(tx))}
	for _, place := range messages.Places {
		stats.Pending = append(stats.Pending, uint64(messages.UsageOf(tx, place).Count))
	}
	stats.Pending = append(stats.Pending, uint64(reminders.Table.Len(tx)))
	v.countPauses(stats)
	v.Leader.DescribeLoad(stats)
	return stats
}
