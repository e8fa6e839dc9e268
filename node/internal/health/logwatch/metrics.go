package logwatch

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

const (
	// Up to namedTopics of the topics that a node stores get series of their own. The rest share the label
	// otherTopics, which is no valid name.
	namedTopics = 256
	otherTopics = "(other)"
)

// SeriesRemover is implemented by metrics that can remove a series. With others, a topic that has left the node keeps
// its place among the named ones, or their number would have no bound.
type SeriesRemover interface {
	RemoveSeries(name string, labels ...string)
}

type meters struct {
	source  actors.Metrics
	noSpace actors.Counter
	topics  []*topicMeters
	byLabel map[string]*topicMeters

	// What the counters already include.
	counted  totalsByID
	refusals uint64
	wasFull  bool
}

type topicMeters struct {
	label                  string
	size                   actors.Gauge
	events, appended, read actors.Counter
}

func newMeters(source actors.Metrics) meters {
	m := meters{source: source, byLabel: map[string]*topicMeters{}}
	// The alert for a full disk watches this counter, so the logs of topics share it with those of Raft.
	m.noSpace = source.Counter("rivven_store_errors_total", "Writes that the log store refused or failed, by reason.", "reason", "no_space")
	m.of(otherTopics)
	return m
}

func (m *meters) of(topic string) *topicMeters {
	if t := m.byLabel[topic]; t != nil {
		return t
	}
	if len(m.topics) > namedTopics {
		return m.byLabel[otherTopics]
	}
	t := &topicMeters{
		label:    topic,
		size:     m.source.Gauge("rivven_topic_stored_bytes", "Size of this node's copies of a log. Topics beyond 256 count as (other).", "topic", topic),
		events:   m.source.Counter("rivven_topic_appended_events_total", "Events that this node has appended to a log as a leader.", "topic", topic),
		appended: m.source.Counter("rivven_topic_appended_bytes_total", "Bytes that this node has appended to a log as a leader.", "topic", topic),
		read:     m.source.Counter("rivven_topic_read_bytes_total", "Bytes of a log that this node has given to readers.", "topic", topic),
	}
	m.topics, m.byLabel[topic] = append(m.topics, t), t
	return t
}

// removeAbsent removes the series of the topics that were deleted, or have moved away.
func (m *meters) removeAbsent(f facts) {
	remover, ok := m.source.(SeriesRemover)
	if !ok {
		return
	}
	present := map[string]bool{otherTopics: true}
	for _, t := range f.topics {
		present[t.Topic] = true
	}
	m.topics = slices.DeleteFunc(m.topics, func(t *topicMeters) bool {
		if present[t.label] {
			return false
		}
		for _, name := range []string{"rivven_topic_stored_bytes", "rivven_topic_appended_events_total", "rivven_topic_appended_bytes_total", "rivven_topic_read_bytes_total"} {
			remover.RemoveSeries(name, "topic", t.label)
		}
		delete(m.byLabel, t.label)
		return true
	})
}

func (m *meters) show(f facts) {
	m.removeAbsent(f)
	sizes := map[*topicMeters]int64{}
	for _, totals := range f.topics {
		t, growth := m.of(totals.Topic), m.counted.growth(totals)
		sizes[t] += totals.Bytes
		t.events.Add(growth.AppendedEvents)
		t.appended.Add(growth.AppendedBytes)
		t.read.Add(growth.ReadBytes)
	}
	for _, t := range m.topics {
		t.size.Set(float64(sizes[t]))
	}
	var refusals uint64
	for _, d := range f.disks {
		refusals += d.Refusals
		m.showDisk(d)
	}
	m.noSpace.Add(refusals - m.refusals)
	m.counted, m.refusals = byID(f.topics), refusals
	var full float64
	isFull := f.full().Message != ""
	if isFull && !m.wasFull { // replicas that see a full disk refuse appends without asking it
		m.noSpace.Add(1)
	}
	m.wasFull = isFull
	if isFull {
		full = 1
	}
	m.source.Gauge("rivven_topic_disk_full", "1 while logs on this node take no appends for lack of disk space.").Set(full)
}

func (m *meters) showDisk(d room.State) {
	if d.Size == 0 {
		return
	}
	name := diskName(d)
	m.source.Gauge("rivven_disk_size_bytes", "Size of the disk of the data directory (data), or of a directory with logs.", "disk", name).Set(float64(d.Size))
	m.source.Gauge("rivven_disk_free_bytes", "Free space on a disk.", "disk", name).Set(float64(d.Free))
	m.source.Gauge("rivven_disk_room_bytes", "How much the logs of topics may still grow on a disk.", "disk", name).Set(float64(d.Room))
}

func diskName(d room.State) string {
	if d.HoldsData {
		return "data"
	}
	return cmp.Or(d.Dir, "simulated")
}
