package rawnode_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/rawnode"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
)

func Example() {
	store := logstore.NewMemory(logstore.Identity{NodeID: 1})
	store.Attach(func(logstore.Completion) {})
	store.Submit([]logstore.GroupWrite{{Group: "orders", Entries: storetest.Entries(1, 1, 3, 16)}}, 1)

	log := rawnode.NewStorage("orders", store, store.State("orders"), &logstore.SnapshotRef{Group: "orders"})
	entries, err := log.Entries(2, log.Last+1, 1<<20)
	fmt.Println(log.First, log.Last, len(entries), err)
	// Output: 1 3 2 <nil>
}
