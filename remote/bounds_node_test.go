package remote

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// The messages of one peer that wait for a reserved actor are limited. The messages of other peers are not affected.
func TestBacklogOfAReservedActorIsBounded(t *testing.T) {
	const limit = 100 * 384 // what a message without content counts
	opts := []ConfigOption{WithReserved(actors.NameSwim, &wrapperspb.StringValue{}), WithLimits(Limits{ReservedBytes: limit})}
	w, a, b := pair(t, opts...)
	c := w.start("c:1", worldIdentity(3, 1), opts...)
	got := b.collect(actors.NameSwim)
	process, _ := b.ProcessRegistry.GetLocal(actors.NameSwim)
	flood := func(from *worldNode, n int) {
		for range n {
			from.Root.Send(b.at(actors.NameSwim), text(""))
		}
		w.runFor(time.Second)
	}
	for range 20 {
		flood(a, 50)
	}
	if n := len(got.Take()); n != 1000 {
		t.Fatalf("%d messages arrived at an actor that keeps up, want 1000", n)
	}
	process.SendSystemMessage(got.pid, &actor.SuspendMailbox{})
	flood(a, 1000)
	flood(c, 50)
	asker := a.collect("asker")
	a.Root.RequestWithCustomSender(b.at(actors.NameSwim), text("?"), a.at("asker"))
	w.runFor(time.Second)
	if answers := asker.Take(); len(answers) != 1 {
		t.Errorf("a request beyond the limit got %v, want a refusal", answers)
	}
	process.SendSystemMessage(got.pid, &actor.ResumeMailbox{})
	w.runFor(time.Second)
	if n := len(got.Take()); n < 140 || n > 160 {
		t.Errorf("%d messages waited, want 100 of one peer and 50 of the other", n)
	}
	flood(a, 50)
	if n := len(got.Take()); n != 50 {
		t.Errorf("%d messages arrived afterwards, want 50", n)
	}
}

func TestActorsThatANodeSpawnsAreBounded(t *testing.T) {
	props := actor.PropsFromFunc(func(actor.Context) {})
	w, a, b := pair(t, WithKinds(NewKind("x", props)), WithLimits(Limits{Spawned: 3}))
	c := w.start("c:1", worldIdentity(3, 1))
	spawn := func(from *worldNode) *ActorPidResponse {
		future := from.remote.SpawnFuture("b:1", "", "x", time.Hour)
		w.runFor(time.Second)
		res, err := future.Result()
		if err != nil {
			t.Fatal(err)
		}
		return res.(*ActorPidResponse)
	}
	var last *actor.PID
	for range 3 {
		if last = spawn(a).Pid; last == nil {
			t.Fatal("not spawned within the limit")
		}
	}
	if res := spawn(a); ResponseStatusCode(res.StatusCode) != ResponseStatusCodeERROR {
		t.Fatalf("beyond the limit: %v", res)
	}
	if spawn(c).Pid == nil {
		t.Fatal("one node's actors count for another")
	}
	b.Root.Stop(b.NewLocalPID(last.Id))
	w.runFor(time.Second)
	if spawn(a).Pid == nil {
		t.Fatal("an actor that ended still counts")
	}
}

// A certificate names a node but not its address, so one node could fill the table of peers with addresses.
func TestAddressesOfANodeAreBounded(t *testing.T) {
	await.Medium(t)
	w, a, _ := pair(t)
	for i := range 4 * nodeAddressesMax {
		n := w.start(fmt.Sprintf("x:%d", i+1), worldIdentity(9, uint64(i+1)))
		n.Root.Send(a.at("x"), text("hello"))
		w.runFor(time.Second)
		n.crash()
		w.runFor(time.Second)
	}
	known := 0
	for _, p := range a.remote.core.Peers.All() {
		if info := p.Session.Info.Load(); info != nil && info.NodeID == 9 {
			known++
		}
	}
	if known == 0 || known > nodeAddressesMax {
		t.Fatalf("a node is known from %d addresses, want at most %d", known, nodeAddressesMax)
	}
}
