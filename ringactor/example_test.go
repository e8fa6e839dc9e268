package ringactor_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func ExampleProps() {
	kinds := []ringactor.Kind{{
		Name: "locks", Type: metadata.KindMachine, Partitions: 1, ReplicationFactor: 3,
		Open: func(partition.Group) ringactor.Replica { return ringactor.Replica{Machine: metadata.New} },
	}}
	props, err := ringactor.Props(ringactor.Config{NodeID: 1, Kinds: kinds})
	// On a node with the actors raft/meta, groups and swim, whose membership announces the tags, it creates the kind and says which replicas run on this node.
	fmt.Println(props != nil, err)
	fmt.Println(ringactor.KindTags(kinds))

	_, err = ringactor.Props(ringactor.Config{ReplicationFactor: 99})
	fmt.Println(err)
	// Output:
	// true <nil>
	// map[kind.locks:machine:1:3]
	// ring: node id is zero: set NodeID
	// ring: replication factor 99: want 1 to 16
}
