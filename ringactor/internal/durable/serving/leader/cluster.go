package leader

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/activityrunner"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Cluster holds what all partition servers on one node share: the node's view of the metadata, its running attempts and
// blocked handlers, and totals for budgets and metrics. Safe for concurrent use.
type Cluster struct {
	// ID identifies the cluster.
	ID string

	// Attempts tracks the activity attempts of all partitions on the node.
	Attempts activityrunner.Node

	blocked   blockedCalls
	decoding  atomic.Int64 // see turn.Partition
	queued    atomic.Int64 // the messages.QueuedBytes of all replicas on the node
	directory atomic.Pointer[keymap.Directory]
	mu        sync.Mutex
	totals    map[total]int
	loads     map[string]*partition.GroupLoad
}

type total struct {
	kind  string
	place int // an index into instruments.pending
}

// SetDirectory replaces the node's view of which kinds and partitions exist.
func (c *Cluster) SetDirectory(d keymap.Directory) { c.directory.Store(&d) }

// Directory returns the node's newest view of which kinds and partitions exist.
func (c *Cluster) Directory() keymap.Directory {
	if d := c.directory.Load(); d != nil {
		return *d
	}
	return keymap.NoDirectory
}

// count adds change to this node's total of a kind's pending records in one place, such as the outbox, and passes the
// new total to report.
func (c *Cluster) count(kind string, place, change int, report func(sum float64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.totals == nil {
		c.totals = map[total]int{}
	}
	c.totals[total{kind, place}] += change
	report(float64(c.totals[total{kind, place}]))
}

// setLoad notes the load of a partition that this node leads.
func (c *Cluster) setLoad(l *partition.GroupLoad) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loads == nil {
		c.loads = map[string]*partition.GroupLoad{}
	}
	c.loads[l.Group] = l
}

// forgetLoad stops reporting the load of a partition that this node no longer leads.
func (c *Cluster) forgetLoad(group string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.loads, group)
}

// Loads returns the loads of the partitions that this node leads, in the order of the groups' names. They
// must not be changed.
func (c *Cluster) Loads() []*partition.GroupLoad {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.loads), func(a, b *partition.GroupLoad) int { return strings.Compare(a.Group, b.Group) })
}
