package events_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestEventsOfATrackedTopic(t *testing.T) {
	l := newLab(t, 0)
	for id := uint64(1); id <= 2; id++ {
		l.apply(&metadata.RegisterNode{Node: &metadata.Node{
			NodeId: id, Replica: id, Address: "a:1", Weight: 1, Generation: 1, FeatureLevel: featurelevel.Latest, TopicPatterns: []string{"*"},
		}})
	}
	current := func() *metadata.Partition {
		return l.machine.(consensus.Viewer).View().(metadata.State).Partition("t", 0)
	}
	step := func(kind metadata.PartitionStep_Type, node uint64, nodes ...uint64) {
		l.apply(&metadata.SteerPartitions{Steps: []*metadata.PartitionStep{{Type: kind, Topic: "t", PartitionEpoch: current().PartitionEpoch, NodeId: node, Nodes: nodes}}})
	}
	report := func(kind metadata.ReplicaReport_Type, node uint64, copies ...*metadata.CopyID) {
		r := &metadata.ReplicaReport{Type: kind, Topic: "t", Id: node, Sequence: l.index, LeaderEpoch: current().LeaderEpoch, PartitionEpoch: current().PartitionEpoch, Copies: copies}
		l.apply(&metadata.ReportReplicas{NodeId: node, Generation: 1, Reports: []*metadata.ReplicaReport{r, r}})
	}
	l.apply(&metadata.CreateTopic{Name: "t", Id: []byte("0123456789abcdef"), Cluster: "c", ReplicationFactor: 1, MinIsr: 1, Assignments: []*metadata.Assignment{{Replicas: []uint64{1}, Leader: 1}}})
	step(metadata.PartitionStep_ELECT, 1) // refused, because the replica isn't open
	report(metadata.ReplicaReport_OPENED, 1)
	l.expect("topic_created: topic t is created with 1 partition")
	step(metadata.PartitionStep_ELECT, 1)
	l.apply(&metadata.ElectLeader{Topic: "t", AcceptLoss: true}) // nothing is lost while there is a leader
	l.expect("leader_elected: node 1 leads t/0")

	l.apply(&metadata.MovePartition{Topic: "t", Replicas: []uint64{2}})
	l.apply(&metadata.CancelMove{Topic: "t"})
	l.expect("move_started: t/0 moves to nodes [2]: reassigned", "move_cancelled: t/0 goes back to nodes [1]: its move is cancelled")
	l.apply(&metadata.MovePartition{Topic: "t", Replicas: []uint64{2}})
	step(metadata.PartitionStep_MOVE, 0, 2)
	report(metadata.ReplicaReport_OPENED, 2)
	report(metadata.ReplicaReport_IN_SYNC, 1, &metadata.CopyID{NodeId: 1, Id: 1}, &metadata.CopyID{NodeId: 2, Id: 2})
	step(metadata.PartitionStep_ELECT, 2)
	step(metadata.PartitionStep_FINISH_MOVE, 0)
	l.expect("move_started: t/0 moves to nodes [2]: reassigned", "in_sync_changed: t/0 is in sync on nodes [1 2]", "leader_elected: node 2 leads t/0",
		"in_sync_changed: t/0 is in sync on nodes [2]", "move_finished: t/0 is on nodes [2]")

	report(metadata.ReplicaReport_CLOSED, 2)
	l.apply(&metadata.ElectLeader{Topic: "t", NodeId: 1, AcceptLoss: true})
	l.expect("leader_lost: t/0 has no leader", "loss_accepted: t/0 goes on with the data of node 1: acknowledged writes may be lost",
		"move_started: t/0 moves to nodes [2]: data is on another node")

	l.apply(&metadata.AddPartitions{Name: "t", Assignments: []*metadata.Assignment{{Partition: 1, Replicas: []uint64{1}, Leader: 1}}})
	l.apply(&metadata.UpdateTopicConfig{Name: "t", ReplicationFactor: new(uint32(2))})
	l.apply(&metadata.RecoverTopics{Cluster: "restored", Floor: 100, Topics: []string{"t", "unknown"}})
	l.expect("topic_changed: topic t has grown to 2 partitions", "topic_changed: topic t has replication factor 2, minimum 1, unclean elections false",
		"topic_changed: topic t recovers: its partitions look for their best copies")

	l.apply(&metadata.UpdateTopicConfig{Name: "t", SetSettings: []*metadata.TopicSetting{{Key: "owner", Value: "billing"}}, RemoveSettings: []string{"log.max_age"}})
	l.expect("topic_changed: topic t has changed its settings: log.max_age, owner")
}
