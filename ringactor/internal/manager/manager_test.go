package manager

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// formed returns a world in which all nodes are registered and node 1 is the controller.
func formed(t testing.TB, nodes int, cfg Config) *world {
	w := newWorld(t, nodes, cfg)
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(2 * time.Second)
	return w
}

func create(topic string, partitions uint32) *partition.CreateTopic {
	return &partition.CreateTopic{Name: topic, Partitions: partitions}
}

func (w *world) refused(code partition.Code, id uint64, request proto.Message) {
	w.t.Helper()
	answer := w.ask(id, request, 30*time.Second)
	if r, ok := answer.(*partition.Failed); !ok || r.GetCode() != code || r.GetMessage() == "" {
		w.t.Errorf("%T via %d: %v, want %v", request, id, answer, code)
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	w := formed(t, 3, Config{})
	for _, via := range []uint64{1, 2} {
		w.refused(partition.CodeInvalid, via, create("bad name", 1))
		w.refused(partition.CodeInvalid, via, create("t", 0))
		w.refused(partition.CodeInvalid, via, create("t", metadata.MaxPartitions+1))
		w.refused(partition.CodeInvalid, via, &partition.CreateTopic{Name: "t", Partitions: 1, ReplicationFactor: 17})
		w.refused(partition.CodeNotEnoughNodes, via, &partition.CreateTopic{Name: "t", Partitions: 1, ReplicationFactor: 4})
		w.refused(partition.CodeNotFound, via, &partition.DeleteTopic{Name: "t"})
		w.refused(partition.CodeNotFound, via, &partition.DescribeTopic{Name: "t"})
		w.refused(partition.CodeInvalid, via, &partition.DescribeTopic{Name: ".."})
	}
	forwarded := create("t", 1)
	forwarded.Forwarded = true
	w.refused(partition.CodeNoLeader, 2, forwarded)
	if len(w.log) == 0 || w.node(1).machine.State().TopicCount() != 0 {
		t.Error("a refused request created a topic")
	}
}

func TestDeletionWithAnIDSparesAnotherTopicOfThatName(t *testing.T) {
	w := formed(t, 3, Config{})
	w.ask(1, create("t", 1), 30*time.Second)
	w.run(time.Second)
	w.refused(partition.CodeUnknownOutcome, 2, &partition.DeleteTopic{Name: "t", Id: make([]byte, metadata.TopicIDSize)})
	if w.node(1).machine.State().TopicCount() != 1 {
		t.Error("the topic is gone")
	}
}

func TestNodeWithoutClusterIsRefused(t *testing.T) {
	w := formed(t, 3, Config{})
	var answer any
	n := w.node(1)
	n.spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Request(n.ring, &actors.Inbound{Peer: &actors.PeerInfo{NodeID: 9}, Message: create("t", 1)})
		case proto.Message:
			answer = m
		}
	}, actors.Named("blank")))
	w.run(time.Second)
	if r, ok := answer.(*partition.Failed); !ok || r.GetCode() != partition.CodeInvalid || w.node(1).machine.State().Topic("t") != nil {
		t.Errorf("a node without a cluster received %v", answer)
	}
}

func TestRequestsAreServedFromAnyNode(t *testing.T) {
	w := formed(t, 3, Config{})
	created, ok := w.ask(3, create("t", 4), time.Second).(*partition.TopicCreated)
	if !ok || len(created.GetTopic().GetPartitions()) != 4 || created.GetTopic().GetReplicationFactor() != 3 || len(created.GetTopic().GetId()) != metadata.TopicIDSize {
		t.Fatalf("created %v", created)
	}
	w.run(10 * time.Millisecond)
	for id := uint64(1); id <= 3; id++ {
		described, ok := w.ask(id, &partition.DescribeTopic{Name: "t"}, time.Second).(*partition.Topic)
		if !ok || !proto.Equal(described, created.GetTopic()) {
			t.Errorf("node %d describes %v", id, described)
		}
	}
}

func TestRequestsFailUntilMetadataIsLoaded(t *testing.T) {
	w := newWorld(t, 1, Config{})
	w.dropEvents = true
	n := w.node(1)
	n.start()
	n.system.Root.Stop(n.meta)
	w.run(10 * time.Millisecond)
	w.refused(partition.CodeUnavailable, 1, &partition.ListTopics{})
	w.refused(partition.CodeUnavailable, 1, &partition.DescribeTopic{Name: "t"})
	w.refused(partition.CodeNoLeader, 1, create("t", 1))
}

func TestOutcomeIsUnknownWithoutAnswerOfTheLeader(t *testing.T) {
	w := formed(t, 3, Config{})
	w.node(1).unreachable = true
	w.refused(partition.CodeUnknownOutcome, 2, create("t", 1))
	w.node(1).unreachable = false
	w.dropAnswers = true
	w.refused(partition.CodeUnknownOutcome, 1, create("t", 1))
	w.dropAnswers = false
	w.refused(partition.CodeAlreadyExists, 1, create("t", 1))
}

func TestQueuesAreBounded(t *testing.T) {
	w := formed(t, 3, Config{MaxPending: 4})
	var answers []any
	flood := func(n *node) {
		answers = nil
		n.spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				for i := range 8 {
					c.Request(n.ring, create(fmt.Sprintf("t%d-%d", n.id, i), 1))
				}
			case proto.Message:
				answers = append(answers, c.Message())
			}
		}, actors.Named("flood")))
		w.run(time.Second)
	}
	for id, want := range map[uint64]int{1: 4, 2: 4} {
		flood(w.node(id))
		busy := 0
		for _, a := range answers {
			if r, ok := a.(*partition.Failed); ok && r.GetCode() == partition.CodeBusy {
				busy++
			}
		}
		if len(answers) != 8 || busy != want {
			t.Errorf("via node %d: %d answers, %d busy, want 8 and %d", id, len(answers), busy, want)
		}
	}
}

func TestDeposedControllerRefusesWaitingRequests(t *testing.T) {
	w := formed(t, 3, Config{})
	w.dropAnswers = true
	var codes []partition.Code
	n := w.node(1)
	n.spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Request(n.ring, create("a", 1))
			c.Request(n.ring, create("b", 1))
		case *partition.Failed:
			codes = append(codes, m.GetCode())
		}
	}, actors.Named("client")))
	w.run(100 * time.Millisecond)
	w.elect(w.node(2))
	w.run(20 * time.Second)
	if !slices.Equal(codes, []partition.Code{partition.CodeNoLeader, partition.CodeUnknownOutcome}) {
		t.Errorf("answers %v: the one that waited had no effect, the one that was proposed may have had", codes)
	}
}

func TestPlanWithLostAnswerIsPlannedAgain(t *testing.T) {
	w := formed(t, 3, Config{RequestTimeout: 3 * time.Second})
	w.ask(1, create("t", 3), time.Second)
	w.dropAnswers = true
	w.node(3).crash()
	w.announce(&membership.Died{Member: w.node(3).directory(membership.StateDead)})
	w.run(16 * time.Second)
	w.dropAnswers = false
	w.run(30 * time.Second)
	for p := range w.node(1).machine.State().Partitions() {
		if p.Leader == 3 || p.LeaderEpoch > 2 {
			t.Errorf("after the failover %v: want another leader, elected once", p)
		}
	}
	if refused := slices.ContainsFunc(w.committed, func(line string) bool { return strings.Contains(line, "REFUSED") }); refused {
		t.Errorf("a command was proposed twice:\n%s", strings.Join(w.committed, "\n"))
	}
}

func TestManagerSharesTheStateOfItsReplica(t *testing.T) {
	w := formed(t, 3, Config{})
	n := w.node(2)
	// Neither of these entries has an event, and the second one changes nothing but the index.
	for _, command := range []proto.Message{&metadata.UpdateNode{NodeId: 3, Generation: 1, Drain: new(true)}, &metadata.Noop{}} {
		w.dropEvents = true
		w.node(1).group(fakePropose{n: w.node(1), command: command})
		w.run(latency)
		w.dropEvents = false
		w.run(indexTicks * tickInterval)
		if list, _ := w.ask(2, &partition.ListTopics{}, time.Second).(*partition.Topics); list.GetIndex() != uint64(len(w.log)) {
			t.Errorf("after %T, the manager is at index %d of %d", command, list.GetIndex(), len(w.log))
		}
	}
	if got, want := n.routes.Node(3), n.machine.State().Node(3); got != want || !got.GetDrain() || n.exports > 0 {
		t.Errorf("the router has %v, which is not the replica's own record %v, after %d exports", got, want, n.exports)
	}
	if created, ok := w.ask(1, &partition.CreateTopic{Name: "t", Partitions: 1, ReplicationFactor: 2}, time.Second).(*partition.TopicCreated); !ok {
		t.Errorf("the controller does not continue: %v", created)
	}
}

func TestManagerFollowsTheSuccessorOfItsReplica(t *testing.T) {
	w := formed(t, 3, Config{})
	n := w.node(2)
	n.system.Root.Stop(n.meta)
	w.run(2 * time.Second)
	n.subscribers = nil
	n.meta = n.spawn(actor.PropsFromFunc(n.group, actors.Named(actors.RaftName(actors.GroupMeta))))
	w.run(tickInterval)
	w.ask(1, create("t", 1), time.Second)
	if list, _ := w.ask(2, &partition.ListTopics{}, time.Second).(*partition.Topics); len(list.GetTopics()) != 1 {
		t.Errorf("got %v, want the topic", list)
	}
}

// fakePropose is a context that is just complete enough to propose a command.
type fakePropose struct {
	actor.Context
	n       *node
	command proto.Message
}

func (f fakePropose) Message() any       { return proposeOf(f.command) }
func (f fakePropose) Sender() *actor.PID { return f.n.system.NewLocalPID("nobody") }

func TestMembersWithoutDirectoryIDAreNotRegistered(t *testing.T) {
	w := formed(t, 1, Config{})
	w.announce(&membership.Joined{Member: &membership.Member{NodeId: 7, Generation: 1, Address: "n7:1", State: membership.StateAlive}})
	w.announce(&membership.Joined{Member: &membership.Member{NodeId: 8, Generation: 1, DirectoryId: slices.Repeat([]byte{8}, 16), State: membership.StateAlive}})
	w.run(10 * time.Second)
	if n := w.node(1).machine.State().NodeCount(); n != 1 {
		t.Errorf("%d nodes are registered", n)
	}
}

func TestTagsAreRegistered(t *testing.T) {
	w := newWorld(t, 1, Config{})
	w.node(1).tags = map[string]string{TagZone: "rack7", TagWeight: "3", TagFeatureLevel: "13"}
	w.node(1).start()
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(time.Second)
	n := w.node(1).machine.State().Node(1)
	if n.GetZone() != "rack7" || n.GetWeight() != 3 || n.GetFeatureLevel() != 13 {
		t.Errorf("registered %v", n)
	}
	w.node(1).tags = map[string]string{TagWeight: "many"}
	w.announce(&membership.Updated{Member: w.node(1).directory(membership.StateAlive)})
	w.run(time.Second)
	if n := w.node(1).machine.State().Node(1); n.GetZone() != "" || n.GetWeight() != 1 || n.GetFeatureLevel() != 1 {
		t.Errorf("updated %v", n)
	}
}

func TestValidateReturnsAllFaults(t *testing.T) {
	_, err := Props(Config{
		FailoverGrace: -1, ReplicationFactor: 99, RequestTimeout: -1, MaxPending: -1,
		ReplacementDelay: -1, Kinds: []Kind{{Name: "a b"}, {Name: "k", Type: metadata.KindMachine, Partitions: 1, ReplicationFactor: 99}, durableKind("k", 1), durableKind("l", 0)},
	})
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{"node id is zero", "failover grace -1ns", "replication factor 99", "request timeout", "max pending", "kind 0", "replacement delay",
		"has no Open", "0 partitions", `kind "k" has replication factor 99`, "registered twice"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is missing in:\n%v", part, err)
		}
	}
}

// TestRandomEventsHeal crashes and starts nodes, changes the controller, and creates and deletes topics at random. Once all nodes are alive again, every partition must have a live leader,
// leadership must be balanced, and every partition of a kind must have its replicas and servers.
func TestRandomEventsHeal(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		course := rapid.SliceOfN(rapid.Custom(drawEvent), 0, 25).Draw(rt, "course")
		w := play(t, course)
		if rapid.IntRange(0, 3).Draw(rt, "again") == 0 {
			if again := play(t, course); !slices.Equal(again.committed, w.committed) {
				rt.Fatalf("the same events had another result:\n%s\n---\n%s", strings.Join(w.committed, "\n"), strings.Join(again.committed, "\n"))
			}
		}
		leaders := map[uint64]int{}
		state := w.node(1).machine.State()
		for p := range state.Partitions() {
			leaders[p.Leader]++
			n := w.node(p.Leader)
			if len(p.Isr) != len(p.Replicas) || !n.Up() || p.LeaderGeneration != n.generation {
				rt.Fatalf("the partition has no live leader or a wrong in-sync set: %v", p)
			}
		}
		counts := []int{leaders[1], leaders[2], leaders[3]}
		if slices.Max(counts)-slices.Min(counts) > 1 {
			rt.Fatalf("leaders are uneven: %v", leaders)
		}
		if state.KindPartitionCount() != 4 {
			rt.Fatalf("the kind has %d partitions, want 4", state.KindPartitionCount())
		}
		servers := map[uint64]int{}
		for p := range state.KindPartitions() {
			lost := 0
			for _, r := range p.Replicas {
				if r.Replica != state.Node(r.NodeId).Replica {
					lost++
				} else {
					servers[r.NodeId]++
				}
			}
			if len(p.Replicas) != 3 || lost == 0 && p.SettledVersion != p.Version {
				rt.Fatalf("a partition lacks replicas, or its group has others: %v", p)
			}
			if lost == 1 { // without a majority, a partition waits for its repair
				rt.Fatalf("a replica is in a lost directory: %v", p)
			}
		}
		for _, n := range w.nodes {
			if len(n.running) != servers[n.id] {
				rt.Fatalf("node %d runs %d servers, want %d", n.id, len(n.running), servers[n.id])
			}
			if p := n.routes.KindPartition("cart", 3); !proto.Equal(p, state.KindPartition("cart", 3)) {
				rt.Fatalf("the router of node %d knows %v", n.id, p)
			}
			if !n.machine.State().Equal(state) {
				rt.Fatal("replicas differ")
			}
		}
		for _, line := range w.committed { // a new controller may plan from an old state once
			if strings.Contains(line, "REFUSED") && !strings.Contains(line, "exist") && !strings.Contains(line, " epoch ") {
				rt.Fatalf("a plan was refused: %s", line)
			}
		}
	})
}

type event struct {
	what string
	id   uint64
	wait time.Duration
}

func drawEvent(rt *rapid.T) event {
	return event{
		what: rapid.SampledFrom([]string{"crash", "declare", "declare", "start", "start", "left", "elect", "nobody", "create", "delete", "flap", "wipe"}).Draw(rt, "what"),
		id:   rapid.Uint64Range(1, 3).Draw(rt, "id"),
		wait: time.Duration(rapid.SampledFrom([]int{0, 1, 3, 700, 16_000}).Draw(rt, "ms")) * time.Millisecond,
	}
}

func play(t testing.TB, course []event) *world {
	w := formed(t, 3, Config{Kinds: []Kind{durableKind("cart", 4)}})
	for i, e := range course {
		w.happen(e, i)
		w.run(e.wait)
	}
	for _, n := range w.nodes { // all nodes are alive again
		if !n.Up() {
			n.start()
		}
		w.announce(&membership.Recovered{Member: n.directory(membership.StateAlive)})
	}
	w.elect(w.node(2))
	w.run(time.Minute)
	return w
}

func (w *world) happen(e event, i int) {
	n := w.node(e.id)
	switch {
	case e.what == "crash" && n.Up():
		n.crash()
	case e.what == "wipe" && n.Up():
		n.crash()
		n.directories++
	case e.what == "declare" && !n.Up():
		w.announce(&membership.Died{Member: n.directory(membership.StateDead)})
	case e.what == "start" && !n.Up():
		n.start()
	case e.what == "left" && n.Up():
		n.crash()
		w.announce(&membership.Left{Member: n.directory(membership.StateLeft)})
	case e.what == "elect" && n.Up():
		w.elect(n)
	case e.what == "nobody":
		w.elect(nil)
	case e.what == "flap" && n.Up():
		w.announce(&membership.Died{Member: n.directory(membership.StateDead)})
	case e.what == "create" && n.Up():
		n.system.Root.Send(n.ring, create(fmt.Sprintf("t%d", i%2), 2))
	case e.what == "delete" && n.Up():
		n.system.Root.Send(n.ring, &partition.DeleteTopic{Name: fmt.Sprintf("t%d", i%2)})
	}
}
