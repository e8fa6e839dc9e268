package metadata

import (
	"bytes"
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// The methods in this file tell a reader what has changed since a state that it has kept. States share the records and
// the parts of their trees that no command has touched, so the time depends only on the changes, however many commands
// the reader has skipped. If the states were loaded apart, every record counts as changed.

// ChangedTopics yields the old and the new record of each topic that differs from an earlier state, in the order of
// their names. A topic that doesn't exist is nil.
//
//go:noinline Apps don't need it.
func (s State) ChangedTopics(before State) iter.Seq2[*Topic, *Topic] {
	return func(yield func(old, now *Topic) bool) {
		tree.Diff(treeOf(before.topics), treeOf(s.topics), func(_ name, old, now *Topic) bool {
			old, now = old.ifComplete(), now.ifComplete()
			return old == now || yield(old, now)
		})
	}
}

func (x *Topic) ifComplete() *Topic {
	if x.isComplete() {
		return x
	}
	return nil
}

// ChangedPartitions is like [State.ChangedTopics] for the partitions of topics. If a topic was deleted and created
// again, all its old partitions are yielded with nil, and then its new ones.
//
//go:noinline Apps don't need it.
func (s State) ChangedPartitions(before State) iter.Seq2[*Partition, *Partition] {
	return func(yield func(old, now *Partition) bool) {
		var replaced map[string]bool
		for old, now := range s.ChangedTopics(before) {
			if bytes.Equal(old.GetId(), now.GetId()) {
				continue
			}
			if replaced == nil {
				replaced = map[string]bool{}
			}
			replaced[old.GetName()], replaced[now.GetName()] = true, true
			for p := range before.PartitionsOf(old.GetName()) {
				if !yield(p, nil) {
					return
				}
			}
			for p := range s.PartitionsOf(now.GetName()) {
				if !yield(nil, p) {
					return
				}
			}
		}
		hidden := s.incomplete+before.incomplete > 0
		tree.Diff(treeOf(before.partitions), treeOf(s.partitions), func(k partitionKey, old, now *Partition) bool {
			return replaced[k.topic] || hidden && s.Topic(k.topic) == nil || yield(old, now)
		})
	}
}

// ChangedKindPartitions is like [State.ChangedTopics] for the partitions of kinds.
//
//go:noinline Apps don't need it.
func (s State) ChangedKindPartitions(before State) iter.Seq2[*KindPartition, *KindPartition] {
	return func(yield func(old, now *KindPartition) bool) {
		tree.Diff(treeOf(before.kindPartitions), treeOf(s.kindPartitions), func(_ partitionKey, old, now *KindPartition) bool { return yield(old, now) })
	}
}

// SameKindRecords is like [State.SameNodes] for the records of kinds, without their partitions. Apps don't need it.
func (s State) SameKindRecords(before State) bool { return s.kinds == before.kinds }

// SameNodes reports whether no command has changed a node since an earlier state. It takes no time. Apps don't need it.
func (s State) SameNodes(before State) bool { return s.nodes == before.nodes }

// SameLeaderZones is like [State.SameNodes] for the zones that operators prefer for leaders. Apps don't need it.
func (s State) SameLeaderZones(before State) bool { return s.zoneChanges == before.zoneChanges }
