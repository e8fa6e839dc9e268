package joining

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// world runs the real bootstrap actors of several nodes on one goroutine in virtual time. It simulates the network, the remote, the
// disk, and the metadata group as one shared membership.
type world struct {
	*sim.World
	t     *testing.T
	disks int
	turns int
	nodes []*node
	meta  *consensus.Status // nil until a cluster is formed
	// crashAt stops the node with this number at this turn; -1: never.
	crashAt, crashNode int
}

type node struct {
	*sim.Host
	w          *world
	number     int
	address    string
	peers      []string
	store      *disk
	system     *actors.System
	cluster    string // cluster id that the remote announces
	ready      []string
	resolved   map[string]int      // number of actors.Resolve requests since the start, by address
	names      map[string][]string // addresses by name
	waiting    string              // latest reasons to wait
	members    *actors.Members
	known      *memoryFile       // of the known members; nil: the node has none, and forms a cluster at once
	subscriber *actor.PID        // of connections
	stale      *consensus.Status // status of the node's replica if it is behind the others
}

// disk keeps its content through crashes.
type disk struct {
	id     logstore.Identity
	groups []logstore.GroupWrite
	// failNext crashes the node before (1) or after (2) the next write.
	failNext int
	node     *node
}

func (d *disk) Identity() logstore.Identity { return d.id }

func (d *disk) SetIdentity(id logstore.Identity, groups []logstore.GroupWrite) error {
	when := d.failNext
	d.failNext = 0
	if when == 1 {
		d.node.crash()
		return nil
	}
	d.id, d.groups = id, groups
	if when == 2 {
		d.node.crash()
	}
	return nil
}

func newWorld(t *testing.T, count int) *world {
	w := &world{t: t, crashAt: -1}
	w.World = sim.New(sim.Config{Seed: 1, InOrder: true, AfterStep: w.crashIfDue})
	for i := range count {
		n := &node{Host: w.NewHost(), w: w, number: i, address: "n" + strconv.Itoa(i+1) + ":1"}
		n.store = w.emptyDisk(n)
		w.nodes = append(w.nodes, n)
	}
	for _, n := range w.nodes {
		for _, other := range w.nodes {
			n.peers = append(n.peers, other.address) // its own among them, as people write it
		}
	}
	return w
}

func (w *world) emptyDisk(n *node) *disk {
	w.disks++
	return &disk{node: n, id: logstore.Identity{NodeID: uint64(n.number + 1), DirectoryID: actors.ID{0: byte(n.number + 1), 15: byte(w.disks)}}}
}

// crashIfDue counts the steps.
func (w *world) crashIfDue() {
	w.turns++
	if w.turns == w.crashAt && w.nodes[w.crashNode].Up() {
		w.nodes[w.crashNode].crash()
		w.After(time.Second, w.nodes[w.crashNode].start)
	}
}

func (w *world) runUntil(what string, limit time.Duration, ok func() bool) {
	w.t.Helper()
	if w.RunUntil(ok, limit) {
		return
	}
	for _, n := range w.nodes {
		w.t.Logf("%s up=%v cluster=%q ready=%v", n.address, n.Up(), n.store.id.ClusterID, n.ready)
	}
	w.t.Fatalf("not within %v: %s (%v)", limit, what, w.Failure())
}

func (w *world) runFor(d time.Duration) {
	w.t.Helper()
	if w.RunFor(d); w.Failure() != nil {
		w.t.Fatal(w.Failure())
	}
}

func (w *world) allReady() bool {
	for _, n := range w.nodes {
		if !n.Up() || len(n.ready) == 0 {
			return false
		}
	}
	return true
}

// oneCluster fails the test unless every disk belongs to the same cluster, and returns the cluster id.
func (w *world) oneCluster() string {
	w.t.Helper()
	id := w.nodes[0].store.id.ClusterID
	for _, n := range w.nodes {
		if n.store.id.ClusterID != id || id == "" {
			w.t.Fatalf("%s belongs to %q, %s to %q", w.nodes[0].address, id, n.address, n.store.id.ClusterID)
		}
	}
	return id
}

// form creates the metadata group when the first node writes its initial state.
func (w *world) form(voters []*consensus.Peer) []logstore.GroupWrite {
	if w.meta == nil {
		w.meta = &consensus.Status{Group: actors.GroupMeta, Voters: voters, Leader: voters[0]}
	}
	return []logstore.GroupWrite{{Group: actors.GroupMeta}}
}

func (n *node) start() {
	if n.Up() {
		return
	}
	n.ready, n.resolved = nil, make(map[string]int)
	n.cluster = n.store.id.ClusterID
	n.system = n.Boot()
	life := n.Life()
	n.system.ProcessRegistry.Address = n.address
	n.system.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) { return &wire{from: n, life: life}, true })
	n.spawn(actor.PropsFromFunc(n.remote, actors.Named(actors.NameRemote)))
	n.spawn(actor.PropsFromFunc(n.metaGroup, actors.Named(actors.RaftName(actors.GroupMeta))))
	report := n.spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *Ready:
			n.ready = append(n.ready, m.ClusterID)
		case *Waiting:
			n.waiting = strings.Join(m.For, "; ")
		}
	}, actors.Named("report")))
	n.members = new(actors.Members)
	n.subscriber = nil
	cfg := Config{
		Members:     n.members,
		ClusterName: "test", Address: n.address, Peers: n.peers, Store: n.store,
		Remote: n.system.NewLocalPID(actors.NameRemote), Group: n.system.NewLocalPID(actors.RaftName(actors.GroupMeta)),
		InitialState: n.w.form, Report: report,
	}
	if n.known != nil {
		cfg.KnownMembers, cfg.FormAloneAfter = n.known, 4*time.Second
	}
	props, err := Props(cfg, MetadataRegistry)
	if err != nil {
		n.w.t.Fatal(err)
	}
	n.spawn(props)
}

func (n *node) spawn(p *actor.Props) *actor.PID {
	pid, err := n.system.Root.SpawnNamed(p, "any")
	if err != nil {
		n.w.t.Fatal(err)
	}
	return pid
}

func (n *node) crash() { n.Kill() }

func (n *node) wipe() { n.store = n.w.emptyDisk(n) }

func (n *node) info() *actors.PeerInfo {
	return &actors.PeerInfo{NodeID: n.store.id.NodeID, DirectoryID: n.store.id.DirectoryID, ClusterID: n.cluster, Address: n.address, Name: n.address}
}

// remote answers like the real one: with the node at the address, or with an error after a while.
func (n *node) remote(c actor.Context) {
	switch m := c.Message().(type) {
	case *actors.SetClusterID:
		n.cluster = m.ClusterID
		c.Respond(&actors.ClusterIDSet{})
	case *actors.SubscribePeers:
		n.subscriber = c.Sender()
	case *actors.Lookup:
		answer := &actors.LookedUp{Address: m.Address, Addresses: n.names[m.Address]}
		if answer.Addresses == nil {
			answer.Addresses = []string{m.Address}
		}
		c.Respond(answer)
	case *actors.Resolve:
		n.resolved[m.Address]++
		other := n.w.at(m.Address)
		if other == nil || !other.Up() {
			sender := c.Sender()
			actors.EnvOf(c).After(time.Second, sender, &actors.Resolved{Address: m.Address, Err: errors.New("no answer")})
			return
		}
		if other.subscriber != nil {
			other.system.Root.Send(other.subscriber, &actors.PeerUp{Peer: n.info()})
		}
		c.Respond(&actors.Resolved{Address: m.Address, Peer: other.info()})
	}
}

func (w *world) at(address string) *node {
	for _, n := range w.nodes {
		if n.address == address {
			return n
		}
	}
	return nil
}

// metaGroup simulates the Raft group with one shared membership that changes immediately.
func (n *node) metaGroup(c actor.Context) {
	m, request := n.w.meta, c.Message()
	if in, ok := request.(*actors.Inbound); ok {
		request = in.Message
	}
	switch msg := request.(type) {
	case *consensus.GetStatus:
		if m == nil || n.cluster == "" {
			c.Respond(consensus.NewFailed(consensus.CodeShuttingDown, "not running", nil))
			return
		}
		if n.stale != nil {
			m = n.stale
		}
		c.Respond(proto.Clone(m))
	case *consensus.ChangeMembership:
		for _, change := range msg.GetChanges() {
			m.Voters = without(m.Voters, change.GetPeer().GetReplica())
			m.Learners = without(m.Learners, change.GetPeer().GetReplica())
			switch change.GetKind() {
			case consensus.ChangeAddLearner:
				m.Learners = append(m.Learners, change.GetPeer())
			case consensus.ChangePromote:
				m.Voters = append(m.Voters, change.GetPeer())
			}
		}
		m.Leader = m.Voters[0]
		c.Respond(&consensus.MembershipChanged{Voters: m.Voters, Learners: m.Learners})
	}
}

func without(peers []*consensus.Peer, replica uint64) []*consensus.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p *consensus.Peer) bool { return p.GetReplica() == replica })
}

// wire delivers an encoded and decoded message to another node after a short delay, together with the sender's identity.
type wire struct {
	from *node
	life int
}

func (x *wire) SendUserMessage(pid *actor.PID, message any) {
	_, msg, sender := actor.UnwrapEnvelope(message)
	to := x.from.w.at(pid.Address)
	info, payload := x.from.info(), proto.Clone(msg.(proto.Message))
	x.from.w.After(time.Millisecond, func() {
		if to == nil || !to.Up() || x.from.Life() != x.life {
			return
		}
		var delivered any = payload
		if actors.Reserved(pid.Id) {
			delivered = &actors.Inbound{Peer: info, Class: actors.Control, Message: payload}
		}
		process, _ := to.system.ProcessRegistry.GetLocal(pid.Id)
		process.SendUserMessage(pid, &actor.MessageEnvelope{Message: delivered, Sender: sender})
	})
}

func (x *wire) SendSystemMessage(*actor.PID, any) {}
func (x *wire) Stop(*actor.PID)                   {}

// MetadataRegistry is registry.Metadata, which tests inside this package can't import.
var MetadataRegistry Registry
