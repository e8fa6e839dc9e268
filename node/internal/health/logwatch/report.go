package logwatch

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// These limits keep a report within one message.
const (
	MaxTopics     = 1000
	MaxPartitions = 512
	maxGaps       = 8 // of one replica
	maxWhy        = 160
)

// Query asks a node for a page of its topics and for its disks, or with Topic for a page of that topic's replicas.
// Nodes exchange it and the [Report] as JSON.
type Query struct {
	Prefix string `json:"prefix,omitempty"`
	After  string `json:"after,omitempty"`
	Limit  int    `json:"limit,omitempty"`

	Topic   string `json:"topic,omitempty"`
	TopicID string `json:"topic_id,omitempty"`
	From    uint32 `json:"from,omitempty"` // the first partition
}

func (q Query) limit() int { return min(cmp.Or(max(q.Limit, 0), MaxTopics), MaxTopics) }

// Report is one node's answer.
type Report struct {
	// Node isn't sent. It is set by the node that has asked.
	Node uint64 `json:"-"`

	Topics   []client.LogSummary          `json:"topics,omitempty"` // one more than the limit, if the node has more
	Disks    []client.Disk                `json:"disks,omitempty"`
	Replicas map[uint32]client.LogReplica `json:"replicas,omitempty"` // by partition
	Bytes    int64                        `json:"bytes,omitempty"`    // of all topics

	// Paths has a directory for the name of each disk.
	Paths map[string]string `json:"paths,omitempty"`
	// Disk names the disk of the Replicas, unless an app's own storage keeps them.
	Disk string `json:"disk,omitempty"`
}

// Answer returns the Report for a Query, or nil if that can't be decoded. It doesn't block.
func (m *Monitor) Answer(query []byte) (report []byte) {
	if q := (Query{}); json.Unmarshal(query, &q) == nil {
		report, _ = json.Marshal(m.report(q)) // without one, the node counts as unanswered
	}
	return report
}

func (m *Monitor) report(q Query) (out Report) {
	if q.Topic != "" {
		out.Replicas = map[uint32]client.LogReplica{}
		for _, r := range m.replicas.Replicas(q.Topic, q.TopicID) {
			if r.Partition >= q.From && int(r.Partition-q.From) < min(q.limit(), MaxPartitions) {
				out.Replicas[r.Partition] = replicaOf(m.node, &r.State)
				if out.Disk == "" && r.Disk != nil {
					out.Disk = diskName(r.Disk.State())
				}
			}
		}
		return out
	}
	out.Paths = map[string]string{}
	for _, disk := range m.disks.All() {
		if d := disk.State(); d.Size > 0 {
			out.Disks = append(out.Disks, client.Disk{Node: m.node, Name: diskName(d), Size: d.Size, Free: d.Free, Room: d.Room, Full: d.Full})
			out.Paths[diskName(d)] = d.Dir
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.replicas.Topics() {
		out.Bytes += t.Bytes
		if t.Topic > q.After && strings.HasPrefix(t.Topic, q.Prefix) && len(out.Topics) <= q.limit() {
			summary := client.LogSummary{Name: t.Topic, ID: t.TopicID, Replicas: t.Replicas, Bytes: t.Bytes, PerSecond: m.rates[t.TopicID]}
			if t.Unsized > 0 {
				summary.Bytes = -1
			}
			out.Topics = append(out.Topics, summary)
		}
	}
	return out
}

func replicaOf(node uint64, s *logstatus.State) client.LogReplica {
	r := client.LogReplica{
		Node: node, Leads: s.Leads, Start: s.Start, End: s.End, Acknowledged: s.Safe, Bytes: s.Bytes,
		Full: s.Full, Damaged: s.Damaged != "", ExpiryWaits: s.ExpiryWaits,
	}
	if s.OldestMs != 0 {
		r.Oldest = time.UnixMilli(s.OldestMs).UTC()
	}
	if c := s.Cleaning; s.IsCompacted && s.Leads {
		r.Cleaning = &client.LogCleaning{
			KeptRecords: c.KeptRecords, KeptBytes: c.KeptBytes, NeededBytes: c.NeededBytes, Incomplete: c.IsIncomplete,
			Stalled: c.Stalled[:min(len(c.Stalled), maxWhy)],
		}
		if c.CleanedMs != 0 {
			r.Cleaning.Last = time.UnixMilli(c.CleanedMs).UTC()
		}
	}
	for _, accepted := range []bool{false, true} {
		for _, g := range s.Gaps {
			if g.Accepted == accepted && len(r.Gaps) < maxGaps {
				g.Why = g.Why[:min(len(g.Why), maxWhy)]
				r.Gaps = append(r.Gaps, client.LogGap(g))
			}
		}
	}
	return r
}

// MergeTopics adds up the nodes' answers to a query without a topic.
func MergeTopics(q Query, reports []Report) *client.Logs {
	out := &client.Logs{Topics: []client.LogSummary{}, Disks: []client.Disk{}}
	var all []client.LogSummary
	for _, r := range reports {
		all, out.Disks = append(all, r.Topics...), append(out.Disks, r.Disks...)
	}
	compare := func(a, b client.LogSummary) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) }
	slices.SortStableFunc(all, compare)
	for i, t := range all {
		if i > 0 && compare(all[i-1], t) == 0 {
			add(&out.Topics[len(out.Topics)-1], t)
		} else {
			out.Topics = append(out.Topics, t)
		}
	}
	if out.More = len(out.Topics) > q.limit(); out.More {
		out.Topics = out.Topics[:q.limit()]
	}
	return out
}

func add(sum *client.LogSummary, t client.LogSummary) {
	if sum.Bytes < 0 || t.Bytes < 0 {
		sum.Bytes = -1
	} else {
		sum.Bytes += t.Bytes
	}
	sum.Replicas += t.Replicas
	sum.PerSecond.AppendedEvents += t.PerSecond.AppendedEvents
	sum.PerSecond.AppendedBytes += t.PerSecond.AppendedBytes
	sum.PerSecond.ReadBytes += t.PerSecond.ReadBytes
}

// MergePartition describes a partition by the copy of its leader, or else by the copy that knows of the most
// acknowledged events. It returns false if no node has reported a copy.
func MergePartition(partition uint32, leader uint64, reports []Report) (client.PartitionLog, bool) {
	var replicas []client.LogReplica
	for _, report := range reports {
		if r, ok := report.Replicas[partition]; ok {
			r.Leads = r.Leads && r.Node == leader
			replicas = append(replicas, r)
		}
	}
	if len(replicas) == 0 {
		return client.PartitionLog{}, false
	}
	best := slices.MaxFunc(replicas, func(a, b client.LogReplica) int { return cmp.Compare(a.Acknowledged, b.Acknowledged) })
	if i := slices.IndexFunc(replicas, func(r client.LogReplica) bool { return r.Leads }); i >= 0 {
		best = replicas[i]
	}
	end := max(best.Acknowledged, best.Start)
	for i := range replicas {
		replicas[i].Lag = end - min(end, max(replicas[i].End, best.Start))
	}
	return client.PartitionLog{Partition: partition, Start: best.Start, End: end, Bytes: best.Bytes, Oldest: best.Oldest, Replicas: replicas}, true
}
