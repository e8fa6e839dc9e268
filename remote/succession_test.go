package remote

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func TestNewRemoteFollowsOneThatWasShutDown(t *testing.T) {
	a, b := startPlain(t), startPlain(t)
	b.spawn(t, "echo", answering)
	kept, address := b.at("echo"), a.Address() // a PID caches the process that it first resolves to
	for round := range 5 {
		for _, pid := range []*actor.PID{kept, b.at("echo")} {
			if got, err := a.Root.RequestFuture(pid, text("x"), patience).Result(); textOf(got) != "re: x" {
				t.Fatalf("round %d: got %v, %v", round, got, err)
			}
		}
		a.remote.Shutdown(true)
		again := NewRemote(a.ActorSystem, Configure("127.0.0.1", 0, WithDevTLS()))
		if err := again.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { again.Shutdown(false) })
		a.remote = again
		if resolvers := len(a.ProcessRegistry.RemoteHandlers); resolvers != 1 || a.Address() != address || GetRemote(a.ActorSystem) != again {
			t.Fatalf("%d resolvers at %s, want that of the new remote at %s", resolvers, a.Address(), address)
		}
	}
}

// A process can start so quickly that a peer gets its Hello before it learns that the old process's connection has ended.
func TestSuccessorIsAnsweredHoweverLateTheOldConnectionEnds(t *testing.T) {
	goodbye := &transport.CloseError{Code: transport.CodeShutdown, Remote: true}
	echoed := fmt.Sprintf("[%v]", text("x"))
	for name, successor := range map[string]Identity{"the same node": worldIdentity(2, 2), "another node": worldIdentity(3, 1)} {
		for late := time.Duration(0); late < 20*time.Millisecond; late += time.Millisecond {
			w, a, b := pair(t)
			a.collect("echo", func(ctx actor.Context) { ctx.Respond(ctx.Message()) })
			ask := func(n *worldNode) string {
				asker := n.collect("asker")
				n.do(asker, func(ctx actor.Context) { ctx.Request(a.at("echo"), text("x")) })
				w.runFor(time.Second)
				return texts(asker.Take())
			}
			ask(b)

			old := a.transport.conns[slices.IndexFunc(a.transport.conns, func(c *memConn) bool { return c.dialed })]
			old.lingers = time.Hour
			b.Root.RequestWithCustomSender(b.remote.manager, &Drain{Timeout: time.Second}, b.collect("drainer").pid)
			w.runFor(100 * time.Millisecond)
			old.ended = true
			w.after(late, func() { a.transport.handler.Closed(old, goodbye) })
			b.crash()
			if got := ask(w.start("b:1", successor)); got != echoed {
				t.Errorf("%s gets %s, want %s, if the old connection ends %v after its start", name, got, echoed, late)
			}
		}
	}
}

func TestSystemHasOneRemoteAndOneAddress(t *testing.T) {
	refused := func(system *actor.ActorSystem, want string, options ...ConfigOption) {
		t.Helper()
		r := NewRemote(system, Configure("127.0.0.1", 0, append(options, WithDevTLS())...))
		defer r.Shutdown(false)
		if err := r.Start(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	a := startPlain(t)
	refused(a.ActorSystem, "shut the first one down")
	if GetRemote(a.ActorSystem) != a.remote {
		t.Error("a remote that was refused has replaced the running one")
	}
	a.remote.Shutdown(false)
	refused(a.ActorSystem, "keep that address", WithAdvertise("localhost:0", ""))

	foreign := newPlainSystem(t)
	foreign.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return foreign.DeadLetter, true })
	refused(foreign, "gRPC")
}
