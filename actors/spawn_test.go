package actors_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// raceInSpawn spawns actors with a fixed id, and sends each a message before protoactor has registered the handlers of its mailbox. It returns how many senders panicked and how many
// messages arrived.
func raceInSpawn(t *testing.T, sys *actor.ActorSystem, opts ...actor.PropsOption) (panics, arrived int64) {
	t.Helper()
	const rounds = 100
	var got, panicked atomic.Int64
	for range rounds {
		var wg sync.WaitGroup
		started := make(chan struct{})
		props := actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				close(started)
			case string:
				got.Add(1)
			}
		}, opts...)
		// When OnInit runs, the actor is in the registry, but its mailbox has no handlers yet.
		props.Configure(actor.WithOnInit(func(c actor.Context) {
			pid := actor.NewPID(c.Self().Address, c.Self().Id)
			wg.Add(1)
			go func() {
				defer wg.Done()
				defer func() {
					if recover() != nil {
						panicked.Add(1)
					}
				}()
				sys.Root.Send(pid, "hello")
			}()
			wg.Wait()
		}))
		pid, err := sys.Root.SpawnNamed(props, "well-known")
		if err != nil {
			t.Fatal(err)
		}
		if panicked.Load() > 0 {
			return panicked.Load(), got.Load() // this actor will never run
		}
		<-started
		if err := sys.Root.PoisonFuture(pid).Wait(); err != nil {
			t.Fatal(err)
		}
	}
	return panicked.Load(), got.Load()
}

func TestSpawnRaceExistsOnAPlainSystem(t *testing.T) {
	panics, _ := raceInSpawn(t, actor.NewActorSystem())
	if panics == 0 {
		t.Fatal("protoactor no longer panics in the sender during a spawn: the gate may go")
	}
}

func TestNoSpawnRaceOnSystem(t *testing.T) {
	panics, arrived := raceInSpawn(t, newSystem(t).ActorSystem)
	if panics != 0 || arrived != 100 {
		t.Fatalf("%d senders panicked, %d of 100 messages arrived", panics, arrived)
	}
}

func TestNoSpawnRaceWithGatedPropsOnAPlainSystem(t *testing.T) {
	panics, arrived := raceInSpawn(t, actor.NewActorSystem(), actors.Gated())
	if panics != 0 || arrived != 100 {
		t.Fatalf("%d senders panicked, %d of 100 messages arrived", panics, arrived)
	}
}

func TestGatedMessagesArriveInOrderAfterStarted(t *testing.T) {
	sys := newSystem(t)
	got := make(chan any, 8)
	props := actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started, int, *actor.Terminated:
			got <- m
		}
	}, actor.WithOnInit(func(c actor.Context) {
		self := actor.NewPID(c.Self().Address, c.Self().Id)
		for i := range 3 {
			sys.Root.Send(self, i)
		}
	}))
	if _, err := sys.Root.SpawnNamed(props, "early"); err != nil {
		t.Fatal(err)
	}
	if _, ok := await.Value(t, got).(*actor.Started); !ok {
		t.Fatal("a message overtook Started")
	}
	for want := range 3 {
		if have := await.Value(t, got); have != want {
			t.Fatalf("got %v, want %d", have, want)
		}
	}
}

func TestNamedKeepsItsIDUnderAnyParent(t *testing.T) {
	sys := newSystem(t)
	spawned := make(chan *actor.PID, 2)
	child := actor.PropsFromFunc(func(actor.Context) {}, actors.Named("cluster$raft/meta"))
	parent := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			pid, err := c.SpawnNamed(child, "anything")
			if err != nil {
				t.Error(err)
			}
			spawned <- pid
			_, err = c.SpawnNamed(child, "again")
			if err != actor.ErrNameExists { //nolint:errorlint // protoactor returns it bare
				t.Errorf("second spawn: %v, want ErrNameExists", err)
			}
			spawned <- nil
		}
	})
	pid := sys.Root.Spawn(parent)
	if got := await.Value(t, spawned); got.Id != "cluster$raft/meta" {
		t.Fatalf("id %q", got.Id)
	}
	await.Value(t, spawned)
	if err := sys.Root.StopFuture(pid).Wait(); err != nil {
		t.Fatal(err)
	}
	if _, still := sys.ProcessRegistry.GetLocal("cluster$raft/meta"); still {
		t.Fatal("the child outlived its parent")
	}
}

// All descendants use the system's mailbox, even if their Props name another one.
func TestEveryDescendantInheritsTheMailbox(t *testing.T) {
	var made atomic.Int64
	sys := newSystem(t, actors.WithMailbox(func() actor.Mailbox {
		made.Add(1)
		return actor.Unbounded()()
	}))
	done := make(chan struct{})
	leaf := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			close(done)
		}
	}, actor.WithMailbox(actor.Bounded(1)))
	middle := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			c.Spawn(leaf)
		}
	})
	sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			c.Spawn(middle)
		}
	}))
	await.Value(t, done)
	if made.Load() != 3 {
		t.Fatalf("%d mailboxes came from the environment, want 3", made.Load())
	}
}

// A mailbox in an actor's Props is used behind the gate.
func TestOwnMailboxIsKept(t *testing.T) {
	sys := newSystem(t)
	var made atomic.Int64
	props := actor.PropsFromFunc(func(actor.Context) {}, actor.WithMailbox(func() actor.Mailbox {
		made.Add(1)
		return actor.Unbounded()()
	}))
	sys.Root.Spawn(props)
	if made.Load() != 1 {
		t.Fatal("the app's own mailbox was replaced")
	}
}

// counted is a dispatcher that counts its calls.
type counted struct{ times atomic.Int64 }

func (d *counted) Throughput() int    { return 1 }
func (d *counted) Schedule(fn func()) { d.times.Add(1); go fn() }

// The default dispatcher is for actors whose Props name none, even if those of their parents do. WithDispatcher is for all actors.
func TestDefaultDispatcherDoesNotReplaceOthers(t *testing.T) {
	for _, overrides := range []bool{false, true} {
		fallback, own, all := &counted{}, &counted{}, &counted{}
		opts := []actors.Option{actors.WithDefaultDispatcher(fallback)}
		if overrides {
			opts = append(opts, actors.WithDispatcher(all))
		}
		sys := newSystem(t, opts...)
		done := make(chan struct{})
		child := actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				close(done)
			}
		})
		sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				c.Spawn(child)
			}
		}, actor.WithDispatcher(own)))
		await.Value(t, done)
		switch f, o, a := fallback.times.Load() > 0, own.times.Load() > 0, all.times.Load() > 0; {
		case !overrides && (!f || !o || a), overrides && (f || o || !a):
			t.Fatalf("overriding %v: fallback used %v, own %v, the system's %v", overrides, f, o, a)
		}
	}
}

// A message that arrives while an actor waits for its children to stop becomes a dead letter, so that a request is answered, and the actor ends.
func TestStoppingActorRejectsMessages(t *testing.T) {
	sys := newSystem(t)
	release := make(chan struct{})
	child := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Stopping); ok {
			<-release
		}
	})
	stopping := make(chan struct{})
	parent := sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Spawn(child)
		case *actor.Stopping:
			close(stopping)
		case string:
			c.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
			c.Respond(m)
		}
	}))
	end := sys.Root.StopFuture(parent)
	await.Value(t, stopping)
	late := sys.Root.RequestFuture(parent, "one more child", -1)
	if _, err := late.Result(); err != actor.ErrDeadLetter { //nolint:errorlint // protoactor returns it bare
		t.Fatalf("late message: %v", err)
	}
	close(release)
	if err := end.Wait(); err != nil {
		t.Fatalf("the actor never ends: %v", err)
	}
}
