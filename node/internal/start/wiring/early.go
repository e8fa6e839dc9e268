package wiring

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

// earlyMax is how many messages a node keeps until it is ready. Further ones become dead letters.
const earlyMax = 4096

// Early lets an app use the PIDs of a node at once, although the node spawns most of its actors only when it has joined
// a cluster. It keeps the messages to those PIDs until then, and delivers them in their order. It is safe for concurrent use.
//
// Only the PIDs from [Early.PID] wait like this. The node's own actors and other nodes use plain ones, because they must
// learn at once that an actor is missing. An actor system has one Early, so a PID also waits for the later nodes on that system.
type Early struct {
	system *actor.ActorSystem
	// isHolding is false if kept is empty. It spares the messages of a ready node the lock.
	isHolding atomic.Bool

	mu sync.Mutex
	// kept has an entry for each actor whose messages wait. That is removed only after the last one was delivered.
	kept  map[string][]func()
	count int
	gauge actors.Gauge
}

var earlySlot = extension.NewSlot()

// EarlyOf returns the Early of an actor system.
func EarlyOf(system *actor.ActorSystem) *Early {
	return extension.Get(system, earlySlot, func() *Early { return &Early{system: system, kept: map[string][]func(){}} })
}

// Hold begins to keep the messages to the actors with these ids.
func (e *Early) Hold(metrics actors.Metrics, ids ...string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range ids {
		e.kept[id] = nil
	}
	e.gauge = metrics.Gauge("rivven_node_early_messages", "Messages of the app that wait until the node has joined a cluster; at most 4,096.")
	e.isHolding.Store(len(e.kept) > 0)
}

// Release delivers the messages to some actors. Call it when those run, or when the node has stopped without them.
func (e *Early) Release(ids ...string) {
	for _, id := range ids {
		// A dead letter runs the app's handlers, which may send again. So mu is free during the deliveries.
		for kept := e.take(id); len(kept) > 0; kept = e.take(id) {
			for _, deliver := range kept {
				deliver()
			}
		}
	}
}

// take removes the messages that were kept for an actor. If there are none, it keeps no further ones.
func (e *Early) take(id string) []func() {
	e.mu.Lock()
	defer e.mu.Unlock()
	kept := e.kept[id]
	if len(kept) == 0 {
		delete(e.kept, id)
		e.isHolding.Store(len(e.kept) > 0)
		return nil
	}
	e.kept[id] = nil
	e.count -= len(kept)
	e.gauge.Set(float64(e.count))
	return kept
}

// PID returns the PID of a node's actor, for the app.
func (e *Early) PID(id string) *actor.PID {
	return actors.WithProcess(e.system.NewLocalPID(id), earlyProcess{e})
}

// send calls deliver with the process of an actor, now or when the node is ready.
func (e *Early) send(to *actor.PID, deliver func(actor.Process)) {
	now := func() {
		process, _ := e.system.ProcessRegistry.GetLocal(to.GetId()) // that of dead letters if there is no such actor
		deliver(process)
	}
	if !e.isHolding.Load() || !e.keep(to.GetId(), now) {
		now()
	}
}

func (e *Early) keep(id string, deliver func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	kept, isHeld := e.kept[id]
	if !isHeld || e.count >= earlyMax {
		return false
	}
	e.kept[id] = append(kept, deliver)
	e.count++
	e.gauge.Set(float64(e.count))
	return true
}

// earlyProcess is what the PIDs of an [Early] send to.
type earlyProcess struct{ early *Early }

func (p earlyProcess) SendUserMessage(to *actor.PID, message any) {
	p.early.send(to, func(process actor.Process) { process.SendUserMessage(to, message) })
}

func (p earlyProcess) SendSystemMessage(to *actor.PID, message any) {
	p.early.send(to, func(process actor.Process) { process.SendSystemMessage(to, message) })
}

func (p earlyProcess) Stop(to *actor.PID) {
	p.early.send(to, func(process actor.Process) { process.Stop(to) })
}
