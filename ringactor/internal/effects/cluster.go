package effects

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"
)

// ReasonOutboxFull is the reason of a turn that is refused because its partition has too many open
// messages or activities. It is stored in failures.
const ReasonOutboxFull = "outbox_full"

// Origin returns Epoch.Origin for a group of a cluster.
func Origin(cluster, group string) uint64 { return xxhash.Sum64String(cluster + "/" + group) }

// Directory is one state of the metadata. It is immutable and comparable.
type Directory interface {
	Kind(name string) Kind
	// Absent reports whether there is no durable kind of that name and none is about to be
	// created, although the metadata have reached a log index.
	Absent(name string, index uint64) bool
	// Partition returns a partition of a kind, the zero value if there is none.
	Partition(kind string, index uint32) Partition
	// Index returns the log index that the metadata have reached.
	Index() uint64
}

// Partition is what the metadata say of a partition that is split off another one.
type Partition struct {
	// GroupID is the log index of the split, or a later one after a repair.
	GroupID uint64
	// Filling says that its keys still belong to its parent, and Stopped that they are to stay there.
	Filling, Stopped bool
}

// FillingID returns the group id while the partition is filling, and otherwise 0.
func (p Partition) FillingID() uint64 {
	if p.Filling {
		return p.GroupID
	}
	return 0
}

// Cluster is what the servers of one node share. Safe for concurrent use.
type Cluster struct {
	// ID is that of the cluster.
	ID string
	// Decoding is the footprint of the imported records that are being decoded, in bytes.
	Decoding atomic.Int64

	directory atomic.Pointer[Directory]
	mu        sync.Mutex
	totals    map[total]int
	loads     map[string]Load
}

type total struct {
	kind  string
	place Place
}

// SetDirectory replaces the directory.
func (c *Cluster) SetDirectory(d Directory) { c.directory.Store(&d) }

// Directory returns the newest directory.
func (c *Cluster) Directory() Directory {
	if d := c.directory.Load(); d != nil {
		return *d
	}
	return noDirectory{}
}

// Count changes the number of items that the partitions of a kind have in a place, and reports the
// sum.
func (c *Cluster) Count(kind string, place Place, change int, report func(sum float64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.totals == nil {
		c.totals = map[total]int{}
	}
	c.totals[total{kind, place}] += change
	report(float64(c.totals[total{kind, place}]))
}

type noDirectory struct{}

func (noDirectory) Kind(string) Kind                   { return Kind{} }
func (noDirectory) Absent(string, uint64) bool         { return false }
func (noDirectory) Partition(string, uint32) Partition { return Partition{} }
func (noDirectory) Index() uint64                      { return 0 }

// ToPartition is a request of the runtime to a partition of a durable kind. Send it to the PID of
// any key of the kind. The answer is that of the server, or a partition.Failed. Local message.
type ToPartition struct {
	// Kind is the kind as the sender knows it. The request fails if there is another one, and with
	// [ReasonSplit] if the partition has other keys.
	Kind      Kind
	Partition uint32
	// Request is nil to ask the router for the kind. The answer then is a *Kind.
	Request proto.Message
	// Timeout is the time within which the answer comes, 0 for the default.
	Timeout time.Duration
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Deliver) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Delivered) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*EventPage) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*KeyPage) IgnoreDeadLetterLogging() {}
