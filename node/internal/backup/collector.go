package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
)

const progressInterval = time.Second

// collector is the actor between a [file] and the caller who reads it. The file's task offers one part at a time,
// and waits until the caller has asked for it. So a slow caller slows the backup.
type collector struct {
	cfg Config
	id  uint64

	cluster *cluster // nil until the first request; the actor uses only what it shares with its workers
	cancel  func()

	caller  *actor.PID    // waits for a part
	askedAt time.Duration // when the caller asked last
	pending *offer        // waits for the caller
	task    *actor.PID    // waits until the caller has the pending part
	ended   bool
}

// offer has the next part for the caller.
type offer struct {
	part *Part
	// result is set for the last part, and is a label of the metric.
	result string
}

// progressDue is the timer after which a caller that waits is told of the progress.
type progressDue struct{}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*offer) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a backup that has ended.
func (*progressDue) IgnoreDeadLetterLogging() {}

func (c *collector) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *Next:
		if c.ended || c.cluster == nil && m.ID != 0 {
			ctx.Respond(&Part{ID: c.id, Err: errEnded})
			ctx.Stop(ctx.Self())
			return
		}
		c.caller = ctx.Sender()
		c.askedAt = actors.EnvOf(ctx).Boot()
		if c.cluster == nil {
			c.start(ctx, m)
		}
		c.flush(ctx)
	case *offer:
		c.pending = m
		c.task = ctx.Sender()
		c.flush(ctx)
	case *progressDue:
		c.tick(ctx)
	case *actor.Stopping, *actor.Restarting:
		c.ended = true
		if c.cluster != nil {
			c.cancel()
			c.cluster.releaseHolds()
		}
		c.answer(ctx, &Part{Err: fmt.Errorf("node %d stopped collecting the backup", c.cfg.NodeID)})
	}
}

func (c *collector) start(ctx actor.Context, m *Next) {
	system, self := ctx.ActorSystem(), ctx.Self()
	c.cluster = newCluster(ctx, c.cfg, cmp.Or(m.Timeout, defaultTimeout))
	f := &file{cluster: c.cluster, partial: m.Partial, withoutLogs: m.WithoutLogs, withoutArchive: m.WithoutArchive}
	f.deliver = func(ctx context.Context, p *Part) error {
		_, err := live.Ask(ctx, system, self, &offer{part: p})
		return err
	}
	c.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
		last := &offer{part: &Part{Err: errors.New("collecting the backup has panicked")}, result: "failed"}
		defer system.Root.Send(self, last)
		if err := f.run(ctx); err != nil {
			last.part.Err = err
			return
		}
		last.part, last.result = f.summary()
	})
	c.tick(ctx) // tells the caller the id at once, so that it can cancel
}

// tick reports the progress to a caller that waits, and ends a backup whose caller is gone.
func (c *collector) tick(ctx actor.Context) {
	env := actors.EnvOf(ctx)
	switch {
	case c.ended || c.cluster == nil:
	case c.caller == nil && env.Boot()-c.askedAt > idleTimeout:
		c.end(ctx, "abandoned")
	default:
		c.answer(ctx, c.cluster.progress())
		env.After(progressInterval, ctx.Self(), &progressDue{})
	}
}

// progress returns a part without data.
func (c *cluster) progress() *Part {
	return &Part{Groups: int(c.listed.Load()), Ready: int(c.ready.Load())}
}

func (c *collector) flush(ctx actor.Context) {
	if c.pending == nil || c.caller == nil {
		return
	}
	c.answer(ctx, c.pending.part)
	if c.pending.result != "" {
		c.end(ctx, c.pending.result)
	} else {
		ctx.Send(c.task, &jobDone{})
	}
	c.pending = nil
}

func (c *collector) answer(ctx actor.Context, p *Part) {
	if c.caller != nil {
		p.ID = c.id
		ctx.Send(c.caller, p)
		c.caller = nil
	}
}

func (c *collector) end(ctx actor.Context, result string) {
	const help = "Backups that this node collected."
	actors.Of(ctx).Metrics().Counter("rivven_backup_collected_total", help, "result", result).Add(1)
	c.ended = true
	ctx.Send(ctx.Parent(), &Cancel{ID: c.id})
}
