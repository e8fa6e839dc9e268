package manager

import (
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// nodeMonitor compares the membership with the nodes that the metadata has registered. Every node runs it, not only the controller, so that the next controller
// knows since when a node has been down.
type nodeMonitor struct {
	m    *manager
	view membership.View // shared with the node's other parts; nil until the first snapshot
	// downSince holds the nodes that are registered as alive but are not up in the membership, and when that was first
	// noticed on the boot clock.
	downSince map[uint64]time.Duration
	// deadOrLeftSince holds the nodes that are registered as dead or left, and when that was first noticed.
	deadOrLeftSince map[uint64]time.Duration
	// reports holds the latest ReportKinds that each node has sent while this node was the controller.
	reports map[uint64]*ReportKinds
	slow    slowNodes
}

// planDue is the timer that starts a plan when a grace period or another delay ends.
type planDue struct{}

// updateDownNodes starts FailoverGrace for each node that went down, and ReplacementDelay for each node that is registered as dead or left. A node that is up again
// leaves both tables.
func (n *nodeMonitor) updateDownNodes(ctx actor.Context) {
	if n.view == nil || !n.m.cache.loaded {
		return
	}
	down, deadOrLeft := make(map[uint64]time.Duration), make(map[uint64]time.Duration)
	for registered := range n.m.cache.state.NodesAndClients() {
		switch {
		case registered.State != metadata.NodeAlive:
			deadOrLeft[registered.NodeId] = n.firstNoticed(ctx, n.deadOrLeftSince, registered.NodeId, n.m.cfg.ReplacementDelay)
		case !n.isUp(registered):
			down[registered.NodeId] = n.firstNoticed(ctx, n.downSince, registered.NodeId, n.m.cfg.FailoverGrace)
		}
	}
	n.downSince, n.deadOrLeftSince = down, deadOrLeft
}

// firstNoticed returns when a node was first seen as down, dead or left, according to known. If that is now, it
// schedules a plan for the end of the grace period.
func (n *nodeMonitor) firstNoticed(ctx actor.Context, known map[uint64]time.Duration, id uint64, grace time.Duration) time.Duration {
	if since, ok := known[id]; ok {
		return since
	}
	n.m.env.After(grace, ctx.Self(), &planDue{})
	return n.m.env.Boot()
}

// replacementDue reports whether a node has been dead or away for so long that its replicas are replaced.
func (n *nodeMonitor) replacementDue(id uint64) bool {
	since, ok := n.deadOrLeftSince[id]
	return ok && n.m.env.Boot()-since >= n.m.cfg.ReplacementDelay
}

func (n *nodeMonitor) isUp(registered *metadata.Node) bool {
	member := n.view[registered.NodeId]
	return member.Up() && member.GetGeneration() >= registered.Generation
}

// failoverDue reports whether a node has been down for the whole grace period, so that its partitions get other leaders.
func (n *nodeMonitor) failoverDue(id uint64) bool {
	since, down := n.downSince[id]
	return down && n.m.env.Boot()-since >= n.m.cfg.FailoverGrace
}

// commands returns the commands that bring the registered nodes in line with the membership.
func (n *nodeMonitor) commands() []proto.Message {
	var commands []proto.Message
	state := n.m.cache.state
	for _, member := range n.view.Sorted() {
		registered := state.Node(member.GetNodeId())
		if member.GetGeneration() < registered.GetGeneration() || !n.m.cfg.Members.Has(member.GetNodeId()) {
			continue
		}
		switch {
		case member.Up() && isTooOld(member):
		case member.Up():
			if want := n.nodeOf(member); want != nil && !sameNode(registered, want) {
				commands = append(commands, metadata.Registration(want))
			}
		case registered.GetClient():
		case member.GetState() == membership.StateLeft && registered != nil && registered.State != metadata.NodeLeft:
			commands = append(commands, setState(registered, metadata.NodeLeft))
		}
	}
	for registered := range state.Nodes() {
		left := n.view[registered.NodeId].GetState() == membership.StateLeft
		if registered.State == metadata.NodeAlive && !left && n.failoverDue(registered.NodeId) {
			commands = append(commands, setState(registered, metadata.NodeDead))
		}
	}
	for registered := range state.NodesAndClients() {
		if registered.Client && n.isGone(registered) {
			commands = append(commands, &metadata.DeregisterNode{NodeId: registered.NodeId, Generation: registered.Generation})
		}
	}
	return commands
}

// isGone reports whether a client has stopped, or has been down for the grace period. One that still runs joins again.
func (n *nodeMonitor) isGone(client *metadata.Node) bool {
	member := n.view[client.NodeId]
	hasLeft := member.GetState() == membership.StateLeft && member.GetGeneration() >= client.Generation
	return hasLeft || client.State != metadata.NodeAlive || n.failoverDue(client.NodeId)
}

func setState(n *metadata.Node, state metadata.NodeState) *metadata.UpdateNode {
	return &metadata.UpdateNode{NodeId: n.NodeId, Generation: n.Generation, State: state.Enum()}
}

// nodeOf returns the record to register for a member. It returns nil if the member's directory id is invalid, or if the
// member has yet to report its kinds.
func (n *nodeMonitor) nodeOf(member *membership.Member) *metadata.Node {
	directory, ok := actors.IDFromBytes(member.GetDirectoryId())
	if !ok || directory.IsZero() {
		n.m.metrics.invalidMembers.Add(1)
		return nil
	}
	registered := &metadata.Node{
		NodeId: member.GetNodeId(), Replica: actors.ReplicaID(directory), Generation: member.GetGeneration(),
		Name: member.GetName(), Address: member.GetAddress(), GossipAddress: member.GetGossipAddress(),
		Zone: member.GetTags()[TagZone], State: metadata.NodeAlive,
		Weight: numberTag(member, TagWeight), FeatureLevel: numberTag(member, TagFeatureLevel),
	}
	state := n.m.cache.state
	registered.TopicPatterns = declaredIn(member)
	registered.Rack = member.GetTags()[membership.TagRack]
	if member.IsClient() {
		registered.Client, registered.Weight = true, 0
		return registered
	}
	kinds, known := n.kindsOf(member)
	switch before := state.Node(member.GetNodeId()); {
	case known:
		registered.Kinds = runnable(state, kinds)
	case before.GetGeneration() == member.GetGeneration():
		registered.Kinds = before.GetKinds()
	default: // registering the node without its kinds would move its replicas away
		return nil
	}
	return registered
}

// numberTag returns the number in a tag, 1 where the tag is missing or not a number.
func numberTag(member *membership.Member, tag string) uint32 {
	n, err := strconv.ParseUint(member.GetTags()[tag], 10, 32)
	if err != nil {
		return 1
	}
	return uint32(n)
}

// sameNode reports whether a node is already registered as wanted. It ignores the fields that a
// registration doesn't set.
func sameNode(registered, want *metadata.Node) bool {
	if registered == nil {
		return false
	}
	want.Drain, want.Revision = registered.Drain, registered.Revision
	return proto.Equal(registered, want)
}
