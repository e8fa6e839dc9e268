package topichost

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// maxVisits bounds the replicas that one pass looks at.
const maxVisits = 2 * metadata.PartitionsPerCommand

// agenda lists the replicas that a pass has to look at.
type agenda struct {
	// seen is the table with which the lists are up to date.
	seen Table
	// See list. The replicas that have reported in this pass wait in reported, so that it doesn't visit them again.
	changed, blocked, reporting, reported []*replica
	timers                                backoff.Timers[*replica]

	// lastTopic and lastID save idOf from encoding the same id again.
	lastTopic *metadata.Topic
	lastID    string
}

// list names one of the lists of the agenda. A replica is in each at most once.
type list uint8

const (
	changed   list = 1 << iota // its record, its nodes or its actor have changed
	blocked                    // it waits until fewer actors are busy
	reporting                  // it has something to report, or must check that its report has taken effect
	forgotten list = 0xff      // it can't be added to any
)

func (a *agenda) add(own *replica, to list) {
	if own.lists&to != 0 {
		return
	}
	switch own.lists |= to; to {
	case changed:
		a.changed = append(a.changed, own)
	case blocked:
		a.blocked = append(a.blocked, own)
	default:
		a.reported = append(a.reported, own)
	}
}

// next returns the next replica whose turn it is, or nil.
func (a *agenda) next(mayReport, mayStart bool) *replica {
	for {
		var queue *[]*replica
		var from list
		switch {
		case len(a.changed) > 0:
			queue, from = &a.changed, changed
		case len(a.reporting) > 0 && mayReport:
			queue, from = &a.reporting, reporting
		case len(a.blocked) > 0 && mayStart:
			queue, from = &a.blocked, blocked
		default:
			return nil
		}
		own := (*queue)[0]
		if (*queue)[0], *queue = nil, (*queue)[1:]; own.lists != forgotten {
			own.lists &^= from
			return own
		}
	}
}

func (a *agenda) endPass() { a.reporting, a.reported = append(a.reporting, a.reported...), nil }

func (a *agenda) idOf(t *metadata.Topic) string {
	if t != a.lastTopic {
		a.lastTopic, a.lastID = t, hex.EncodeToString(t.Id)
	}
	return a.lastID
}

// catchUp puts the replicas on the agenda that the changes since the last pass concern.
func (r *replicas) catchUp(s *pass) {
	a := &r.agenda
	for own, due := a.timers.Expire(s.now); due; own, due = a.timers.Expire(s.now) {
		a.add(own, changed)
	}
	last := a.seen
	a.seen = *s.Table
	note := func(state metadata.State, p *metadata.Partition) {
		if t := state.Topic(p.GetTopic()); r.concerns(s, t, p) {
			a.add(r.replica(topic.Key{Topic: t.Name, TopicID: a.idOf(t), Partition: p.Partition}), changed)
		}
	}
	for old, t := range s.State.ChangedTopics(last.State) {
		name := cmp.Or(t.GetName(), old.GetName())
		for key, own := range r.byKey.From(orderedKey{Topic: name}) {
			if key.Topic != name {
				break
			}
			a.add(own, changed)
		}
		if old != nil && t != nil && (old.Cluster != t.Cluster || old.Tracked != t.Tracked) {
			for p := range s.State.PartitionsOf(name) {
				note(s.State, p)
			}
		}
	}
	for old, p := range s.State.ChangedPartitions(last.State) {
		if p == nil { // its topic has changed too
			continue
		}
		if note(s.State, p); old != nil && !r.concerns(s, s.State.Topic(p.Topic), p) {
			note(last.State, old)
		}
	}
	if !s.State.SameNodes(last.State) || !s.Equal(last.Contacts) || s.Generation != last.Generation {
		r.onNodes(s, &last)
	}
	for _, own := range r.unknownOfDeletedTopics(s) {
		a.add(own, changed)
	}
}

// onNodes puts the replicas on the agenda whose partitions are on a node that has changed, or whose link has.
func (r *replicas) onNodes(s *pass, last *Table) {
	before := r.nodes
	if nodes := nodeList(slices.Collect(s.State.Nodes())); !slices.Equal(nodes, *before) {
		r.nodes = &nodes
	}
	var nodes []uint64
	for _, n := range *r.nodes {
		id := n.NodeId
		if before.find(id) != n || slices.Contains(s.Unreachable, id) != slices.Contains(last.Unreachable, id) ||
			s.OutOfTouch && slices.Contains(s.Gone, id) != slices.Contains(last.Gone, id) {
			nodes = append(nodes, id)
		}
	}
	all := s.OutOfTouch != last.OutOfTouch || s.Generation != last.Generation
	if !all && len(nodes) == 0 {
		return
	}
	for _, own := range r.byKey.All() {
		if p := own.told.partition; all || p == nil || len(among(p.Replicas, nodes)) > 0 {
			r.agenda.add(own, changed)
		}
	}
}

// unknownOfDeletedTopics returns the unassigned data whose topic was adopted and deleted again between two passes.
func (r *replicas) unknownOfDeletedTopics(s *pass) (found []*replica) {
	if r.unknown.Len() == 0 {
		return nil
	}
	for d := range s.State.DeletedTopics() {
		id := hex.EncodeToString(d.Id)
		for key, own := range r.unknown.From(orderedKey{Topic: d.Name, TopicID: id}) {
			if key.Topic != d.Name || key.TopicID != id || !r.mustDrop(s, d) {
				break
			}
			found = append(found, own)
		}
	}
	return found
}

// verify checks, for tests, that a look at every replica finds nothing that the agenda has missed.
func (r *replicas) verify(ctx actor.Context, last *pass) error {
	if !r.inventory.complete || len(r.agenda.changed) > 0 {
		return nil
	}
	for p := range last.State.Partitions() {
		if t := last.State.Topic(p.Topic); r.concerns(last, t, p) {
			if own, _ := r.byKey.Get(orderedKey{t.Name, r.agenda.idOf(t), p.Partition}); own == nil {
				return fmt.Errorf("node %d has no replica of %v", last.self, p)
			}
		}
	}
	for _, own := range r.byKey.All() {
		if own.lists != 0 {
			continue
		}
		before, s := *own, &pass{Table: last.Table, self: last.self, now: last.now}
		failing, unknown := r.failing.Len(), r.unknown.Len()
		if before.told.nodes != nil { // a replica hears of other nodes only with its next change
			own.told.nodes = r.nodes
		}
		told := own.told
		r.visit(ctx, s, own)
		if own.lists != 0 || own.phase != before.phase || own.told != told || failing != r.failing.Len() || unknown != r.unknown.Len() {
			return fmt.Errorf("node %d had not tended %v: %v", last.self, own.key, last.State.Partition(own.key.Topic, own.key.Partition))
		}
		own.told = before.told
		for _, node := range before.told.partition.GetReplicas() {
			if own.phase != stopping && before.told.nodes.find(node) != r.nodes.find(node) { // an actor that stops is told nothing more
				return fmt.Errorf("node %d has not told %v that node %d has changed", last.self, own.key, node)
			}
		}
	}
	return nil
}

// orderedKey sorts replicas by topic, id and partition.
type orderedKey topic.Key

// Compare implements tree.Key.
func (k orderedKey) Compare(other orderedKey) int {
	if k.Topic != other.Topic || k.TopicID != other.TopicID {
		return cmp.Or(cmp.Compare(k.Topic, other.Topic), cmp.Compare(k.TopicID, other.TopicID))
	}
	return cmp.Compare(k.Partition, other.Partition)
}

type replicaSet = tree.Tree[orderedKey, *replica]

// include returns a set with or without a replica.
func include(set replicaSet, own *replica, wanted bool) replicaSet {
	switch _, has := set.Get(orderedKey(own.key)); {
	case has == wanted:
		return set
	case wanted:
		return set.With(orderedKey(own.key), own)
	}
	return set.Without(orderedKey(own.key))
}
