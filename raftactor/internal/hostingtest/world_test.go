//go:build long

package hostingtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// kinds plays the part of the metadata and of the partition managers: it says which replicas are wanted, and hears when the members of a group are these.
type kinds struct {
	w      *testkit.World
	groups map[string]*kindGroup
	delay  func(n *testkit.Node) time.Duration // until a node knows of a change
}

type kindGroup struct {
	wanted  []consensus.HostedReplica
	version uint64
	settled uint64
	deleted bool
}

// The real metadata don't know kinds with such ids.
const group = "cart.1000000000.0"

// play runs a script on a cluster whose nodes have a manager.
func play(t *testing.T, s testkit.Scenario, script func(*testkit.World, *kinds)) {
	t.Helper()
	k := &kinds{}
	script0 := s.Setup
	s.For = time.Millisecond
	s.OnReady = func(_ *testkit.World, n *testkit.Node) { k.manage(n) }
	s.Setup = func(w *testkit.World) {
		*k = kinds{w: w, groups: make(map[string]*kindGroup), delay: func(*testkit.Node) time.Duration { return 0 }}
		if script0 != nil {
			script0(w)
		}
		w.AwaitLeader(10 * time.Second)
		script(w, k)
		w.Linearizable(testkit.KVModel)
	}
	testkit.Run(t, s)
}

// send makes a manager send its list.
type send struct{ list *consensus.HostGroups }

// manage starts a node's manager.
func (k *kinds) manage(n *testkit.Node) {
	_, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameGroups), k.list(n))
		case *send:
			ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameGroups), m.list)
		case *consensus.GroupSettled:
			if g := k.groups[m.Group]; g != nil && m.Version == g.version && g.settled < g.version {
				g.settled = g.version
				k.announce()
			}
		}
	}), "manager")
	k.w.Require("the manager starts", err == nil, "node %d: %v", n.ID(), err)
}

// list returns what a node's manager knows now.
func (k *kinds) list(n *testkit.Node) *consensus.HostGroups {
	known, deleted := make(map[string]consensus.HostedGroup), make(map[string]bool)
	out := &consensus.HostGroups{Locate: func(name string) (consensus.HostedGroup, bool) { return known[name], !deleted[name] }}
	var names []string
	for name := range k.groups {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		g := k.groups[name]
		if deleted[name] = g.deleted; g.deleted {
			continue
		}
		known[name] = consensus.HostedGroup{Group: name, Version: g.version, SettledVersion: g.settled, Replicas: g.wanted, Machine: newRegisters}
		if slices.ContainsFunc(g.wanted, func(r consensus.HostedReplica) bool { return r.Peer.GetReplica() == n.Replica() }) {
			out.Groups = append(out.Groups, known[name])
		}
	}
	return out
}

// announce sends the present state to all managers.
func (k *kinds) announce() {
	for _, n := range k.w.Nodes() {
		if !n.Up() {
			continue
		}
		list, system := k.list(n), n.System()
		k.w.After(k.delay(n), func() {
			if n.Up() && n.System() == system {
				system.Root.Send(system.NewLocalPID("manager"), &send{list})
			}
		})
	}
}

// want wants replicas of a group on these nodes. All of them serve it, unless the id is negative.
func (k *kinds) want(name string, nodes ...int) {
	g := k.groups[name]
	if g == nil {
		g = &kindGroup{}
		k.groups[name] = g
	}
	g.version++
	g.wanted = nil
	for _, id := range nodes {
		g.wanted = append(g.wanted, consensus.HostedReplica{Peer: k.w.Node(max(id, -id)).Peer(), CanLead: id > 0})
	}
	k.announce()
}

func (k *kinds) delete(name string) {
	k.groups[name].deleted = true
	k.announce()
}

// settled waits until the members of a group are the wanted replicas.
func (k *kinds) settled(name string, limit time.Duration) {
	g := k.groups[name]
	k.w.Await("the group settles", limit, func(testkit.View) error {
		if g.settled < g.version {
			return fmt.Errorf("version %d, settled is %d", g.version, g.settled)
		}
		return nil
	})
}

// hosted returns what a node says of a group.
func hosted(n *testkit.Node, name string) (hosting.Group, bool) {
	res, err := n.Ask(actors.NameGroups, &hosting.GetGroups{}, time.Second)
	groups, ok := res.(*hosting.Groups)
	if err != nil || !ok {
		return hosting.Group{}, false
	}
	i := slices.IndexFunc(groups.Groups, func(g hosting.Group) bool { return g.Name == name })
	if i < 0 {
		return hosting.Group{}, false
	}
	return groups.Groups[i], true
}

// must writes through a node until it is done.
func must(w *testkit.World, client int, n *testkit.Node, name, key, value string) {
	done := false
	var next func(testkit.Outcome)
	next = func(o testkit.Outcome) {
		if done = o == testkit.OK; !done && w.Failure() == nil {
			w.After(50*time.Millisecond, func() { put(w.Client(client), n, name, key, value, next) })
		}
	}
	next(testkit.Failed)
	w.Require("a write goes through", w.RunUntil(func() bool { return done }, 15*time.Second), "%s=%s through node %d", key, value, n.ID())
}

func status(n *testkit.Node, name string) *consensus.Status {
	st, err := consensus.Reply[*consensus.Status](n.Ask(actors.RaftName(name), &consensus.GetStatus{}, time.Second))
	if err != nil {
		return &consensus.Status{}
	}
	return st
}

// leader waits until one of these nodes leads the group.
func leader(w *testkit.World, name string, limit time.Duration, among ...int) *testkit.Node {
	for until := w.Now() + limit; w.Now() < until && w.Failure() == nil; w.RunFor(20 * time.Millisecond) {
		for _, id := range among {
			if w.Node(id).Up() && status(w.Node(id), name).GetRole() == consensus.RoleLeader {
				return w.Node(id)
			}
		}
	}
	w.Require("the group has a leader", false, "none of nodes %v within %v", among, limit)
	return w.Node(among[0])
}
