package metadata

import (
	"cmp"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"
)

// DeletedTopic returns the deleted topic with an id while nodes may still store its data, or else nil. Apps don't need it.
func (s State) DeletedTopic(id []byte) *DeletedTopic {
	d, _ := treeOf(s.deleted).Get(name(id))
	return d
}

// DeletedTopics iterates over the deleted topics whose data nodes may still store, in the order of their ids.
// Apps don't need it.
func (s State) DeletedTopics() iter.Seq[*DeletedTopic] { return values(treeOf(s.deleted).All()) }

func (s *draft) putDeletedTopic(d *DeletedTopic) {
	put(&s.State, &s.deleted, recordDeletedTopic, name(d.Id), d)
}

func (s *draft) removeDeletedTopic(d *DeletedTopic) {
	remove(&s.State, &s.deleted, recordDeletedTopic, name(d.Id))
}

func (s *draft) loadDeletedTopic(d *DeletedTopic) error {
	if len(d.Id) != TopicIDSize || len(d.Nodes) == 0 {
		return refuse(ReasonInvalid, "deleted topic %q has an id of %d bytes and %d nodes", d.Name, len(d.Id), len(d.Nodes))
	}
	s.putDeletedTopic(d)
	return cmp.Or(ValidTopicName(d.Name), checkText("cluster id", d.Cluster, false))
}

// dropTopic records the decision to delete a topic's data. At the limit it forgets another such decision, so that
// deleting always works. The nodes that have missed that one keep the data, and report it.
func (s *draft) dropTopic(t *Topic) {
	nodes := s.declaring(t.Name)
	for p := range s.partitionRecords(t.Name) {
		nodes = append(append(nodes, p.Replicas...), p.Dropping...)
	}
	slices.Sort(nodes)
	if _, first, ok := treeOf(s.deleted).Ceiling(""); ok && treeOf(s.deleted).Len() >= MaxTopics {
		s.removeDeletedTopic(first)
	}
	s.putDeletedTopic(&DeletedTopic{Id: t.Id, Name: t.Name, Cluster: t.Cluster, Nodes: slices.Clone(slices.Compact(nodes))})
}

func (s *draft) topicDropped(d *DeletedTopic, node uint64) {
	switch {
	case !slices.Contains(d.GetNodes(), node):
	case len(d.Nodes) == 1:
		s.removeDeletedTopic(d)
	default:
		d = proto.CloneOf(d)
		d.Nodes = without(d.Nodes, node)
		s.putDeletedTopic(d)
	}
}

// forgetDrops stops waiting for a node that has been removed from the cluster.
func (s *draft) forgetDrops(node uint64) {
	for d := range s.DeletedTopics() {
		s.topicDropped(d, node)
	}
	for p := range s.Partitions() {
		if slices.Contains(p.Dropping, node) {
			p = proto.CloneOf(p)
			p.Dropping = without(p.Dropping, node)
			s.putPartition(p)
		}
	}
}
