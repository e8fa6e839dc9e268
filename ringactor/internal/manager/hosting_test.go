package manager

import (
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// group simulates the Raft group of a kind's partition. It exists in the world and not on a node.
type group struct {
	members []uint64 // replica ids
	version uint64
}

// hosting simulates the actor that runs the groups. The first of a group's nodes that is alive leads it, and moves it at once to the wanted replicas if all of these run.
func (n *node) hosting(c actor.Context) {
	m, ok := c.Message().(*consensus.HostGroups)
	if !ok || n.w.noGroups {
		return
	}
	if !slices.IsSortedFunc(m.Groups, func(a, b consensus.HostedGroup) int { return slices.Compare([]byte(a.Group), []byte(b.Group)) }) {
		n.w.t.Error("the hosted groups are not in order")
	}
	for _, wanted := range m.Groups {
		if located, exists := m.Locate(wanted.Group); !exists || located.Version != wanted.Version || wanted.Machine == nil {
			n.w.t.Errorf("%s is located as %v, %t", wanted.Group, located, exists)
		}
		n.host(c, wanted)
	}
}

func (n *node) host(c actor.Context, wanted consensus.HostedGroup) {
	g := n.w.groups[wanted.Group]
	ids := replicaIDs(wanted)
	if wanted.SettledVersion == 0 {
		if g == nil {
			g = &group{members: ids}
			n.w.groups[wanted.Group] = g
		}
		if g.version <= 1 && !slices.Equal(g.members, ids) {
			n.w.t.Errorf("%s is created by %v and %v", wanted.Group, g.members, ids)
		}
	}
	if wanted.Version < g.version || wanted.SettledVersion == wanted.Version || !n.leads(wanted) {
		return
	}
	g.members, g.version = ids, wanted.Version
	c.Respond(&consensus.GroupSettled{Group: wanted.Group, Version: wanted.Version})
}

// testServers simulates servers that share nothing.
type testServers struct{}

// testTable is what their router gets.
type testTable struct{ routes Routes }

func (testServers) Start(actor.Context)           {}
func (testServers) SetDirectory(keymap.Directory) {}
func (testServers) Loads() []*partition.GroupLoad { return nil }
func (testServers) SetFeatureLevel(uint32)        {}

func (testServers) RouterTable(routes Routes, _ bool) any { return &testTable{routes} }
func (testServers) DrainAnswer(any) any                   { return nil }

func (testServers) BareMachine(t metadata.KindType) func() consensus.Machine {
	if t == metadata.KindMachine {
		return nil
	}
	return metadata.New
}

// router simulates the router.
func (n *node) router(c actor.Context) {
	if m, ok := c.Message().(*testTable); ok {
		n.routes = m.routes
	}
}

func replicaIDs(g consensus.HostedGroup) (ids []uint64) {
	for _, r := range g.Replicas {
		ids = append(ids, r.Peer.Replica)
	}
	return ids
}

// leads reports whether the node is the first of a group's nodes, and all of them are alive.
func (n *node) leads(g consensus.HostedGroup) bool {
	for _, r := range g.Replicas {
		if !n.w.node(r.Peer.NodeId).Up() {
			return false
		}
	}
	return g.Replicas[0].Peer.NodeId == n.id
}

// open is the Open of the tests' kinds.
func (n *node) open(g partition.Group) Replica {
	return Replica{
		Machine: metadata.New,
		Server:  actor.PropsFromProducer(func() actor.Actor { return &testServer{n: n, group: g.Name()} }),
	}
}

func durableKind(name string, partitions uint32) Kind {
	return Kind{Name: name, Type: metadata.KindDurable, Partitions: partitions, ReplicationFactor: 3, Open: func(partition.Group) Replica { return Replica{} }}
}

// runs makes the node run a kind from its next start.
func (n *node) runs(k Kind) {
	k.Open = n.open
	n.kinds = append(n.kinds, k)
	maps.Copy(n.tags, KindTags([]Kind{k}))
}

// testServer records where it runs.
type testServer struct {
	n     *node
	group string
}

// Receive stops the actor at "stop", and panics at any other string.
func (s *testServer) Receive(c actor.Context) {
	switch msg := c.Message().(type) {
	case *actor.Started:
		if s.n.running[s.group] || c.Self().Id != actors.DurablePrefix+s.group {
			s.n.w.t.Errorf("node %d runs %s twice, or as %s", s.n.id, s.group, c.Self().Id)
		}
		s.n.running[s.group] = true
	case *actor.Stopping, *actor.Restarting:
		delete(s.n.running, s.group)
	case string:
		if msg == "stop" {
			c.Stop(c.Self())
		} else {
			panic(msg)
		}
	}
}

// servers returns the servers of each node that is up.
func (w *world) servers() []string {
	var lines []string
	for _, n := range w.nodes {
		if n.Up() {
			line := fmt.Sprintf("node %d:", n.id)
			for _, group := range slices.Sorted(maps.Keys(n.running)) {
				line += " " + group
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// kindTable returns the partitions of all kinds.
func (w *world) kindTable() []string {
	var lines []string
	for p := range w.node(w.observer()).machine.State().KindPartitions() {
		lines = append(lines, fmt.Sprintf("%s/%d: replicas %v version %d settled %d, %s", p.Kind, p.Partition, nodeIDs(p.Replicas), p.Version, p.SettledVersion, p.Reason))
	}
	return lines
}
