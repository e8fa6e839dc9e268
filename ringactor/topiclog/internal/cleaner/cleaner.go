// Package cleaner removes the superseded records of compacted logs. It is only a client of a log: it reads it, appends the
// survivors in the format of package compacted, and trims. ../compacted/DESIGN.md has the reasons.
//
// Each leader of a compacted log has a [Term], which knows when there is work. One actor on each node then gives the terms
// their turns, so a node needs the memory of only one pass.
package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	actorName          = actors.ReservedPrefix + "log-cleaner"
	failureLogInterval = time.Minute
)

// Connect gives the cleaner of a node its way to the logs.
type Connect func(*actor.ActorSystem) func(topic.Key) Log

// These messages ask for a turn, cancel one, and report its end.
type (
	wanted   struct{ term *Term }
	ended    struct{ term *Term }
	finished struct{ err error }
)

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (wanted) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (ended) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (finished) IgnoreDeadLetterLogging() {}

// cleaner runs one turn at a time, in the order of the requests. It keeps its state when it is restarted.
type cleaner struct {
	connect Connect
	open    func(topic.Key) Log
	meters  *meters
	logged  backoff.LogLimit

	waiting []*Term
	// running is nil between two turns.
	running *Term
	cancel  func()
}

type meters struct {
	passes, failures, read, written, removed actors.Counter
	waiting, memory                          actors.Gauge
}

func newMeters(m actors.Metrics) *meters {
	return &meters{
		passes:   m.Counter("rivven_cleaner_passes_total", "Times that this node has cleaned a compacted log."),
		failures: m.Counter("rivven_cleaner_failures_total", "Times that this node couldn't clean a compacted log that it leads."),
		read:     m.Counter("rivven_cleaner_read_bytes_total", "Bytes of compacted logs that the cleaner has read."),
		written:  m.Counter("rivven_cleaner_written_bytes_total", "Bytes of surviving records that the cleaner has appended again, before compression."),
		removed:  m.Counter("rivven_cleaner_removed_records_total", "Superseded records and old tombstones that the cleaner has left out."),
		waiting:  m.Gauge("rivven_cleaner_waiting_logs", "Compacted logs that wait for the cleaner, which works on one at a time."),
		memory:   m.Gauge("rivven_cleaner_memory_bytes", "Memory with which the cleaner finds superseded records: at most 96 MiB, and two bits for each record."),
	}
}

// start returns the node's cleaner. A node that leads no compacted log never has one.
func start(system *actor.ActorSystem, connect Connect) (*actor.PID, error) {
	c := &cleaner{connect: connect}
	return lifetime.Of(system).Spawn(actorName, func() actor.Actor { return c })
}

// Receive handles one message.
func (c *cleaner) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case wanted:
		c.waiting = append(c.waiting, m.term)
		c.advance(ctx)
	case ended:
		if m.term == c.running {
			c.cancel()
		}
	case finished:
		c.onFinished(ctx, m.err)
	case *actor.Stopping:
		c.waiting = nil
		if c.running != nil {
			c.cancel()
		}
	}
}

func (c *cleaner) onFinished(ctx actor.Context, err error) {
	term, system := c.running, actors.Of(ctx)
	if term == nil {
		return
	}
	c.running = nil
	c.cancel()
	c.meters.memory.Set(0)
	if err != nil && !term.isOver.Load() {
		c.meters.failures.Add(1)
		if count := c.logged.Add(system.Env().Boot(), failureLogInterval); count > 0 {
			system.Log().Named("topiclog").Warn("a compacted log could not be cleaned", zap.Stringer("log", term.Key), zap.Error(err), zap.Int("failures", count))
		}
	}
	c.advance(ctx)
}

func (c *cleaner) advance(ctx actor.Context) {
	if c.open == nil {
		c.meters = newMeters(actors.Of(ctx).Metrics())
		c.open = c.connect(ctx.ActorSystem())
	}
	for c.running == nil && len(c.waiting) > 0 {
		term := c.waiting[0]
		c.waiting[0] = nil
		c.waiting = c.waiting[1:]
		if !term.isOver.Load() {
			c.begin(ctx, term)
		}
	}
	c.meters.waiting.Set(float64(len(c.waiting)))
}

func (c *cleaner) begin(ctx actor.Context, term *Term) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	t := newTurn(ctx, term, c.open(term.Key), c.meters)
	c.running = term
	c.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
		err := errors.New("the cleaner has panicked")
		defer func() {
			t.conclude(err)
			root.Send(self, finished{err})
		}()
		err = t.run(ctx)
	})
}
