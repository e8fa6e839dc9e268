package outbox_test

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
)

func ExamplePack() {
	message := func(to uint64, t raftpb.MessageType) outbox.Message {
		return outbox.Message{Message: &raftpb.Message{From: new(uint64(1)), To: &to, Type: t.Enum()}}
	}
	out := []outbox.Message{message(2, raftpb.MsgApp), message(3, raftpb.MsgApp), message(2, raftpb.MsgApp), message(2, raftpb.MsgHeartbeat)}
	outbox.Pack(1, out, func(to, _ uint64, _ actors.Class, messages []*raftpb.Message) {
		fmt.Println(len(messages), "to", to)
	})
	// Output:
	// 2 to 2
	// 1 to 3
	// 1 to 2
}

func ExampleAppends() {
	notice := func(commit uint64) []*raftpb.Message {
		return []*raftpb.Message{{Type: raftpb.MsgApp.Enum(), To: new(uint64(2)), Commit: &commit}}
	}
	var appends outbox.Appends
	appends.Reset(outbox.Limits{})
	fmt.Println(len(appends.Filter(notice(7), nil, time.Second)), "sent")
	fmt.Println(len(appends.Filter(notice(8), nil, time.Second)), "sent")
	for _, m := range appends.Release() {
		fmt.Println("commit index", m.GetCommit())
	}
	// Output:
	// 0 sent
	// 0 sent
	// commit index 8
}
