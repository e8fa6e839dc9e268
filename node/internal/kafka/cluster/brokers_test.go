package cluster

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
)

func TestBrokers(t *testing.T) {
	b := NewBrokers("a:1")
	b.self = 1
	for i, step := range []struct {
		node    uint64
		state   membership.State
		address string
		want    string
	}{
		{1, membership.StateAlive, "", "[1]"},
		{2, membership.StateAlive, "", "[1]"},
		{2, membership.StateAlive, "b:1", "[1 2]"},
		{2, membership.StateDead, "b:1", "[1]"},
		{2, membership.StateAlive, "a:1", "[0]"},
		{2, membership.StateLeft, "", "[0]"}, // a restart behind a balancer changes nothing
	} {
		b.members[step.node] = &membership.Member{NodeId: step.node, State: step.state, Tags: map[string]string{kafkalink.AddressTag: step.address}}
		b.publish()
		var ids []int32
		for _, broker := range b.view.Load().List {
			ids = append(ids, broker.NodeID)
		}
		if fmt.Sprint(ids) != step.want {
			t.Errorf("step %d: the brokers are %v, want %s", i, ids, step.want)
		}
	}
}
