package manager

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestClientsOfTopics(t *testing.T) {
	w := newWorld(t, 3, Config{})
	first, old := w.node(1), w.node(3)
	old.tags[TagFeatureLevel] = fmt.Sprint(featurelevel.Floor)
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(first)
	w.run(2 * time.Second)
	w.ask(1, &partition.CreateTopic{Name: "t", Partitions: 1, ReplicationFactor: 3}, time.Second)
	var last *nodeview.TopicsAnswer[metadata.State]
	answers := 0
	client := first.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if a, ok := ctx.Message().(*nodeview.TopicsAnswer[metadata.State]); ok {
			last, answers = a, answers+1
		}
	}))
	write := func(command proto.Message) error {
		first.system.Root.RequestWithCustomSender(first.ring, &nodeview.WriteTopics{Command: command, Timeout: time.Second}, client)
		w.run(5 * time.Second)
		return last.Err
	}
	elect := func(node uint64) error { return write(&metadata.ElectLeader{Topic: "t", NodeId: node}) }
	if err := elect(2); err != nil || first.machine.State().Partition("t", 0).GetPreferredLeader() != 2 {
		t.Errorf("a command that the older node knows: %v", err)
	}

	answers = 0
	for range maxWatchers + 1 {
		first.system.Root.RequestWithCustomSender(first.ring, &nodeview.AwaitTopics[metadata.State]{Seen: new(first.machine.State())}, client)
	}
	if w.run(100 * time.Millisecond); answers != 1 || !errors.Is(last.Err, partition.ErrBusy) {
		t.Errorf("one watcher too many: %d answers, error %v", answers, last.Err)
	}
	if w.run(nodeview.MaxTopicsWait); answers != maxWatchers+1 {
		t.Errorf("only %d watchers were let go", answers)
	}

	w.dropAnswers = true
	if err := elect(3); !errors.Is(err, partition.ErrUnknownOutcome) {
		t.Errorf("with a lost answer: %v", err)
	}
}

func TestLossIsNotAcceptedByGuessing(t *testing.T) {
	var state metadata.State
	index := uint64(0)
	apply := func(command proto.Message) {
		t.Helper()
		var err error
		index++
		if state, _, err = state.Apply(index, command); err != nil {
			t.Fatal(err)
		}
	}
	open := func(node, id uint64) {
		report := &metadata.ReplicaReport{Type: metadata.ReplicaReport_OPENED, Topic: "t", Id: id, Sequence: index}
		apply(&metadata.ReportReplicas{NodeId: node, Generation: 1, Reports: []*metadata.ReplicaReport{report}})
	}
	nodes := []uint64{1, 2, 3}
	for _, id := range nodes {
		apply(&metadata.RegisterNode{Node: &metadata.Node{
			NodeId: id, Replica: id, Address: "n:1", Weight: 1, Generation: 1, FeatureLevel: metadata.FeatureLevel, TopicPatterns: []string{"*"},
		}})
	}
	apply(&metadata.CreateTopic{
		Name: "t", Id: make([]byte, metadata.TopicIDSize), Cluster: "c", ReplicationFactor: 3, MinIsr: 2,
		Assignments: []*metadata.Assignment{{Replicas: nodes, Leader: 1}},
	})
	for _, id := range nodes {
		open(id, id)
	}
	apply(&metadata.SteerPartitions{Steps: []*metadata.PartitionStep{
		{Type: metadata.PartitionStep_ELECT, Topic: "t", NodeId: 1, PartitionEpoch: state.Partition("t", 0).PartitionEpoch},
	}})
	election := &metadata.ElectLeader{Topic: "t", AcceptLoss: true}
	for _, id := range nodes {
		if mustGuess(state, election) {
			t.Errorf("it would guess, although a copy is in sync: %v", state.Partition("t", 0))
		}
		open(id, 10*id)
	}
	if !mustGuess(state, election) {
		t.Errorf("it would choose among copies whose ends are unknown: %v", state.Partition("t", 0))
	}
	if apply(&metadata.RankCopies{Topics: []string{"t"}}); mustGuess(state, election) {
		t.Error("it would guess, although the copies can be compared")
	}
}
