package grains

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/grains/internal/private"
)

// topology is the actor that keeps Cluster.MemberList, and publishes ClusterTopology. It doesn't call
// MemberList.UpdateClusterTopology, which would block a member for ever once it has left.
//
// A member's id is its address, which all nodes know. As in protoactor, clients aren't members.
type topology struct {
	of      *member
	view    membership.View
	members *cluster.MemberSet
	// addresses has those of all nodes that are up, including clients. It is nil until the node knows them.
	addresses atomic.Pointer[map[string]bool]
}

func (m *member) followMembers() {
	m.system.ID = m.system.Address() // apps find their own member by it, and so does MemberList.BroadcastEvent
	m.topology = &topology{of: m, view: membership.View{}, members: cluster.NewMemberSet(nil)}
	m.system.Root.Spawn(actor.PropsFromFunc(m.topology.receive, actors.Gated()))
}

func (t *topology) receive(ctx actor.Context) {
	switch event := ctx.Message().(type) {
	case *actor.Started:
		membership.Follow(ctx)
	case *membership.Snapshot, *membership.Joined, *membership.Updated, *membership.Recovered, *membership.Died, *membership.Left:
		t.view.Apply(event)
		t.update()
	}
}

func (t *topology) update() {
	var members cluster.Members
	addresses := map[string]bool{}
	for _, m := range t.view.Sorted() {
		if !m.Up() {
			continue
		}
		addresses[m.GetAddress()] = true
		if !m.IsClient() {
			members = append(members, memberOf(m))
		}
	}
	t.addresses.Store(&addresses)
	before, now := t.members, cluster.NewMemberSet(members)
	if now.Equals(before) {
		return
	}
	t.members = now
	t.of.warnIf(private.Set(t.of.cluster.MemberList, "members", now))
	t.of.system.EventStream.Publish(&cluster.ClusterTopology{
		TopologyHash: now.TopologyHash(),
		Members:      now.Members(),
		Joined:       now.Except(before).Members(),
		Left:         before.Except(now).Members(),
	})
}

// isGone reports whether the node knows that no node is up at an address. Safe for concurrent use.
func (t *topology) isGone(address string) bool {
	addresses := t.addresses.Load()
	return addresses != nil && !(*addresses)[address]
}

func memberOf(m *membership.Member) *cluster.Member {
	address := m.GetAddress()
	_, portText, _ := net.SplitHostPort(address)
	port, _ := strconv.ParseInt(portText, 10, 32)
	// Member.Address joins the two with a colon, so an IPv6 host keeps its brackets.
	member := &cluster.Member{Id: address, Host: strings.TrimSuffix(address, ":"+portText), Port: int32(port)}
	for tag := range m.GetTags() {
		if kind, ok := strings.CutPrefix(tag, "kind."); ok && kind != subscriptionKindName {
			member.Kinds = append(member.Kinds, kind)
		}
	}
	slices.Sort(member.Kinds)
	return member
}
