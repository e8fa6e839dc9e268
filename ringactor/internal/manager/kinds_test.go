package manager

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestServersFollowTheirManager(t *testing.T) {
	w := formed(t, 3, Config{Kinds: []Kind{durableKind("cart", 3)}})
	n := w.node(1)
	if len(n.running) != 3 {
		t.Fatalf("the manager runs %v", n.running)
	}
	n.system.Root.Stop(n.ring)
	w.run(time.Second)
	if len(n.running) != 0 {
		t.Errorf("servers run after their manager has stopped: %v", n.running)
	}
	n.ring = n.spawn(n.props)
	w.run(3 * time.Second)
	if len(n.running) != 3 {
		t.Errorf("the new manager runs %v", n.running)
	}
	if _, ok := w.ask(2, create("t", 1), time.Second).(*partition.TopicCreated); !ok {
		t.Error("the restarted manager is not the controller")
	}
}

func TestClusterOfOneNodeWaitsForNoOther(t *testing.T) {
	w := formed(t, 1, Config{InitialVoters: 1, Kinds: []Kind{durableKind("cart", 2)}})
	if got := len(w.node(1).running); got != 2 {
		t.Errorf("after two seconds %d servers run, want 2", got)
	}
}

func TestStoppedServersAreRestarted(t *testing.T) {
	w := formed(t, 3, Config{Kinds: []Kind{durableKind("cart", 2)}})
	n := w.node(1)
	server := n.system.NewLocalPID("cluster$durable/" + slices.Sorted(maps.Keys(n.running))[1])
	for _, how := range []string{"stop", "fail"} {
		n.system.Root.Send(server, how)
		w.run(3 * time.Second)
		if len(n.running) != 2 {
			t.Errorf("after %q the running servers are %v", how, n.running)
		}
	}
	for range 30 { // more restarts than supervision allows: the manager has to start the server again
		n.system.Root.Send(server, "fail")
		w.run(300 * time.Millisecond)
	}
	w.run(10 * time.Second)
	if len(n.running) != 2 {
		t.Errorf("after the last failure the running servers are %v", n.running)
	}
}

func TestFaultyKindDoesNotAffectOthers(t *testing.T) {
	w := newWorld(t, 3, Config{Kinds: []Kind{durableKind("empty", 1), durableKind("panics", 1), durableKind("works", 1)}})
	for _, n := range w.nodes {
		n.kinds[0].Open = func(partition.Group) Replica { return Replica{} }
		n.kinds[1].Open = func(partition.Group) Replica { panic("app's fault") }
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(5 * time.Second)
	for _, line := range w.servers() {
		if strings.Count(line, ".") != 2 || !strings.Contains(line, "works.") {
			t.Error(line)
		}
	}
}

// A replica that was opened stays the same when the manager restarts, because the group's state machine runs on and shares data with the server. That is also so while the
// metadata of the node are behind and don't have the kind yet.
func TestReplicasAreOpenedOnce(t *testing.T) {
	opened := map[string]int{}
	w := newWorld(t, 3, Config{Kinds: []Kind{durableKind("cart", 1)}})
	for _, n := range w.nodes {
		open := n.open
		n.kinds[0].Open = func(g partition.Group) Replica {
			opened[g.Name()]++
			return open(g)
		}
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(3 * time.Second)
	n := w.node(2)
	created := n.machine.State().Kind("cart").GetId()
	for _, behind := range []bool{false, true} {
		n.system.Root.Stop(n.ring)
		w.run(time.Second)
		if behind {
			n.machine, n.applied = metadata.New().(*metadata.Machine), int(created)-1
			for _, e := range w.log[:n.applied] {
				_, _ = n.machine.Apply(*e)
			}
		}
		n.ring = n.spawn(n.props)
		w.run(time.Second)
		n.replicate(n.Life())
		w.run(10 * time.Second)
	}
	for group, times := range opened {
		if times != 3 {
			t.Errorf("3 nodes opened %s %d times", group, times)
		}
	}
	if len(opened) != 1 || len(n.running) != 1 {
		t.Errorf("opened %v, running %v", opened, n.running)
	}
}

// Until the new replicas have the state, the group may be led by a replica that is no longer wanted.
func TestServerStaysUntilItsReplicaIsReplaced(t *testing.T) {
	w := formed(t, 4, Config{Kinds: []Kind{durableKind("cart", 1)}})
	old := w.node(w.node(1).machine.State().KindPartition("cart", 0).Replicas[0].NodeId)
	w.noGroups = true
	w.leader.group(fakePropose{n: w.leader, command: &metadata.UpdateNode{NodeId: old.id, Generation: old.generation, Drain: proto.Bool(true)}})
	w.run(10 * time.Second)
	if p := old.machine.State().KindPartition("cart", 0); p.Version != 2 || slices.Contains(nodeIDs(p.Replicas), old.id) || len(old.running) != 1 {
		t.Errorf("%d servers run on node %d while it is replaced: %v", len(old.running), old.id, p)
	}
	w.noGroups = false
	w.run(10 * time.Second)
	if len(old.running) != 0 {
		t.Errorf("%v run on node %d after it was replaced", old.running, old.id)
	}
}

// A node decides by this whether it deletes the data of a group.
func TestLocateKnowsDeletedGroupsFromNewOnes(t *testing.T) {
	w := formed(t, 3, Config{Kinds: []Kind{durableKind("cart", 1)}})
	cache := w.node(1).machine.State()
	id := cache.Kind("cart").Id
	wanted := wantedGroups{state: cache, index: uint64(len(w.log)), node: 1, opened: newOpenedReplicas(nil, testServers{})}
	for _, tc := range []struct {
		group   partition.Group
		exists  bool
		version uint64
	}{
		{partition.Group{Kind: "cart", KindID: id}, true, 1},
		{partition.Group{Kind: "cart", KindID: id - 1}, false, 0},
		{partition.Group{Kind: "gone", KindID: 1}, false, 0},
		{partition.Group{Kind: "cart", KindID: uint64(len(w.log)) + 1}, true, 0},
	} {
		if got, exists := wanted.locate(tc.group.Name()); exists != tc.exists || got.Version != tc.version {
			t.Errorf("%v is located as %v, %t", tc.group, got, exists)
		}
	}
	if got, exists := wanted.locate("meta"); !exists || got.Version != 0 {
		t.Errorf("the group of an app is located as %v, %t", got, exists)
	}
}

// Only a wanted replica can lead a group that has all wanted replicas. A wrong report could let the replicas move before their group is created.
func TestReportsOfOthersAreIgnored(t *testing.T) {
	w := newWorld(t, 4, Config{Kinds: []Kind{durableKind("cart", 1)}})
	w.noGroups = true
	for _, n := range w.nodes[:3] {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(time.Second)
	w.node(4).start()
	w.run(time.Second)
	group := partition.Group{Kind: "cart", KindID: w.node(1).machine.State().Kind("cart").GetId()}.Name()
	report := func(from uint64, group string, version uint64) uint64 {
		n := w.node(from)
		n.system.Root.Send(n.ring, &consensus.GroupSettled{Group: group, Version: version})
		w.run(time.Second)
		return w.node(1).machine.State().KindPartition("cart", 0).GetSettledVersion()
	}
	if report(4, group, 1) != 0 || report(2, group, 2) != 0 || report(2, "cart.1.0", 1) != 0 || report(2, "meta", 1) != 0 {
		t.Error("a wrong report was believed")
	}
	if report(2, group, 1) != 1 {
		t.Error("a right report was ignored")
	}
}

func TestAnnouncedKinds(t *testing.T) {
	member := &membership.Member{Tags: KindTags([]Kind{durableKind("b", 16), durableKind("a", 1)})}
	for name, value := range map[string]string{"kind.c": "future:1:3", "kind.d": "durable:1", "kind.e": "durable:0:3", "kind.f": "machine:1:99", "kind.g.h": "machine:1:3", "kind.i": "machine:x:3", "kind": "durable:1:1"} {
		member.Tags[name] = value
	}
	got := announcedKinds(member)
	want := []*metadata.Kind{{Name: "a", Type: metadata.KindDurable, Partitions: 1, ReplicationFactor: 3}, {Name: "b", Type: metadata.KindDurable, Partitions: 16, ReplicationFactor: 3}}
	if len(got) != 2 || kindTagValue(got[0]) != kindTagValue(want[0]) || kindTagValue(got[1]) != kindTagValue(want[1]) || got[0].Name != "a" {
		t.Errorf("announced %v, want %v", got, want)
	}
}

func TestGroupNamesOfKindsAreShort(t *testing.T) {
	longest := partition.Group{Kind: strings.Repeat("k", metadata.MaxKindName), KindID: ^uint64(0), Partition: metadata.MaxKindPartitions - 1}.Name()
	if len(longest) > 128 { // the limit of raftactor
		t.Errorf("%q has %d bytes", longest, len(longest))
	}
}
