package recovery

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// DerivedGroup is a partition that a recovery doesn't take from the best replica of its own group,
// because the surviving replicas and the metadata were at different steps of a split.
type DerivedGroup struct {
	Group string `json:"group"`
	// From is the group that has its keys on the node NodeID, in its log up to LastIndex. It is
	// empty for a child that was still filling: its split begins again, and nothing is lost.
	From      string `json:"from,omitempty"`
	NodeID    uint64 `json:"node_id,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"`
}

type source = keyspace.Source[SelectedGroup]

// layout is which partitions the new cluster has, and where their keys come from.
type layout struct {
	best map[string]SelectedGroup // the best replica of each group
	// state is the metadata after their whole log, because the new cluster commits all of it. That
	// includes the added entries, which let them catch up with the splits of the partitions.
	state metadata.State
	meta  GroupPlan
	added []*raftpb.Entry

	sources map[string][]*source // by kind
	// chosen has the partitions of durable kinds that have keys, with nil if no replica has them all.
	chosen map[keyspace.Wanted]*source
}

// candidates returns the replicas that may have keys of durable kinds, in the order of their names.
func (l *layout) candidates(plans []*Plan) (all []SelectedGroup) {
	for _, p := range plans {
		for _, g := range p.exported() {
			id, ok := partition.ParseGroup(g.Group)
			k := l.state.Kind(id.Kind)
			if ok && k.GetType() == metadata.KindDurable && (l.names(id) || l.isLaterChild(k, id)) {
				all = append(all, SelectedGroup{p.NodeID, g})
			}
		}
	}
	return all
}

func (l *layout) names(id partition.Group) bool {
	p := l.state.KindPartition(id.Kind, id.Partition)
	return p != nil && l.state.Kind(id.Kind).Group(p) == id
}

// isLaterChild reports whether a group was split off after the end of the surviving metadata.
func (l *layout) isLaterChild(k *metadata.Kind, id partition.Group) bool {
	if p := l.state.KindPartition(id.Kind, id.Partition); id.KindID <= l.meta.Commit || p != nil && !p.GetFilling() || id.Partition < k.GetPartitions() {
		return false
	}
	// A first partition with a later id may be of another kind with the same name, and so may all after it.
	for name := range l.best {
		other, _ := partition.ParseGroup(name)
		if other.Kind != id.Kind || other.Partition >= k.GetPartitions() {
			continue
		}
		if named := k.Group(l.state.KindPartition(id.Kind, other.Partition)); other.KindID > max(named.KindID, l.meta.Commit) && other.KindID <= id.KindID {
			return false
		}
	}
	return true
}

// examine finds out which keys the replicas have.
func (l *layout) examine(all *survivors) error {
	candidates := l.candidates(all.plans)
	for i, g := range candidates {
		all.own.progress.beginGroup("examining", g.Group, i, len(candidates))
		id, _ := partition.ParseGroup(g.Group)
		// A state that this version can't decode is copied as it is. Damage shows when it is copied.
		spans := []*keyspace.Span{{}}
		if err := all.readHead(g, func(r replica) error {
			if read, err := keyspace.Read(id.Partition, r.snapshot, r.data, r.log); err == nil {
				spans = read
			}
			return nil
		}); err != nil {
			return fmt.Errorf("read group %q of node %d: %w", g.Group, g.NodeID, err)
		}
		for _, span := range spans {
			s := &source{Span: span, Kind: l.state.Kind(id.Kind), Group: id, Index: g.LastIndex, Place: g}
			if span.GetLastIndex() != 0 {
				s.Index = span.GetLastIndex()
			}
			if l.best[g.Group].NodeID == g.NodeID { // hasMoreThan has compared the logs
				s.Term = 1
			}
			l.sources[id.Kind] = append(l.sources[id.Kind], s)
		}
	}
	return nil
}

// choose finds the source of each partition, and adds the splits that the metadata have missed.
func (l *layout) choose() error {
	var wanted []keyspace.Wanted
	for p := range l.state.KindPartitions() {
		k := l.state.Kind(p.GetKind())
		if k.GetType() != metadata.KindDurable || p.GetFilling() {
			continue
		}
		for _, pick := range keyspace.Choose(keyspace.Of(k, p), l.sources[k.GetName()]) {
			w := keyspace.Wanted{Kind: k.GetName(), Range: pick.Range}
			l.chosen[w], wanted = pick.From, append(wanted, w)
		}
	}
	on := &metadata.KindReplica{} // any will do: the new cluster replaces all wanted replicas
	for n := range l.state.Nodes() {
		if n.GetReplica() != 0 {
			on = &metadata.KindReplica{NodeId: n.GetNodeId(), Replica: n.GetReplica()}
		}
	}
	for {
		batch := keyspace.NextSplits(l.state, wanted, l.nextIndex(), on)
		if batch == nil {
			return nil
		}
		for _, command := range []proto.Message{&metadata.Noop{}, batch} {
			if err := l.add(command); err != nil {
				return fmt.Errorf("the metadata can't follow the splits of the partitions: %w", err)
			}
		}
	}
}

// noteRecovery tells the new cluster that its durable partitions may be from different moments. A full
// configuration must not prevent the recovery.
func (l *layout) noteRecovery(now time.Time) error {
	if len(l.chosen) == 0 || l.state.ConfigCount() >= metadata.MaxConfigKeys {
		return nil
	}
	note := repairnotes.Recovered(now)
	return l.add(&metadata.SetConfig{Key: note.Key, Value: note.Value})
}

func (l *layout) nextIndex() uint64 { return l.meta.LastIndex + uint64(len(l.added)) + 1 }

// add appends a command to the log of the metadata.
func (l *layout) add(command proto.Message) error {
	next, _, err := l.state.Apply(l.nextIndex(), command)
	if err != nil {
		return err
	}
	l.added = append(l.added, commandEntry(l.nextIndex(), l.meta.LastTerm, command))
	l.state = next
	return nil
}

// place adds a partition to the selection, and reports whether it is the best replica of its group.
func (l *layout) place(p *metadata.KindPartition, out *Selection) (own bool) {
	k := l.state.Kind(p.GetKind())
	name := k.Group(p).Name()
	best, exists := l.best[name]
	usable := exists && best.Problem == ""
	from, hasKeys := l.chosen[keyspace.Wanted{Kind: k.GetName(), Range: keyspace.Of(k, p)}]
	switch {
	case p.GetFilling() && !usable:
		out.Derived = append(out.Derived, DerivedGroup{Group: name})
	case !hasKeys && usable, from != nil && from.Place.Group == name && from.Place.NodeID == best.NodeID && from.GetLastIndex() == 0:
		return true
	case from != nil:
		out.Derived = append(out.Derived, DerivedGroup{Group: name, From: from.Place.Group, NodeID: from.Place.NodeID, LastIndex: from.Index})
	default:
		out.Missing = append(out.Missing, name)
		if usable && slices.ContainsFunc(l.sources[k.GetName()], func(s *source) bool { return s.Place.Group == name && !s.IsWhole() }) {
			out.Incomplete = append(out.Incomplete, name)
		}
		return exists && !usable // the operator has to leave it out by name
	}
	return false
}
