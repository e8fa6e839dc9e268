package testkit

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// observer subscribes to the Raft groups and the membership of every node, and passes their events to package check. It receives an event
// in the turn in which it is sent, so it does not change the schedule.
type observer struct {
	world         *World
	groups        map[groupID]*check.Raft
	tables        map[string]*check.Metadata // by cluster
	onMetadata    func(*consensus.Applied)   // sees each command of the metadata once, in order; may be nil
	subscriptions map[*Node]*subscription
	detector      *check.Detector
	ofApps        *appSnapshots
	entries       map[uint64]bool // the ids of the applied entries of durable kinds

	cluster        string // the first one that was formed
	initialMembers []byte // the initial configuration, as the first node has it
	separate       bool   // more than one cluster is expected
}

// groupID tells groups of one name apart that belong to different clusters.
type groupID struct{ cluster, group string }

// subscription receives the events of one life of a node.
type subscription struct {
	observer *observer
	node     *Node
	life     int
	actors   map[string]bool // that were asked for their events
	applied  map[string]uint64
	members  *check.Members
	restored map[string]int // snapshots that a group began with since the faults ended
}

const (
	observeEvery = 100 * time.Millisecond
	// subscriberPrefix comes before the name of the actor whose events a subscription gets.
	subscriberPrefix = "observer/"
	// snapshotRestored is counted whenever a replica starts or goes on from a snapshot.
	snapshotRestored = "snapshot restored"
	// maxRestored is how many snapshots a replica may need after the faults have ended: its own, that of the leader, and more if it is removed and added again.
	maxRestored = 5
	// maxLoss is the loss of datagrams above which failure detection is not checked.
	maxLoss = 0.05
)

func newObserver(w *World) *observer {
	return &observer{
		world: w, groups: make(map[groupID]*check.Raft), tables: make(map[string]*check.Metadata), subscriptions: make(map[*Node]*subscription),
		detector: check.NewDetector(w.Fail), entries: make(map[uint64]bool), ofApps: newAppSnapshots(w),
	}
}

// group returns a group of the cluster that was formed first.
func (o *observer) group(name string) *check.Raft { return o.groupIn(o.cluster, name) }

func (o *observer) groupIn(cluster, name string) *check.Raft {
	id := groupID{cluster, name}
	g := o.groups[id]
	if g == nil {
		var table *check.Metadata
		if name == actors.GroupMeta {
			table = o.tableIn(cluster)
		}
		g = check.NewRaft(name, table, o.world.Fail)
		o.groups[id] = g
	}
	return g
}

func (o *observer) table() *check.Metadata { return o.tableIn(o.cluster) }

func (o *observer) tableIn(cluster string) *check.Metadata {
	t := o.tables[cluster]
	if t == nil {
		t = check.NewMetadata(o.world.Fail)
		o.tables[cluster] = t
	}
	return t
}

// groupOf returns a node's group of that name.
func (o *observer) groupOf(n *Node, name string) *check.Raft {
	cluster := n.disk.ClusterID()
	if o.cluster == "" && cluster != "" {
		o.cluster = cluster
	}
	return o.groupIn(cluster, name)
}

// currentSubscription is the subscription to a node's present life, nil for none.
func (o *observer) currentSubscription(n *Node) *subscription {
	if s := o.subscriptions[n]; s != nil && s.life == n.host.Life() {
		return s
	}
	return nil
}

func (n *Node) asReplica() check.Replica { return check.Replica{Node: n.ID(), ID: n.Replica()} }

// disk returns what observes a node's disk.
func (o *observer) disk(n *Node) disk.Observer {
	snapshotted := func(ref logstore.SnapshotRef) {
		peers, _ := wire.DecodePeers(ref.Peers) // damage is a snapshot without addresses
		known := make([]uint64, len(peers))
		for i, p := range peers {
			known[i] = p.GetReplica()
		}
		if o.ofApps.covers(ref.Group) {
			o.ofApps.compare(n, ref)
			ref.Checksum, ref.Size = 0, 0
		}
		o.groupOf(n, ref.Group).Snapshotted(n.ID(), ref, known)
	}
	// A file of a group that has no log on the node counts once a log begins with it. A repair
	// stores groups of a backup before it knows which of them it will use.
	type place struct {
		group       string
		index, term uint64
	}
	unused := map[place]logstore.SnapshotRef{}
	return disk.Observer{
		Write: func(write *logstore.GroupWrite) {
			if s := write.Snapshot; s != nil {
				at := place{write.Group, s.Index, s.Term}
				if ref, found := unused[at]; found && ref.Checksum == s.Checksum {
					snapshotted(ref)
				}
				delete(unused, at)
			}
			g := o.groupOf(n, write.Group)
			if n.disk.Model().Quota > 0 || n.budgeted {
				g.SmallDisk()
			}
			g.Written(n.asReplica(), write, n.disk)
		},
		Batch: func(writes []logstore.GroupWrite) {
			for i := range writes {
				if writes[i].Snapshot != nil {
					o.groupOf(n, writes[i].Group).Installed(n.asReplica(), n.disk)
				}
			}
		},
		Snapshot: func(ref logstore.SnapshotRef) {
			n.snapshots++
			if n.disk.State(ref.Group).LastIndex == 0 {
				unused[place{ref.Group, ref.Index, ref.Term}] = ref
			} else {
				snapshotted(ref)
			}
		},
	}
}

// watch periodically checks what sends no events, and subscribes to new actors.
func (o *observer) watch() {
	for _, n := range o.world.nodes {
		if n.Up() && !n.Paused() {
			o.subscribe(n)
			for _, name := range n.disk.Groups() {
				o.groupOf(n, name).CheckLog(n.asReplica(), n.disk)
			}
		}
	}
	o.checkDetector()
	o.checkClusters()
	o.world.After(observeEvery, o.watch)
}

func (o *observer) subscribe(n *Node) {
	o.subscribeTo(n, actors.NameSwim)
	o.subscribeTo(n, actors.RaftName(o.world.mainGroup()))
	for _, g := range n.disk.Groups() {
		o.subscribeTo(n, actors.RaftName(g))
	}
}

func (o *observer) subscribeTo(n *Node, name string) {
	s := o.currentSubscription(n)
	if s == nil {
		s = &subscription{
			observer: o, node: n, life: n.host.Life(), actors: make(map[string]bool), applied: make(map[string]uint64), restored: make(map[string]int),
			members: check.NewMembers(n.ID(), o.world.Fail),
		}
		o.subscriptions[n] = s
		o.detector.Disturbed(n.ID(), o.world.Now()) // a quick restart falls between two calls of checkDetector
	}
	process, there := n.System().ProcessRegistry.GetLocal(name)
	if !there || s.actors[name] {
		return
	}
	s.actors[name] = true
	var request any = &consensus.Subscribe{}
	if name == actors.NameSwim {
		request = &membership.Subscribe{}
	}
	subscriber, _ := n.System().ProcessRegistry.Add(s, subscriberPrefix+name)
	process.SendUserMessage(n.System().NewLocalPID(name), &actor.MessageEnvelope{Message: request, Sender: subscriber})
}

// SendUserMessage handles an event.
func (s *subscription) SendUserMessage(subscriber *actor.PID, message any) {
	o := s.observer
	switch m := actor.UnwrapEnvelopeMessage(message).(type) {
	case *consensus.Applied:
		after := s.applied[m.Entry.Group]
		s.applied[m.Entry.Group] = m.Entry.Index
		if e, ok := m.Entry.Command.(*durable.Entry); ok && m.Err == nil {
			o.onEntry(e)
		}
		g := o.groupOf(s.node, m.Entry.Group)
		if o.onMetadata != nil && g == o.group(actors.GroupMeta) && m.Entry.Index > g.Last() {
			o.onMetadata(m)
		}
		if o.world.machine != nil && m.Entry.Group == machineGroup {
			m = o.world.machine.onApplied(m)
		}
		g.Applied(s.node.ID(), after, m)
	case *consensus.Restored:
		s.applied[m.Group] = m.Index
		if m.Index > 1 { // a group begins with an empty one
			o.world.Count(snapshotRestored)
		}
		if o.world.chaos.faultsOver {
			if s.restored[m.Group]++; s.restored[m.Group] > maxRestored {
				o.world.Fail("raft: a snapshot is enough to catch up", "group %s: node %d began with its snapshot %d since the faults ended, at index %d", m.Group, s.node.ID(), s.restored[m.Group], m.Index)
			}
		}
	case *consensus.Subscribed:
		if group, ok := strings.CutPrefix(subscriber.GetId(), subscriberPrefix+actors.RaftPrefix); ok {
			s.applied[group] = m.GetApplied()
		}
	case *consensus.LeaderChanged:
		o.groupOf(s.node, m.GetGroup()).Led(m)
		if m.GetLeader() == nil {
			o.groupOf(s.node, m.GetGroup()).Leaderless(s.node.ID())
		}
	case *membership.Snapshot, *membership.Joined, *membership.Updated, *membership.Suspected, *membership.Left, *membership.Recovered:
		s.members.Event(m)
	case *membership.Died:
		s.members.Event(m)
		o.onDeclaredDead(s.node, m.GetMember())
	}
}

// onEntry shows the workloads each entry of a durable kind when it is first applied.
func (o *observer) onEntry(e *durable.Entry) {
	if o.entries[e.GetId()] {
		return
	}
	o.entries[e.GetId()] = true
	if o.world.sums != nil {
		o.world.sums.Observe(e)
	}
	if o.world.calls != nil {
		o.world.calls.Observe(e)
	}
}

// SendSystemMessage ignores what protoactor sends.
func (s *subscription) SendSystemMessage(*actor.PID, any) {}

// Stop does nothing: a subscription ends with its node's life.
func (s *subscription) Stop(*actor.PID) {}

// onTurn sees each message before an actor handles it. It subscribes to Raft groups and memberships that start, and checks that what a replica
// confirms to another one is durable.
func (o *observer) onTurn(h *world.Host, name string, message any) {
	switch m := actor.UnwrapEnvelopeMessage(message).(type) {
	case *actor.Started:
		if group, ok := strings.CutPrefix(name, actors.RaftPrefix); name == actors.NameSwim || ok && !strings.Contains(group, "/") {
			if s := o.currentSubscription(o.world.nodes[h.ID()-1]); s != nil {
				delete(s.actors, name) // a group that was stopped has lost its subscribers
			}
			o.subscribeTo(o.world.nodes[h.ID()-1], name)
		}
	case *consensus.ChangeMembership:
		if name == meta {
			o.world.chaos.noteChange(m)
		}
	case *snapshots.Send:
		o.groupOf(o.world.nodes[h.ID()-1], m.Ref.Group).Sending(h.ID(), m.To.GetAddress(), m.Token)
	case *snapshots.Sent:
		o.onSent(o.world.nodes[h.ID()-1], m)
	case *actors.Inbound:
		if step, ok := m.Message.(*raftactor.Step); ok && strings.HasPrefix(name, actors.RaftPrefix) {
			o.onStep(o.world.nodes[h.ID()-1], name[len(actors.RaftPrefix):], m.Peer, step)
		}
	}
}

// onSent checks the result of a snapshot transfer to another node.
func (o *observer) onSent(n *Node, m *snapshots.Sent) {
	switch {
	case m.Err == nil:
		o.groupOf(n, m.Ref.Group).Sent(n.asReplica(), m.Token, m.Ref, n.disk)
	case errors.Is(m.Err, snapshots.ErrNotFound) && !n.disk.Damaged():
		o.groupOf(n, m.Ref.Group).NotFound(n.ID(), m.Token, m.Ref)
	}
}

func (o *observer) onStep(to *Node, group string, peer *actors.PeerInfo, step *raftactor.Step) {
	from := check.Replica{ID: peer.Replica()}
	var log check.Log
	if n := o.world.nodeAt(peer.Address); n != nil {
		if from.Node = n.ID(); n.Replica() == from.ID {
			log = n.disk
		}
	}
	g := o.groupOf(to, group)
	for _, m := range step.GetMessages() {
		g.Received(to.ID(), from, m, log)
	}
}

// onDeclaredDead checks whether a node that runs was declared dead without a reason.
func (o *observer) onDeclaredDead(by *Node, m *membership.Member) {
	w := o.world
	w.Notify(Event{Kind: "declared dead", Node: int(m.GetNodeId()), From: by.ID()}) //nolint:gosec // node ids are small
	subject := o.onlyNode(m.GetNodeId())
	if subject == nil || !subject.Up() || subject.disk.Generation() != m.GetGeneration() || w.net.Model().Loss > maxLoss {
		return
	}
	o.detector.DeclaredDead(by.ID(), subject.ID(), w.Now())
}

// onlyNode is the one node with a node id; nil where there are clones.
func (o *observer) onlyNode(id uint64) *Node {
	var found *Node
	for _, n := range o.world.nodes {
		if n.NodeID() == id {
			if found != nil {
				return nil
			}
			found = n
		}
	}
	return found
}

// checkDetector records which nodes are disturbed at this moment, and checks that nodes which are down are noticed.
func (o *observer) checkDetector() {
	w := o.world
	now := w.Now()
	for i, a := range w.nodes {
		if !a.Up() || a.Paused() || a.stopped() {
			o.detector.Disturbed(a.ID(), now)
		}
		if !a.Up() || !a.Paused() {
			o.detector.Up(a.ID(), a.Up(), now)
		}
		for _, b := range w.nodes[i+1:] {
			if a.Up() && b.Up() && !w.net.Connected(a.ID(), b.ID()) {
				o.detector.Disturbed(a.ID(), now)
				o.detector.Disturbed(b.ID(), now)
			}
		}
	}
	if w.net.Model().Loss > maxLoss {
		return
	}
	for _, gone := range w.nodes {
		if gone.Up() || o.onlyNode(gone.NodeID()) != gone {
			continue
		}
		for _, n := range w.nodes {
			if s := o.currentSubscription(n); s != nil && n.Up() {
				o.detector.Sees(n.ID(), gone.ID(), s.members.Member(gone.NodeID()).GetState(), now)
			}
		}
	}
}

// checkClusters checks that nodes which list each other as peers never form two clusters. A cluster that only lost disks belonged to doesn't count.
func (o *observer) checkClusters() {
	for _, n := range o.world.nodes {
		id := n.disk.ClusterID()
		if id == "" || o.separate {
			continue
		}
		if id != o.cluster {
			if i := slices.IndexFunc(o.world.nodes, func(m *Node) bool { return m.disk.ClusterID() == o.cluster }); o.cluster != "" && i >= 0 {
				o.world.Fail("bootstrap: one cluster", "node %d belongs to cluster %s, and node %d to %s", i+1, o.cluster, n.ID(), id)
				return
			}
			o.cluster, o.initialMembers = id, nil
		}
		switch {
		case o.initialMembers == nil:
			o.initialMembers = n.disk.Identity().InitialConfig
		case !bytes.Equal(o.initialMembers, n.disk.Identity().InitialConfig):
			o.world.Fail("bootstrap: one cluster", "node %d knows other initial members of cluster %s than the node that was first in it", n.ID(), id)
		}
	}
}

// SeparateClusters allows the nodes of this world to form more than one cluster. Each is checked on its own.
func (w *World) SeparateClusters() { w.observed.separate = true }
