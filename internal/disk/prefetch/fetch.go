package prefetch

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// A Read reads records of an immutable state, and drops them. Any goroutine may call it. It may panic
// with a *stored.Fault, which is ignored because the actor's own read meets the fault again.
type Read func()

// A Machine is a stored.Machine that knows which records it reads to apply a command.
type Machine interface {
	// ColdReads returns those reads of a command that would now wait for the disk. It doesn't wait for
	// the disk itself. Earlier commands may still be unapplied, so the result is only a good guess.
	ColdReads(command proto.Message) []Read
}

// A Pool runs reads in children of the actor that owns it, in the order in which they were added.
// Children need no goroutines of their own, so a simulation schedules them like any other actor. The
// owner limits how many reads it adds, and passes each [*Done] that it receives to [Pool.Finish].
type Pool struct {
	// Width is the number of reads that may run at the same time.
	Width int

	waiting []*Done
	running int
}

// Done is the message of a child whose read has ended.
type Done struct {
	pool *Pool
	read Read
	then func()
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Done) IgnoreDeadLetterLogging() {}

// Add starts a read, or queues it. Once it has ended, Finish calls then.
func (p *Pool) Add(ctx actor.Context, read Read, then func()) {
	p.waiting = append(p.waiting, &Done{p, read, then})
	p.start(ctx)
}

// Finish calls the function that waits for a read, and starts the next read. It ignores the reads of
// another pool, which an actor receives after it has restarted.
func (p *Pool) Finish(ctx actor.Context, m *Done) {
	if m.pool == p {
		p.running--
		m.then()
		p.start(ctx)
	}
}

// Clear forgets the reads that have not started. The running ones still end with Finish.
func (p *Pool) Clear() { p.waiting = nil }

func (p *Pool) start(ctx actor.Context) {
	for len(p.waiting) > 0 && p.running < lowered.Of(ctx.ActorSystem()).Int(lowered.Fetchers, p.Width) {
		next := p.waiting[0]
		p.waiting[0], p.waiting = nil, p.waiting[1:]
		p.running++
		ctx.Spawn(actor.PropsFromFunc(next.run))
	}
}

func (d *Done) run(ctx actor.Context) {
	if _, ok := ctx.Message().(*actor.Started); ok {
		_ = stored.Catch(d.read) // see Read
		ctx.Send(ctx.Parent(), d)
		ctx.Stop(ctx.Self())
	}
}
