package remote

import (
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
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
