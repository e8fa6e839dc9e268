package testkit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// appGroups are Raft groups of an app that are created and removed during the run. Each holds a key-value map, and has a client of its own.
type appGroups struct {
	world  *World
	rand   *rand.Rand
	groups []*appGroup
}

type appGroup struct {
	name    string
	members []*Node
	peers   []raftactor.Peer
	ended   bool
}

const (
	groupLife = 8 * time.Second
	// groupClient is the number of the first group's client.
	groupClient = 1000
)

// startGroups keeps count Raft groups of an app running. Each exists for a while on some of the nodes, and is then removed with its log and snapshots,
// as [node.Node.ForceRemoveGroup] does.
func startGroups(w *World, count int) {
	a := &appGroups{world: w, rand: w.SeededRand("groups")}
	w.onReady = append(w.onReady, a.ready)
	for range count {
		a.addLater()
	}
	w.Eventually("groups that ended are gone", 20*time.Second, func(View) error { return a.checkRemoved() })
}

func (a *appGroups) addLater() {
	a.world.After(time.Duration(a.rand.ExpFloat64()*float64(time.Second)), func() {
		if !a.world.chaos.faultsOver {
			a.add()
		}
	})
}

// add starts a group on up to three nodes that belong to the cluster.
func (a *appGroups) add() {
	w := a.world
	members := slices.DeleteFunc(slices.Clone(w.nodes), func(n *Node) bool { return !n.Up() || n.leaving || n.running == nil || n.running.ClusterID() == "" })
	a.rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	members = members[:min(len(members), 3)]
	if len(members) == 0 {
		a.addLater()
		return
	}
	g := &appGroup{name: "app" + strconv.Itoa(len(a.groups)), members: members}
	for _, n := range members {
		g.peers = append(g.peers, raftactor.Peer{NodeID: n.NodeID(), Replica: n.Replica(), Address: n.Address()})
	}
	a.groups = append(a.groups, g)
	w.Record(Event{Kind: "add group", Detail: fmt.Sprint(g.name, " ", g.peers)})
	for _, n := range members {
		a.spawn(n, g)
	}
	w.After(groupLife/4, g.provokeRefusal)
	a.runClient(w.Client(groupClient+len(a.groups)), g)
	w.After(groupLife/2+time.Duration(a.rand.ExpFloat64()*float64(groupLife/2)), func() { a.end(g) })
}

// ready continues with the groups of a node that was started again.
func (a *appGroups) ready(n *Node) {
	for _, g := range a.groups {
		switch {
		case !slices.Contains(g.members, n):
		case g.ended:
			a.remove(n, g)
		default:
			a.spawn(n, g)
		}
	}
}

func (a *appGroups) spawn(n *Node, g *appGroup) {
	if n.runsGroup(g.name) || n.running == nil || n.leaving {
		return
	}
	props, err := raftactor.Props(raftactor.Config{
		Group: g.name, Machine: newAppMachine, Store: n.running.Store(), Peers: g.peers, SnapshotThreshold: 10, SnapshotTrailing: 3,
	})
	if err == nil {
		_, err = n.Spawn(props, g.name)
	}
	if err != nil {
		a.world.failWorld("group %s on node %d: %v", g.name, n.ID(), err)
	}
}

// runClient lets one client write and read the group until it ends.
func (a *appGroups) runClient(c *Client, g *appGroup) {
	count := 0
	var next func(Outcome)
	next = func(Outcome) {
		a.world.After(time.Duration(c.rand.ExpFloat64()*float64(300*time.Millisecond)), func() {
			if g.ended || a.world.load.Over {
				return
			}
			n := g.members[c.rand.IntN(len(g.members))]
			if c.rand.IntN(3) == 0 {
				c.get(n, g.name, "k", next)
				return
			}
			count++
			c.put(n, g.name, "k", strconv.Itoa(count), next)
		})
	}
	next(OK)
}

// appMachine is a key-value map that refuses a Noop, with a text that protobuf can't encode.
type appMachine struct{ metadata.Machine }

func newAppMachine() consensus.Machine { return &appMachine{} }

func (m *appMachine) Apply(e consensus.Entry) (proto.Message, error) {
	if _, ok := e.Command.(*metadata.Noop); ok {
		return nil, &consensus.Refusal{Reason: "caf\xe9", Message: "caf\xe9"}
	}
	return m.Machine.Apply(e)
}

// provokeRefusal puts a refusal into a session of the group, and so into its snapshots.
func (g *appGroup) provokeRefusal() {
	n, name := g.members[0], actors.RaftName(g.name)
	n.Request(name, &consensus.OpenSession{}, time.Hour, func(answer any, _ error) {
		if session, ok := answer.(*consensus.Session); ok {
			n.Request(name, consensus.NewProposeOnce(session.GetId(), 1, &metadata.Noop{}), time.Hour, func(any, error) {})
		}
	})
}

func (a *appGroups) end(g *appGroup) {
	g.ended = true
	a.world.Record(Event{Kind: "end group", Detail: g.name})
	for _, n := range g.members {
		a.remove(n, g)
	}
	a.addLater()
}

// remove stops a node's replica and deletes its data. If the node is down, this happens after its next start.
func (a *appGroups) remove(n *Node, g *appGroup) {
	if !n.Up() || n.running == nil {
		return
	}
	life := n.host.Life()
	again := func() {
		a.world.After(10*time.Millisecond, func() { n.host.WhenAwake(life, func() { a.remove(n, g) }) })
	}
	if n.runsGroup(g.name) {
		n.System().Root.Stop(n.System().NewLocalPID(actors.RaftName(g.name)))
		again()
		return
	}
	ask := func(name string, message any, then func()) {
		n.Request(name, message, time.Hour, func(answer any, _ error) {
			if written, ok := answer.(*logstore.Written); ok && errors.Is(written.Err, logstore.ErrBusy) {
				again()
				return
			}
			n.host.WhenAwake(life, then)
		})
	}
	ask(actors.NameStore, &logstore.Open{Group: g.name}, func() {
		ask(actors.NameStore, &logstore.Write{GroupWrite: logstore.GroupWrite{Group: g.name, Remove: true}}, func() {
			ask(actors.NameSnapshots, &snapshots.Remove{Group: g.name}, func() {})
		})
	})
}

// checkRemoved ends the groups that still run, and returns an error for a group whose data was not deleted.
func (a *appGroups) checkRemoved() error {
	for _, g := range a.groups {
		if !g.ended {
			a.end(g)
		}
		for _, n := range g.members {
			if slices.Contains(n.disk.Groups(), g.name) {
				return fmt.Errorf("node %d still stores group %s", n.ID(), g.name)
			}
		}
	}
	return nil
}
