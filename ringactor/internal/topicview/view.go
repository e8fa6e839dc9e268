// Package topicview shares what a node's partition manager knows of the topics and of the cluster's time. The clients
// and the replicas of logs read it without a message, and keep no copy that could become stale.
package topicview

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Table is the node's copy of the metadata. It is immutable.
type Table struct {
	State metadata.State
	// Index is a log index up to which State contains all commands.
	Index uint64
	// Node is this node's id, and Cluster the id that the topics of this cluster carry.
	Node    uint64
	Cluster string
	// Level is the feature level that all nodes have, or 0 while none is known.
	Level uint32
}

// View belongs to one actor system. Only the manager changes it, and any goroutine may read it.
type View struct {
	// misread has the kinds whose accepted types conflict with those of this node's program.
	misread atomic.Pointer[[]string]

	table atomic.Pointer[Table]
	time  atomic.Pointer[Time]

	mu sync.Mutex
	// newer contains the topics for which the table is known to lag. changes counts the calls of Changed.
	newer   map[string]news
	changes uint64
}

// news takes the place of a topic in the table, until the table has reached a log index.
type news struct {
	index  uint64
	change uint64              // the value of View.changes after this node has last changed the topic
	topic  *metadata.TopicView // nil unless it has been read since
}

// NotLoaded ends the message with which a manager refuses requests until it has its first table.
const NotLoaded = "has not loaded the metadata yet: try again"

const unknownIndex = math.MaxUint64

// Refresh asks the manager to read a topic from the metadata's majority. The answer, if the sender wants one, is a [*Refreshed].
type Refresh struct{ Topic string }

// Refreshed says that [View.Partition] returns nothing older than the [Refresh], unless Err is set.
type Refreshed struct {
	// Err matches an error of package partition.
	Err error
}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node starts or stops.
func (*Refresh) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Refreshed) IgnoreDeadLetterLogging() {}

var viewSlot = extension.NewSlot()

// Of returns the view of an actor system.
func Of(system *actor.ActorSystem) *View {
	return extension.Get(system, viewSlot, func() *View {
		v := &View{newer: map[string]news{}}
		v.table.Store(&Table{})
		v.time.Store(&Time{})
		return v
	})
}

// Table returns the node's copy of the metadata, which is empty while the node doesn't run.
func (v *View) Table() *Table { return v.table.Load() }

// Partition returns the newest records that the node has. Either is nil if only a [Refresh] can tell whether it exists.
func (v *View) Partition(topic string, number uint32) (*metadata.Topic, *metadata.Partition) {
	v.mu.Lock()
	n, lags := v.newer[topic]
	v.mu.Unlock()
	if !lags {
		table := v.Table()
		return table.State.Topic(topic), table.State.Partition(topic, number)
	}
	if all := n.topic.GetPartitions(); uint64(number) < uint64(len(all)) {
		return n.topic.Topic, all[number]
	}
	return n.topic.GetTopic(), nil
}

// Lags reports whether the table is known to miss a change of a topic.
func (v *View) Lags(topic string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.newer[topic]
	isReplaced := n.topic != nil && !bytes.Equal(n.topic.Topic.GetId(), v.Table().State.Topic(topic).GetId())
	return n.change != 0 || isReplaced
}

// Publish replaces the table.
func (v *View) Publish(t *Table) {
	v.table.Store(t)
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.newer, func(_ string, n news) bool { return n.index <= t.Index })
}

// SetMisread replaces the kinds whose states this node's program would misread.
func (v *View) SetMisread(kinds []string) { v.misread.Store(&kinds) }

// Misreads reports whether a kind is among those.
func (v *View) Misreads(kind string) bool {
	kinds := v.misread.Load()
	return kinds != nil && slices.Contains(*kinds, kind)
}

// Changed hides a topic that this node has created or deleted, until a later read has shown how far the table must get.
func (v *View) Changed(topic string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.changes++
	v.newer[topic] = news{index: unknownIndex, change: v.changes}
}

// BeginRead is called before a linearizable read. The result takes the read's log index, and the topic if it exists.
func (v *View) BeginRead(topic string) func(index uint64, found *metadata.TopicView) {
	began := v.changes
	return func(index uint64, found *metadata.TopicView) {
		v.mu.Lock()
		defer v.mu.Unlock()
		switch n := v.newer[topic]; {
		case n.change > began, n.index != unknownIndex && (index < n.index || index == n.index && found == nil):
		case index <= v.Table().Index:
			delete(v.newer, topic)
		default:
			v.newer[topic] = news{index, n.change, found}
		}
	}
}
