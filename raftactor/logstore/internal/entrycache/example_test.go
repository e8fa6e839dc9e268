package entrycache_test

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/entrycache"
)

func entries(first, last uint64) (out []*raftpb.Entry) {
	for i := first; i <= last; i++ {
		out = append(out, &raftpb.Entry{Index: proto.Uint64(i), Data: make([]byte, 1024)})
	}
	return out
}

func Example() {
	cache := entrycache.New(10 << 10) // five entries that count 2 KiB
	cart, meta := cache.NewLog(), cache.NewLog()
	cart.Append(entries(1, 3))
	meta.Append(entries(7, 9)) // evicts what was appended first

	fmt.Println(cart.Len(), meta.Len())
	found, ok := meta.Range(8, 10)
	fmt.Println(len(found), ok)
	_, ok = meta.Range(6, 10)
	fmt.Println(ok)
	// Output:
	// 0 3
	// 2 true
	// false
}
