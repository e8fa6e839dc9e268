package raftactor

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// steadyClient makes a proposal, and the next one soon after each answer.
type steadyClient struct{ propose func() }

func (c steadyClient) SendUserMessage(*actor.PID, any) { c.propose() }
func (steadyClient) SendSystemMessage(*actor.PID, any) {}
func (steadyClient) Stop(*actor.PID)                   {}

// While many groups write at once, the proposals of a group's clients enter the log together. Otherwise their clients would take turns, and each append would have half
// of the proposals.
func TestProposalsGatherWhileManyGroupsWrite(t *testing.T) {
	const clients, thinking = 16, 20 * time.Microsecond
	w := cluster(t, 95, 3)
	leader := w.leader()
	for i := range outbox.CrowdedCommit {
		other := logstore.GroupWrite{Group: fmt.Sprintf("other%d", i), HardState: &raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(1)), Commit: new(uint64)}}
		var write func()
		write = func() {
			leader.sys.Root.Send(leader.cfg.Store.Writer, &logstore.Write{GroupWrite: other, Token: 1})
			w.After(syncLatency, write)
		}
		write()
	}
	follower, appends, proposals := w.followers()[0].id, 0, 0
	w.filter = func(from, to int, m proto.Message) bool {
		if s, ok := m.(*wire.Step); ok && from == leader.id && to == follower {
			for _, m := range s.GetMessages() {
				if n := len(m.GetEntries()); n > 0 {
					appends, proposals = appends+1, proposals+n
				}
			}
		}
		return true
	}
	for i := range clients {
		var pid *actor.PID
		propose := func() {
			leader.sys.Root.RequestWithCustomSender(leader.group, consensus.NewPropose(text("set k%d v", i)), pid)
		}
		pid, _ = leader.sys.ProcessRegistry.Add(steadyClient{func() { w.After(thinking, propose) }}, fmt.Sprintf("steady%d", i))
		w.After(time.Duration(i)*syncLatency/clients, propose)
	}
	w.run(100 * time.Millisecond)
	if proposals < 10*clients || proposals < appends*clients*9/10 {
		t.Fatalf("%d proposals in %d appends, want almost %d in each", proposals, appends, clients)
	}
}
