package guard_test

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/guard"
)

func Example() {
	view := guard.View{Self: 1, Term: 5, Last: 20}
	heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(5)), Commit: new(uint64(21))}
	fmt.Printf("from replica 2: %q\n", view.Check(heartbeat, 2))
	fmt.Printf("from replica 3: %q\n", view.Check(heartbeat, 3))
	// Output:
	// from replica 2: "beyond_log"
	// from replica 3: "forged_sender"
}
