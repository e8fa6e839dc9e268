package manager

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func describeGroup(g consensus.HostedGroup) string {
	text := fmt.Sprintf("%s %d %d", g.Group, g.Version, g.SettledVersion)
	for _, r := range g.Replicas {
		text += fmt.Sprintf(" (%d %t %t)", r.Peer.NodeId, r.CanLead, r.Preferred)
	}
	return text
}

func (l *groupsLab) drawCommand(random *rand.Rand, partitions uint32) proto.Message {
	index, node := random.Uint32N(partitions), random.Uint64N(5)
	switch random.IntN(20) {
	case 0:
		return &metadata.SetKindHome{Name: "cart", Id: l.kindID, Home: node * random.Uint64N(2)}
	case 1:
		return &metadata.UpdateNode{NodeId: max(node, 2), Generation: 1, Drain: new(random.IntN(3) == 0)}
	case 2:
		return &metadata.SetConfig{Key: leaderrank.Kind("cart").Key(), Value: fmt.Append(nil, "z", random.IntN(3))}
	case 3, 4, 5:
		return &metadata.PreferLeader{Kind: "cart", Id: l.kindID, Partition: index, NodeId: node * random.Uint64N(2)}
	case 6, 7, 8, 9, 10, 11, 12, 13: // so that all partitions have often settled
		for p := range l.m.cache.state.KindPartitions() {
			if p.SettledVersion < p.Version {
				index = p.Partition
			}
		}
	}
	return l.step(index, slices.DeleteFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return id == max(node, 1) })...)
}

// After any history, an actor that looks only at the changed groups knows what the full computation says.
func TestChangedGroupsAddUpToAllGroups(t *testing.T) {
	const partitions = 5
	known, partial := map[string]string{}, 0
	var last *consensus.HostGroups
	l := newGroupsLab(t, partitions, func(*actors.System) *actor.Props {
		return actor.PropsFromFunc(func(ctx actor.Context) {
			if m, ok := ctx.Message().(*consensus.HostGroups); ok {
				last = m
			}
		})
	})
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 3000 {
		for range 1 + random.IntN(2) {
			_ = l.apply(l.drawCommand(random, partitions)) // a refused command changes nothing
		}
		before := last
		l.show()
		state := l.m.cache.state
		k := state.Kind("cart")
		full := wantedGroups{state: state, node: 1, opened: l.m.groups.opened, kinds: map[string]kindLeaders{"cart": {byPartition: preferredLeaders(state, k)}}}
		if last != before && last.Changed != nil {
			partial++
		}
		for p := range state.KindPartitions() {
			name := k.Group(p).Name()
			if last != before && (last.Changed == nil || slices.Contains(last.Changed, name)) {
				g, _ := last.Locate(name)
				known[name] = describeGroup(g)
			}
			if want := describeGroup(full.hostedGroup(k, p)); known[name] != want {
				t.Fatalf("step %d: got %s, want %s", step, known[name], want)
			}
			if isWantedOn(state.Node(1), p) && l.m.groups.servers[name] == nil || !isWantedOn(state.Node(1), p) && p.SettledVersion == p.Version && l.m.groups.servers[name] != nil {
				t.Fatalf("step %d: %s has the server %v", step, known[name], l.m.groups.servers[name])
			}
		}
		if !slices.EqualFunc(last.Groups, full.onThisNode(), func(a, b consensus.HostedGroup) bool { return describeGroup(a) == describeGroup(b) }) {
			t.Fatalf("step %d: got the list %v, want %v", step, last.Groups, full.onThisNode())
		}
	}
	if partial < 1000 {
		t.Errorf("only %d lists named their changes", partial)
	}
}
