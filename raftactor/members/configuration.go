package members

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Max is the largest number of replicas in a group. A replica's guard accepts snapshots of every configuration of that size.
const Max = 96

// Configuration is the configuration of a group as of an index: that of a snapshot, with all changes applied since. Reset it before use.
type Configuration struct {
	State *raftpb.ConfState
	Index uint64
	// book is the group's address book: the replicas that configuration changes added, with their addresses at that time. It is part of the replicated
	// state.
	book map[uint64]*consensus.Peer
	// added has the indexes at which replicas were added, of changes after the snapshot.
	added map[uint64]uint64
}

// Reset sets the configuration of a snapshot.
func (c *Configuration) Reset(ref *logstore.SnapshotRef) error {
	peers, err := wire.DecodePeers(ref.Peers)
	if err != nil {
		return err
	}
	c.State, c.Index, c.book, c.added = ref.ConfState, ref.Index, make(map[uint64]*consensus.Peer), make(map[uint64]uint64)
	for _, p := range peers {
		c.book[p.GetReplica()] = p
	}
	if c.State == nil {
		c.State = &raftpb.ConfState{}
	}
	return nil
}

// Apply sets the configuration after the change at an index. added are the replicas that the change adds.
func (c *Configuration) Apply(index uint64, state *raftpb.ConfState, added []*consensus.Peer) {
	c.State, c.Index = state, index
	for _, p := range added {
		c.book[p.GetReplica()], c.added[p.GetReplica()] = p, index
	}
	maps.DeleteFunc(c.book, func(id uint64, _ *consensus.Peer) bool { return !c.Member(id) })
}

// CanStartFrom reports whether a member can start from a snapshot: its configuration contains the member, and it is not older than the change that added it last. From an
// older one, a replica that was removed and added again would see configurations in which it was a voter, without what it had acknowledged then.
func (c *Configuration) CanStartFrom(ref *logstore.SnapshotRef, id uint64) bool {
	return InConfState(ref.ConfState, id) && ref.Index >= c.added[id]
}

// Voters returns the voters of both halves of a joint configuration, in ascending order.
func (c *Configuration) Voters() []uint64 {
	return union(c.State.GetVoters(), c.State.GetVotersOutgoing())
}

// Learners returns the learners, and the voters that become learners at the end of a joint configuration, in ascending order.
func (c *Configuration) Learners() []uint64 {
	return union(c.State.GetLearners(), c.State.GetLearnersNext())
}

// Members returns all replicas, in ascending order.
func (c *Configuration) Members() []uint64 { return union(c.Voters(), c.Learners()) }

func union(a, b []uint64) []uint64 {
	ids := slices.Concat(a, b)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Voter reports whether a replica is a voter of the incoming configuration, as a new leader must be.
func (c *Configuration) Voter(id uint64) bool { return slices.Contains(c.State.GetVoters(), id) }

// Learner reports whether a replica is a learner.
func (c *Configuration) Learner(id uint64) bool { return slices.Contains(c.Learners(), id) }

// Member reports whether a replica is in the configuration.
func (c *Configuration) Member(id uint64) bool {
	return slices.Contains(c.Voters(), id) || c.Learner(id)
}

// Joint reports whether the configuration is a joint one, between two others.
func (c *Configuration) Joint() bool { return len(c.State.GetVotersOutgoing()) > 0 }

// Peer returns a replica as it was added, nil if that is unknown.
func (c *Configuration) Peer(id uint64) *consensus.Peer { return c.book[id] }

// Peers returns the address book, in ascending order of replica ids.
func (c *Configuration) Peers() []*consensus.Peer {
	out := make([]*consensus.Peer, 0, len(c.book))
	for _, id := range slices.Sorted(maps.Keys(c.book)) {
		out = append(out, c.book[id])
	}
	return out
}

// Change builds a configuration change and checks it against this configuration. RawNode accepts no second change before the first is applied, so the change
// will be applied to the same configuration. origin and number identify the proposal.
func (c *Configuration) Change(changes []*consensus.Change, origin, number uint64) (*raftpb.ConfChangeV2, error) {
	if len(changes) == 0 || len(changes) > changesMax {
		return nil, fmt.Errorf("%d changes: want 1 to %d", len(changes), changesMax)
	}
	cx := &wire.ChangeContext{Format: wire.EntryFormat, Origin: origin, Number: number}
	for _, change := range changes {
		if change.GetKind() == consensus.ChangeAddLearner {
			cx.Peers = append(cx.Peers, change.GetPeer())
		}
	}
	if n, added := len(c.Members()), len(cx.Peers); added > 0 && n+added > Max {
		return nil, fmt.Errorf("the group has %d replicas, and %d more would exceed the limit of %d: remove some first", n, added, Max)
	}
	cc := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionAuto.Enum()}
	for _, change := range changes {
		id := change.GetPeer().GetReplica()
		kind, err := c.kind(change.GetKind(), change.GetPeer())
		if err != nil {
			return nil, fmt.Errorf("replica %d: %w", id, err)
		}
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)})
	}
	if err := CheckChange(c.State, cc); err != nil {
		return nil, err
	}
	data, err := proto.Marshal(cx)
	if err != nil {
		return nil, err
	}
	cc.Context = data
	return cc, nil
}

// CountNodes returns how many nodes have a replica before and after the changes. During a replacement, a node may have several.
func (c *Configuration) CountNodes(changes []*consensus.Change) (before, after int) {
	book := maps.Clone(c.book)
	before = countNodes(book)
	for _, change := range changes {
		switch p := change.GetPeer(); change.GetKind() {
		case consensus.ChangeAddLearner:
			book[p.GetReplica()] = p
		case consensus.ChangeRemove:
			delete(book, p.GetReplica())
		}
	}
	return before, countNodes(book)
}

func countNodes(book map[uint64]*consensus.Peer) int {
	nodes := make(map[uint64]struct{}, len(book))
	for _, p := range book {
		nodes[p.GetNodeId()] = struct{}{}
	}
	return len(nodes)
}

func (c *Configuration) kind(kind consensus.ChangeKind, p *consensus.Peer) (raftpb.ConfChangeType, error) {
	id := p.GetReplica()
	if !wire.ValidReplica(id) {
		return 0, errors.New("the id is reserved")
	}
	switch kind {
	case consensus.ChangeAddLearner:
		if c.Member(id) {
			return 0, errors.New("it is a member already")
		}
		if p.GetNodeId() == 0 || p.GetAddress() == "" {
			return 0, errors.New("a learner needs node id and address")
		}
		return raftpb.ConfChangeAddLearnerNode, nil
	case consensus.ChangePromote:
		if !c.Learner(id) {
			return 0, errors.New("it is not a learner: add it as one first")
		}
		return raftpb.ConfChangeAddNode, nil
	case consensus.ChangeDemote:
		if !c.Voter(id) {
			return 0, errors.New("it is not a voter")
		}
		return raftpb.ConfChangeAddLearnerNode, nil
	case consensus.ChangeRemove:
		if !c.Member(id) {
			return 0, errors.New("it is not a member")
		}
		return raftpb.ConfChangeRemoveNode, nil
	}
	return 0, fmt.Errorf("unknown kind of change %d", kind)
}
