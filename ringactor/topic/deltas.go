package topic

import (
	"bytes"
	"iter"
	"maps"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Delta says how one topic has changed.
type Delta struct {
	// Topic is the topic as it is now, or as it was if it is deleted. Its field Partitions is nil.
	Topic Description
	// Partitions lists the partitions that are new or have changed, in ascending order. It is empty if the topic
	// is deleted, or if only the fields of Topic have changed.
	Partitions []Partition
	Deleted    bool
}

// watch follows the topics that match a pattern from one copy of the metadata to the next. It keeps no descriptions:
// to find out whether a partition has changed, it describes the partition in both states.
type watch struct {
	pattern string
	seen    *nodeview.TopicsAnswer[metadata.State] // nil before the first answer
	// unknown counts, by topic, the partitions that make its UnknownID true. It has no entries for 0.
	unknown map[string]int
}

func newWatch(pattern string) (*watch, error) {
	if err := metadata.ValidTopicPattern(pattern); err != nil {
		return nil, invalid("%.50q is not a pattern of topics: %v", pattern, err)
	}
	return &watch{pattern: pattern, unknown: map[string]int{}}, nil
}

// request asks for the next copy of the metadata.
func (w *watch) request() *nodeview.AwaitTopics[metadata.State] {
	if w.seen == nil {
		return &nodeview.AwaitTopics[metadata.State]{}
	}
	return &nodeview.AwaitTopics[metadata.State]{Seen: w.seen.State, MayBeStale: w.seen.MayBeStale}
}

// advance moves on to the state of an answer. It returns the deletions and then the other changes, each sorted by
// name, and reports whether the watcher must be told.
func (w *watch) advance(a *nodeview.TopicsAnswer[metadata.State]) (deltas []Delta, tell bool) {
	if a.Err != nil || a.State == nil {
		return nil, false
	}
	first := w.seen == nil
	s := step{before: w.seen, after: a, unknown: w.unknown}
	if first {
		s.before = &nodeview.TopicsAnswer[metadata.State]{State: &metadata.State{}}
	}
	w.seen = a
	s.findNodes()
	touched := s.touched(w.pattern, first)
	var changed []Delta
	for _, name := range slices.Sorted(maps.Keys(touched)) {
		old, now := s.before.State.Topic(name), a.State.Topic(name)
		if old != nil && (!bytes.Equal(old.Id, now.GetId()) || now.GetPartitions() < old.Partitions) {
			deltas = append(deltas, Delta{Topic: describeTopic(s.before, old, w.unknown[name] > 0), Deleted: true})
			delete(w.unknown, name)
			old = nil
		}
		if d, differs := s.compare(old, now, touched[name]); differs {
			changed = append(changed, d)
		}
	}
	deltas = append(deltas, changed...)
	return deltas, first || len(deltas) > 0
}

// step is the way from one copy of the metadata to another.
type step struct {
	before, after *nodeview.TopicsAnswer[metadata.State]
	nodes         map[uint64]bool // those whose records differ
	unknown       map[string]int  // see watch
}

func (s *step) findNodes() {
	before, after := s.before.State, s.after.State
	if after.SameNodes(*before) {
		return
	}
	s.nodes = map[uint64]bool{}
	for _, state := range []*metadata.State{before, after} {
		for n := range state.Nodes() {
			if before.Node(n.NodeId) != after.Node(n.NodeId) {
				s.nodes[n.NodeId] = true
			}
		}
	}
}

// touched returns the matching topics that may have changed, each with its partitions whose records have changed.
func (s *step) touched(pattern string, first bool) map[string][]*metadata.Partition {
	before, after := s.before.State, s.after.State
	touched := map[string][]*metadata.Partition{}
	touch := func(t *metadata.Topic) {
		if t != nil && metadata.MatchTopic(pattern, t.Name) {
			touched[t.Name] = nil
		}
	}
	for old, now := range after.ChangedTopics(*before) {
		touch(old)
		touch(now)
	}
	if first {
		return touched
	}
	if len(s.nodes) > 0 || s.before.MayBeStale != s.after.MayBeStale || s.before.Cluster != s.after.Cluster {
		for t := range after.Topics() {
			touch(t)
		}
	}
	for _, p := range after.ChangedPartitions(*before) {
		if p != nil && metadata.MatchTopic(pattern, p.Topic) {
			touched[p.Topic] = append(touched[p.Topic], p)
		}
	}
	return touched
}

// compare returns the changes of a topic. old is nil for a new topic, and now for a deleted one.
func (s *step) compare(old, now *metadata.Topic, rewritten []*metadata.Partition) (d Delta, differs bool) {
	if now == nil {
		return d, false
	}
	unknownBefore := s.unknown[now.Name]
	unknown := unknownBefore
	d.Topic = describeTopic(s.after, now, false)
	if old == nil {
		d.Partitions = make([]Partition, 0, now.Partitions)
	}
	for p := range s.suspects(old, now, rewritten) {
		key := Key{now.Name, d.Topic.ID, p.Partition}
		described := describePartition(s.after, now, p, key)
		if hasUnknownID(s.after, now, p) {
			unknown++
		}
		if p.Partition < old.GetPartitions() {
			former := s.before.State.Partition(now.Name, p.Partition)
			if hasUnknownID(s.before, old, former) {
				unknown--
			}
			if reflect.DeepEqual(described, describePartition(s.before, old, former, key)) {
				continue
			}
		}
		d.Partitions = append(d.Partitions, described)
	}
	if delete(s.unknown, now.Name); unknown > 0 {
		s.unknown[now.Name], d.Topic.UnknownID = unknown, true
	}
	return d, old == nil || len(d.Partitions) > 0 || !reflect.DeepEqual(d.Topic, describeTopic(s.before, old, unknownBefore > 0))
}

// suspects yields the partitions of a topic whose descriptions may have changed, in ascending order. After a change of
// a node it walks over all records, because nothing lists the partitions of a node. That allocates nothing.
func (s *step) suspects(old, now *metadata.Topic, rewritten []*metadata.Partition) iter.Seq[*metadata.Partition] {
	all := s.after.State.PartitionsOf(now.Name)
	switch {
	case old == nil, !sameRules(old, now), s.before.Cluster != s.after.Cluster, len(s.nodes) > 0 && isRestored(s.after, now):
		return all
	case len(s.nodes) == 0:
		return slices.Values(rewritten)
	}
	return func(yield func(*metadata.Partition) bool) {
		for p := range all {
			isRewritten := len(rewritten) > 0 && rewritten[0] == p
			if isRewritten {
				rewritten = rewritten[1:]
			}
			if (isRewritten || dependsOn(p, s.nodes)) && !yield(p) {
				return
			}
		}
	}
}

// sameRules reports whether a topic has at most got more partitions or other settings, neither of which changes a partition.
func sameRules(old, now *metadata.Topic) bool {
	if old == now {
		return true
	}
	grown := proto.CloneOf(old)
	grown.Partitions, grown.Revision, grown.Settings = now.Partitions, now.Revision, now.Settings
	return proto.Equal(grown, now)
}

// applied returns the topics after some deltas. It changes neither argument, and shares all that has stayed the same.
func applied(topics []Description, deltas []Delta) (out []Description) {
	deleted := map[string]bool{}
	for ; len(deltas) > 0 && deltas[0].Deleted; deltas = deltas[1:] {
		deleted[deltas[0].Topic.Name] = true
	}
	out = slices.Grow(out, len(topics)-len(deleted))
	for len(topics)+len(deltas) > 0 {
		switch {
		case len(topics) > 0 && deleted[topics[0].Name]:
			topics = topics[1:]
		case len(deltas) == 0 || len(topics) > 0 && topics[0].Name < deltas[0].Topic.Name:
			out, topics = append(out, topics[0]), topics[1:]
		case len(topics) > 0 && topics[0].Name == deltas[0].Topic.Name:
			out, topics, deltas = append(out, deltas[0].appliedTo(topics[0].Partitions)), topics[1:], deltas[1:]
		default:
			out, deltas = append(out, deltas[0].appliedTo(nil)), deltas[1:]
		}
	}
	return out
}

func (d *Delta) appliedTo(partitions []Partition) Description {
	t := d.Topic
	switch {
	case len(d.Partitions) == 0:
		t.Partitions = partitions
	case len(partitions) == 0:
		t.Partitions = d.Partitions
	default:
		t.Partitions = make([]Partition, max(len(partitions), int(d.Partitions[len(d.Partitions)-1].Key.Partition)+1))
		copy(t.Partitions, partitions)
		for i := range d.Partitions {
			t.Partitions[d.Partitions[i].Key.Partition] = d.Partitions[i]
		}
	}
	return t
}
