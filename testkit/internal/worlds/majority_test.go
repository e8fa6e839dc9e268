package worlds_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// electionLimit is the time within which a surviving majority commits again.
const electionLimit = 15 * time.Second

// TestMajorityElects goes through all short histories of joins, promotions and removals in which one node is away. Then all nodes
// but a majority of the voters are lost, and that majority must elect a leader. Each majority gets a world of its own.
func TestMajorityElects(t *testing.T) {
	histories := newMemberHistory().continuations(await.ScaleLong(2, 4))
	for sort, bare := range map[string]bool{"bare groups": true, "full nodes": false} {
		t.Run(sort, func(t *testing.T) {
			for _, h := range histories {
				t.Run(h.String(), func(t *testing.T) {
					t.Parallel()
					for _, survivors := range h.majorities() {
						g := newChangingGroup(bare, world.SeededRand(1, fmt.Sprint(h, survivors)))
						if err := g.play(h, func() { g.keepOnly(survivors) }); err != nil {
							t.Errorf("survivors %v: %v", survivors, err)
						}
					}
				})
			}
		})
	}
}

// Nodes 4 and 5 have a leader without node 3, which knows neither of them and has nobody left to ask.
func TestNodeThatKnowsNoMemberIsNotCalledDown(t *testing.T) {
	h := newMemberHistory(memberStep{away: 3}, memberStep{join: 4}, memberStep{join: 5}, memberStep{promote: 4, remove: 1}, memberStep{promote: 5, remove: 2})
	g := &changingGroup{name: actors.GroupMeta, command: &metadata.Noop{}}
	err := g.play(h, func() {
		w := g.w
		inside.Of(w).ExcuseMembership()
		w.Node(3).Restart()
		w.RunFor(30 * time.Second)
		answer, err := w.Node(4).Ask(actors.NameNode, &node.GetDiagnosis{}, 5*time.Second)
		status, ok := answer.(*client.Diagnosis)
		callsItDown := func(f client.Finding) bool { return f.Cause == client.CauseNodeDown && slices.Contains(f.Nodes, 3) }
		w.Require("the status doesn't say to start a node that runs", ok && !slices.ContainsFunc(status.Findings, callsItDown), "%+v, %v", answer, err)

		leader := w.AwaitLeader(time.Second)
		other := w.Node(4 + 5 - leader.ID())
		_, err = consensus.Reply[*consensus.LeadershipTransferred](g.ask(leader.ID(), &consensus.TransferLeadership{ToReplica: other.Replica()}))
		w.Require("the leadership moves", err == nil, "%v", err)
		g.commitThrough(3)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// changingGroup plays a memberHistory: with the metadata of full nodes, or with a bare group, which has no membership around it.
type changingGroup struct {
	w       *testkit.World
	bare    bool
	name    string
	command proto.Message

	cutOff    bool // the node that is away keeps running
	compacts  bool // it needs a snapshot when it returns
	powerLoss bool // the survivors start again from what is on their disks

	oneWay time.Duration // the least latency of the network, or 0 for the default

	past  memberHistory
	peers map[int][]string // of the nodes that have joined: the members at that time
}

func newChangingGroup(bare bool, r *rand.Rand) *changingGroup {
	g := &changingGroup{bare: bare, name: actors.GroupMeta, command: &metadata.Noop{}, cutOff: r.IntN(3) == 0, compacts: r.IntN(3) == 0, powerLoss: r.IntN(3) == 0}
	if bare {
		g.name, g.command = "counter", wrapperspb.Int64(1)
	}
	return g
}

// play runs a world through a history, and then calls end.
func (g *changingGroup) play(h memberHistory, end func()) error {
	g.past, g.peers = newMemberHistory(), map[int][]string{}
	s := testkit.Scenario{For: time.Millisecond, ActorsOnly: g.bare, Configure: g.configure}
	s.Net.Latency.Min = g.oneWay
	if g.bare {
		s.OnReady = g.spawn
	}
	s.Setup = func(w *testkit.World) {
		g.w = w
		g.settle()
		for _, step := range h.steps {
			if w.Failure() == nil {
				g.take(step)
			}
		}
		if w.Failure() == nil {
			end()
		}
	}
	return testkit.Find(s, 1)
}

func (g *changingGroup) snapshotThreshold() uint64 {
	if g.compacts {
		return 2
	}
	return 1000
}

func (g *changingGroup) configure(id int, cfg *node.Config) {
	cfg.Raft.TargetVoters, cfg.Raft.SnapshotThreshold = config.AutopilotOff, g.snapshotThreshold()
	if peers := g.peers[id]; peers != nil {
		cfg.Peers = peers
	}
}

func (g *changingGroup) spawn(w *testkit.World, n *testkit.Node) {
	cfg := raftactor.Config{
		Group: g.name, Machine: func() consensus.Machine { return &stage.Counter{} }, Store: n.Running().Store(),
		SnapshotThreshold: g.snapshotThreshold(), SnapshotTrailing: 1,
	}
	for _, first := range w.Nodes()[:3] {
		if n.ID() <= 3 {
			cfg.Peers = append(cfg.Peers, raftactor.Peer{NodeID: first.NodeID(), Replica: first.Replica(), Address: first.Address()})
		}
	}
	props, err := raftactor.Props(cfg)
	if err == nil {
		_, err = n.Spawn(props, g.name)
	}
	w.Require("the replica starts", err == nil, "%v", err)
}

func (g *changingGroup) ask(id int, message any) (any, error) {
	return g.w.Node(id).Ask(actors.RaftName(g.name), message, 2*time.Second)
}

// present returns the members other than the one that is away.
func (g *changingGroup) present() []int {
	return slices.DeleteFunc(g.past.members(), func(id int) bool { return id == g.past.away })
}

// commitThrough repeats a command until it is answered. By then the node has applied all that was committed before.
func (g *changingGroup) commitThrough(id int) {
	stage.Until(g.w, fmt.Sprintf("node %d has a leader", id), electionLimit, func() error {
		if _, err := consensus.Reply[proto.Message](g.ask(id, consensus.NewPropose(g.command))); err != nil {
			return err
		}
		_, err := consensus.Reply[*consensus.ReadIndexed](g.ask(id, &consensus.ReadIndex{}))
		return err
	})
}

func (g *changingGroup) settle() {
	for _, id := range g.present() {
		g.commitThrough(id)
	}
}

func (g *changingGroup) take(s memberStep) {
	w := g.w
	var changes []*consensus.Change
	switch {
	case s.away != 0 && g.cutOff:
		w.Net().Isolate(s.away)
	case s.away != 0:
		w.Node(s.away).Crash(testkit.KeepPageCache)
	case s.join != 0:
		changes = g.join(w.AddNode())
	}
	if s.promote != 0 {
		changes = append(changes, &consensus.Change{Kind: consensus.ChangePromote, Peer: w.Node(s.promote).Peer()})
	}
	if s.remove != 0 {
		changes = append(changes, &consensus.Change{Kind: consensus.ChangeRemove, Peer: w.Node(s.remove).Peer()})
	}
	g.past = g.past.then(s)
	if len(changes) > 0 {
		g.change(changes)
	}
	if s.remove != 0 {
		w.Node(s.remove).Crash(testkit.KeepPageCache)
	}
	if s.away != 0 || s.join != 0 || s.remove != 0 { // the end of a history may follow right after a promotion
		g.settle()
	}
}

// join starts a new node, and returns the change that adds it. A full node asks for that itself.
func (g *changingGroup) join(n *testkit.Node) []*consensus.Change {
	for _, id := range g.past.members() {
		g.peers[n.ID()] = append(g.peers[n.ID()], g.w.Node(id).Address())
	}
	if g.past.away != 0 && g.cutOff {
		g.w.Net().Isolate(g.past.away)
	}
	n.Restart()
	if !g.bare {
		return nil
	}
	return []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: n.Peer()}}
}

func (g *changingGroup) change(changes []*consensus.Change) {
	var err error
	stage.Until(g.w, "the change is taken", electionLimit, func() error {
		_, err = consensus.Reply[*consensus.MembershipChanged](g.ask(g.present()[0], &consensus.ChangeMembership{Changes: changes}))
		if errors.Is(err, consensus.ErrBusy) {
			return err
		}
		return nil
	})
	g.w.Require("the change is answered", err == nil, "%v", err)
}

// keepOnly loses all nodes but the survivors, which must then commit. Only now does the node that was away return.
func (g *changingGroup) keepOnly(survivors []int) {
	w := g.w
	for _, n := range w.Nodes() {
		if !slices.Contains(survivors, n.ID()) || g.powerLoss {
			n.Crash(testkit.LoseUnsynced)
		}
	}
	inside.Of(w).ExcuseMembership()
	w.Net().ClearFaults()
	for _, id := range survivors {
		if n := w.Node(id); !n.Up() {
			n.Restart()
		}
	}
	for _, id := range survivors {
		g.commitThrough(id)
	}
}
