package repair

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// oneGroup is a log with a snapshot of cart.6.0.
type oneGroup struct{ logstore.Reader }

func (oneGroup) Groups() []string                    { return []string{"cart.6.0"} }
func (oneGroup) Term(string, uint64) (uint64, error) { return 1, nil }
func (oneGroup) State(group string) logstore.GroupState {
	return logstore.GroupState{FirstIndex: 10, LastIndex: 9, Snapshot: &logstore.SnapshotRef{Group: group, Index: 9, Term: 1, Size: 1 << 32}}
}

// largeFiles take until end is closed to find that the snapshot is damaged.
type largeFiles struct {
	snapshots.Files
	end   chan struct{}
	reads atomic.Int32
}

func (f *largeFiles) Open(logstore.SnapshotRef) (io.ReadCloser, error) {
	f.reads.Add(1)
	<-f.end
	return nil, errors.New("damage")
}

// Otherwise the plan takes the node for silent, and advises to name it as lost.
func TestANodeAnswersWhileItReadsALargeReplicaThatHasHalted(t *testing.T) {
	await.Medium(t)
	system, files := actor.NewActorSystem(), &largeFiles{Files: snapshots.NewMemory(), end: make(chan struct{})}
	live.Install(system)
	defer system.Shutdown()
	finishReading := sync.OnceFunc(func() { close(files.end) })
	defer finishReading()
	if _, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*consensus.GetStatus); ok {
			ctx.Respond(&consensus.Status{Halted: "damage"})
		}
	}), actors.RaftName("cart.6.0")); err != nil {
		t.Fatal(err)
	}
	pid := system.Root.Spawn(Props(Config{Store: raftactor.NodeStorage{Reader: oneGroup{}, Files: files}}))
	survey := func() *Copy {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		res, err := live.Ask(ctx, system, pid, &ListCopies{})
		list, _ := res.(*CopyList)
		if len(list.GetCopies()) != 1 {
			t.Fatalf("the node lists %v: %v", list, err)
		}
		return list.GetCopies()[0]
	}

	if c := survey(); !c.GetUnchecked() || c.GetUnreadable() {
		t.Fatalf("while it is being read, the copy is %v", c)
	}
	finishReading()
	c := survey()
	for c.GetUnchecked() {
		c = survey()
	}
	if !c.GetUnreadable() || files.reads.Load() != 1 {
		t.Errorf("after %d reads the copy is %v, want it unreadable after one", files.reads.Load(), c)
	}
}
