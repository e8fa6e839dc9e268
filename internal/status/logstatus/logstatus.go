// Package logstatus is where the replicas of logs publish their state. The node reads it for its metrics,
// findings and admin API, so an idle partition needs no message and no timer to be visible.
package logstatus

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// State is what a replica knows about its copy.
type State struct {
	Leads bool
	Disk  *room.Disk // nil for an app's own storage
	// The offsets of the oldest event, the synced end, and the high watermark as far as it is known.
	Start, End, Safe uint64
	Bytes            int64 // -1 if the storage doesn't tell
	OldestMs         int64 // 0 if the log is empty, or the time is unknown
	// These count from Register on.
	AppendedEvents, AppendedBytes, ReadBytes uint64

	Gaps        []Gap  // immutable
	Damaged     string // damage in an app's own storage, which waits for a whole copy
	Full        bool   // the replica refuses appends, or has stopped copying, for lack of room
	ExpiryWaits bool   // log.max_age waits because no majority of clocks agrees, or because of FutureMs
	FutureMs    int64  // the time of the next events to expire, if it lies in the future

	IsCompacted bool
	// HasArchive means that the log's older records are in tiered storage, where a retention or a trim deletes them first.
	HasArchive bool
	Cleaning   Cleaning // only a leader has it
}

// Cleaning is what the cleaner says about a compacted log.
type Cleaning struct {
	// CleanedMs is when the last pass ended, or 0. So many records stayed, with so many bytes on each disk.
	CleanedMs   int64
	KeptRecords uint64
	KeptBytes   int64
	// NeededBytes is 0 unless a pass waits for so much room on the node NeededOn.
	NeededBytes int64
	NeededOn    uint64
	// IsIncomplete means that some of the records that stayed are missing, and that nobody has accepted this.
	IsIncomplete bool
	// Stalled is the last error, once passes have failed for a minute for any other reason.
	Stalled string
}

// Gap is a range of events that a copy can't read.
type Gap struct {
	From, To uint64 // To is exclusive
	Why      string
	Lost     bool // no replica that has answered has the events
	Accepted bool // by an operator
}

// Replica is a state with its partition.
type Replica struct {
	Topic, TopicID string
	Partition      uint32
	State
}

func (r *Replica) compare(o *Replica) int {
	return cmp.Or(cmp.Compare(r.Topic, o.Topic), cmp.Compare(r.TopicID, o.TopicID), cmp.Compare(r.Partition, o.Partition))
}

// Totals sums up the replicas of a topic on one node.
type Totals struct {
	Topic, TopicID string
	Disk           *room.Disk // nil for an app's own storage
	IsCompacted    bool
	HasArchive     bool
	Replicas       int
	Unsized        int   // replicas whose storage doesn't tell its size
	Bytes          int64 // of the others
	// These include the replicas that have been removed, for as long as the topic has any on the node.
	AppendedEvents, AppendedBytes, ReadBytes uint64
}

// Registry contains the replicas of one node. It is safe for concurrent use.
type Registry struct {
	first func()

	mu       sync.Mutex
	topics   map[string]*topic // by name and id
	troubled []*Entry
	// partitions is nil until Attach is called.
	partitions func(topic string) int
}

type topic struct {
	totals  Totals
	entries map[uint32]*Entry
}

// Entry is the place of one replica. A nil Entry does nothing.
type Entry struct {
	registry *Registry
	topic    *topic // nil once the entry is removed
	replica  Replica
	isSet    bool
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Registry) ExtensionID() extensions.ExtensionID { return extensionID }

// Install gives a node's system its registry, which calls first when the first replica registers.
func Install(system *actor.ActorSystem, first func()) *Registry {
	r := &Registry{first: sync.OnceFunc(first), topics: map[string]*topic{}}
	system.Extensions.Register(r)
	return r
}

func keyOf(topic, topicID string) string { return topic + "\x00" + topicID }

// Register adds a replica, in place of an earlier one of the same partition. It returns nil if the system runs no node.
func Register(system *actor.ActorSystem, name, topicID string, partition uint32) *Entry {
	r, ok := system.Extensions.Get(extensionID).(*Registry)
	if !ok {
		return nil
	}
	r.first()
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.topics[keyOf(name, topicID)]
	if t == nil {
		t = &topic{totals: Totals{Topic: name, TopicID: topicID}, entries: map[uint32]*Entry{}}
		r.topics[keyOf(name, topicID)] = t
	}
	if earlier := t.entries[partition]; earlier != nil {
		earlier.detach()
	}
	e := &Entry{registry: r, topic: t, replica: Replica{Topic: name, TopicID: topicID, Partition: partition}}
	t.entries[partition] = e
	t.totals.Replicas++
	return e
}

// Set publishes the replica's state.
func (e *Entry) Set(s State) {
	if e == nil {
		return
	}
	e.registry.mu.Lock()
	defer e.registry.mu.Unlock()
	if e.topic != nil {
		e.set(s)
	}
}

func (e *Entry) set(s State) {
	r, t, old := e.registry, &e.topic.totals, &e.replica.State
	growth := max(s.Bytes, 0) - max(old.Bytes, 0)
	t.Bytes += growth
	t.IsCompacted = t.IsCompacted || s.IsCompacted
	t.HasArchive = t.HasArchive || s.HasArchive
	t.Disk = cmp.Or(s.Disk, t.Disk)
	cmp.Or(s.Disk, old.Disk).CountLogs(growth)
	t.Unsized += int(min(old.Bytes, 0) - min(s.Bytes, 0))
	t.AppendedEvents += s.AppendedEvents - min(old.AppendedEvents, s.AppendedEvents)
	t.AppendedBytes += s.AppendedBytes - min(old.AppendedBytes, s.AppendedBytes)
	t.ReadBytes += s.ReadBytes - min(old.ReadBytes, s.ReadBytes)
	if troubled := s.isTroubled(); troubled != old.isTroubled() {
		at, _ := slices.BinarySearchFunc(r.troubled, e, func(a, b *Entry) int { return a.replica.compare(&b.replica) })
		if troubled {
			r.troubled = slices.Insert(r.troubled, at, e)
		} else {
			r.troubled = slices.Delete(r.troubled, at, at+1)
		}
	}
	*old, e.isSet = s, true
}

func (s *State) isTroubled() bool {
	if c := &s.Cleaning; c.NeededBytes > 0 || c.IsIncomplete || c.Stalled != "" {
		return true
	}
	return s.Full || s.ExpiryWaits || s.Damaged != "" || slices.ContainsFunc(s.Gaps, func(g Gap) bool { return !g.Accepted })
}

// Remove withdraws the replica. Later calls of the entry do nothing.
func (e *Entry) Remove() {
	if e == nil {
		return
	}
	e.registry.mu.Lock()
	defer e.registry.mu.Unlock()
	if t := e.topic; t != nil {
		e.detach()
		if len(t.entries) == 0 {
			delete(e.registry.topics, keyOf(t.totals.Topic, t.totals.TopicID))
		}
	}
}

func (e *Entry) detach() {
	e.set(State{})
	delete(e.topic.entries, e.replica.Partition)
	e.topic.totals.Replicas--
	e.topic = nil
}

// Topics returns the totals of all topics, sorted by name.
func (r *Registry) Topics() []Totals {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Totals, 0, len(r.topics))
	for _, key := range slices.Sorted(maps.Keys(r.topics)) {
		all = append(all, r.topics[key].totals)
	}
	return all
}

// Replicas returns the replicas of a topic that have published a state, sorted by partition.
func (r *Registry) Replicas(name, topicID string) (all []Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.topics[keyOf(name, topicID)]; t != nil {
		for _, partition := range slices.Sorted(maps.Keys(t.entries)) {
			if e := t.entries[partition]; e.isSet {
				all = append(all, e.replica)
			}
		}
	}
	return all
}

// Troubled returns the replicas that are full or damaged, or whose expiry or cleaning waits, sorted by topic and partition.
func (r *Registry) Troubled() (all []Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.troubled {
		all = append(all, e.replica)
	}
	return all
}
