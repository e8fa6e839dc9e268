package diagnose

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// A busy node is often suspected for a moment. The command that follows a drain would give up if that blocked it.
func TestASuspicionBlocksNoDrain(t *testing.T) {
	for state, want := range map[client.State]int{client.StateAlive: 0, client.StateSuspect: 0, client.StateDead: 1} {
		found := checkMoves(Facts{
			Nodes: []Node{
				{ID: 1, State: client.StateAlive, Registered: true, Weight: 1, Drains: true},
				{ID: 2, State: state, Registered: true, Weight: 1},
			},
			Partitions: []Partition{{Name: "orders", Factor: 1, Replicas: []uint64{1}}},
		})
		if len(found) != want {
			t.Errorf("with a node that is %s: %+v, want %d findings", state, found, want)
		}
	}
}
