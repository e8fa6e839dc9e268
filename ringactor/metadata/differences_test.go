package metadata

import (
	"maps"
	"testing"

	"google.golang.org/protobuf/proto"
)

// A reader that skips any number of commands ends with the partitions that the state has.
func TestChangesLeadFromAnyStateToAnyOther(t *testing.T) {
	w := newWorld(t, 4)
	states := []State{w.state}
	half, again := orders(), orders()
	half.Name, half.Id, half.Partitions, half.Assignments = "large", topicID(2), 2, half.Assignments[:1]
	again.Id, again.Assignments = topicID(3), again.Assignments[:1]
	second := &Assignment{Partition: 1, Replicas: half.Assignments[0].Replicas, Leader: half.Assignments[0].Leader}
	for _, command := range []proto.Message{
		orders(), half, &ElectLeader{Topic: "orders", NodeId: 2}, &AddPartitions{Name: "large", Assignments: []*Assignment{second}},
		&DeleteTopic{Name: "orders"}, again, &UpdateTopicConfig{Name: "large", MinIsr: new(uint32(1))},
	} {
		w.must(command)
		states = append(states, w.state)
	}
	partitionsOf := func(s State) map[partitionKey]*Partition {
		all := map[partitionKey]*Partition{}
		for p := range s.Partitions() {
			all[partitionKey{p.Topic, p.Partition}] = p
		}
		return all
	}
	for i, before := range states {
		for j, after := range states {
			known := partitionsOf(before)
			for old, now := range after.ChangedPartitions(before) {
				if key := (partitionKey{old.GetTopic(), old.GetPartition()}); old == now || known[key] != old {
					t.Fatalf("from state %d to %d: %v changes to %v, but the reader has %v", i, j, old, now, known[key])
				}
				if delete(known, partitionKey{old.GetTopic(), old.GetPartition()}); now != nil {
					known[partitionKey{now.Topic, now.Partition}] = now
				}
			}
			if !maps.Equal(known, partitionsOf(after)) {
				t.Errorf("from state %d to %d: the reader has %v", i, j, known)
			}
		}
	}
}
