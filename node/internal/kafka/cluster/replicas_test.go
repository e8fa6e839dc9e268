package cluster

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestReplicaInARack(t *testing.T) {
	type nodes = []uint64
	// The nodes 2, 3 and 4 are in the client's rack, but 4 takes no clients.
	brokers := []Broker{{NodeID: 1, Rack: new("far")}, {NodeID: 2, Rack: new("near")}, {NodeID: 3, Rack: new("near")}}
	const stays = -1
	for name, c := range map[string]struct {
		asked     int32
		partition *metadata.Partition
		want      int32
	}{
		"a follower":                  {1, &metadata.Partition{Leader: 1, Isr: nodes{1, 2, 5}}, 2},
		"two share the partitions":    {1, &metadata.Partition{Leader: 1, Isr: nodes{1, 2, 3}, Partition: 1}, 3},
		"the leader comes first":      {1, &metadata.Partition{Leader: 3, Isr: nodes{1, 2, 3}, Partition: 1}, 3},
		"the asked node is as good":   {2, &metadata.Partition{Leader: 3, Isr: nodes{1, 2, 3}}, stays},
		"the asked node has no copy":  {2, &metadata.Partition{Leader: 1, Isr: nodes{1, 3, 5}}, 3},
		"out of sync":                 {1, &metadata.Partition{Leader: 1, Isr: nodes{1}, Replicas: nodes{1, 2}}, stays},
		"in sync only by name":        {1, &metadata.Partition{Leader: 1, Isr: nodes{1, 2}, Lagging: nodes{2}}, stays},
		"dead or draining":            {1, &metadata.Partition{Leader: 1, Isr: nodes{1, 4, 5}}, stays},
		"the unlisted copy of a move": {1, &metadata.Partition{Leader: 1, Isr: nodes{1, 5, 6, 2}}, stays},
		"unknown to this node":        {1, nil, stays},
	} {
		v := &View{List: brokers, Self: Broker{NodeID: c.asked}}
		got, isBetter := v.replicaIn("near", c.partition, 3)
		if !isBetter {
			got = stays
		}
		if got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
