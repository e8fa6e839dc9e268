// Package lifetime ties the work of clients to the node that runs in their actor system. A client outlives a node, and may
// go on with the next one. But the actors that it starts belong to the running node, and its calls end when that stops.
// The node in turn waits for the files that its actors are still closing.
package lifetime

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

// Name is the id of the node's child that supervises the actors of [Node.Spawn].
const Name = actors.ReservedPrefix + "on-demand"

// ErrStopped refuses work from when a node stops until the next one starts. It matches [partition.ErrUnavailable].
var ErrStopped = fmt.Errorf("%w: the node has stopped", partition.ErrUnavailable)

// Node stands for whichever node runs in an actor system. Work that begins before the first node has started
// belongs to that node. It is safe for concurrent use.
type Node struct {
	// Backlog has what the producers of this actor system still have to store.
	Backlog Backlog

	system *actor.ActorSystem
	// phase rises when a node starts or stops, and is odd from a stop until the next start. It changes only under mu.
	phase atomic.Uint64

	mu      sync.Mutex
	spawned map[string]child
	calls   calls
}

// child is an actor of Spawn. Its process tells it apart from another actor with the same id.
type child struct {
	pid     *actor.PID
	process actor.Process
}

var nodeSlot = extension.NewSlot()

// Of returns the one Node of an actor system.
func Of(system *actor.ActorSystem) *Node {
	return extension.Get(system, nodeSlot, func() *Node {
		n := &Node{system: system, spawned: map[string]child{}}
		n.calls = calls{open: map[uint32]*call{}}
		system.ProcessRegistry.Add(switchboard{n}, switchboardID)
		return n
	})
}

// Begin is called by the root actor of a node that starts. The lifetime ends when that actor stops its children.
func Begin(ctx actor.Context) error {
	n := Of(ctx.ActorSystem())
	// Callers wait for these actors, and can't start them again, so they are restarted however often they fail.
	restarts := actor.WithSupervisor(actors.Supervise(actors.Supervision{MaxRestarts: math.MaxInt}))
	if _, err := ctx.SpawnNamed(actor.PropsFromFunc(n.supervise, actors.Named(Name), restarts), Name); err != nil {
		return fmt.Errorf("spawn %s: %w", Name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Backlog.reopen()
	n.phase.Store(n.Phase()/2*2 + 2) // the next even number
	return nil
}

// Err returns nil or [ErrStopped].
func (n *Node) Err() error {
	if n.Phase()%2 == 1 {
		return ErrStopped
	}
	return nil
}

// Phase returns a number that changes whenever a node starts or stops.
func (n *Node) Phase() uint64 { return n.phase.Load() }

// Spawn starts an actor in the node's supervision tree, unless it has already started one with that id which still
// runs. Any goroutine may call it. The actor is restarted whenever it fails, and the node doesn't finish stopping before it has.
//
// Errors: [ErrStopped], and [actor.ErrNameExists] if somebody else's actor has the id.
func (n *Node) Spawn(id string, produce actor.Producer) (*actor.PID, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.Err(); err != nil {
		return nil, err
	}
	if c := n.spawned[id]; n.runs(c) {
		return c.pid, nil
	}
	supervisor := parent{SpawnerContext: n.system.Root, pid: n.system.NewLocalPID(Name)}
	pid, err := spawnUnder(n.system, id, actor.PropsFromProducer(produce, actors.Named(id)), supervisor)
	if err != nil {
		return nil, err
	}
	process, _ := n.system.ProcessRegistry.GetLocal(id)
	n.spawned[id] = child{pid, process}
	return pid, nil
}

func (n *Node) runs(c child) bool {
	process, found := n.system.ProcessRegistry.GetLocal(c.pid.GetId())
	return found && process == c.process
}

// parent makes the supervisor an actor's parent outside of the supervisor's turn. It then gets the actor's failures and its end.
type parent struct {
	actor.SpawnerContext
	pid *actor.PID
}

// Self returns the supervisor.
func (p parent) Self() *actor.PID { return p.pid }

// spawnUnder runs the spawner of some props with a given parent. protoactor offers that function only to middleware.
var spawnUnder = func() (spawn actor.SpawnFunc) {
	actor.PropsFromProducer(nil, actor.WithSpawnMiddleware(func(next actor.SpawnFunc) actor.SpawnFunc {
		spawn = next
		return next
	}))
	return spawn
}()

func (n *Node) supervise(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Terminated:
		n.mu.Lock()
		defer n.mu.Unlock()
		if id := m.Who.GetId(); !n.runs(n.spawned[id]) {
			delete(n.spawned, id)
		}
	case *actor.Stopping:
		n.end(ctx)
	}
}

// end refuses further work first, so that nothing can begin which it would miss.
func (n *Node) end(ctx actor.Context) {
	n.Backlog.BeginStop()
	n.mu.Lock()
	n.phase.Add(1)
	spawned, waiting := n.spawned, n.calls.waiting()
	n.spawned = map[string]child{}
	n.mu.Unlock()
	for _, c := range waiting {
		ctx.Send(c.caller, &refusal{ErrInterrupted})
	}
	for _, id := range slices.Sorted(maps.Keys(spawned)) {
		if c := spawned[id]; n.runs(c) {
			stopAndAwait(ctx, c.pid)
		}
	}
}

// stopAndAwait enters an actor in protoactor's list of children, for which a parent waits when it stops. Only the
// parent's own turn may change that list.
func stopAndAwait(ctx actor.Context, pid *actor.PID) {
	ctx.Spawn(actor.PropsFromProducer(nil, actor.WithSpawnFunc(func(*actor.ActorSystem, string, *actor.Props, actor.SpawnerContext) (*actor.PID, error) {
		return pid, nil
	})))
	ctx.Stop(pid) // unlike the stop of a parent, this makes PIDs look for the actor's successor
}
