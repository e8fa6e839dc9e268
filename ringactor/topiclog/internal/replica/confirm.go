package replica

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// A leader asks the metadata too if its followers haven't answered within followersFirst.
	followersFirst, confirmTimeout = 200 * time.Millisecond, 3 * time.Second
	maxUnconfirmed                 = 16384
)

// confirmations is the part of a leader that holds back the answers which would be false if another replica had taken
// over, such as where the log ends. It does the job of Raft's ReadIndex. A successor comes from the required replicas.
// So there was none when a request arrived if they all still follow afterwards, or if a later read of the metadata
// shows this epoch.
//
// Each waiting answer gets the next probe number, which the followers repeat in their reports. If answers wait with 5,
// 6 and 7, and the two required followers have repeated 7 and 6, the first two are sent.
type confirmations struct {
	l       *leader
	waiting []confirmation
	// probe numbers the answers. The followers have been sent told, and the metadata has confirmed all up to read.
	probe, told, read uint64
	readAt            time.Duration // never during a read
}

// confirmation is an answer that waits for its probe.
type confirmation struct {
	probe uint64
	since time.Duration
	// then gets nil, or the answer to give in place of the confirmed one.
	then func(actor.Context, *partition.Failed)
}

func (c *confirmations) await(ctx actor.Context, then func(actor.Context, *partition.Failed)) {
	if len(c.waiting) >= maxUnconfirmed {
		then(ctx, c.l.node.busy("too many requests are waiting"))
		return
	}
	c.probe++
	c.waiting = append(c.waiting, confirmation{c.probe, c.l.env.Boot(), then})
}

// answer sends an answer once it is confirmed.
func (c *confirmations) answer(ctx actor.Context, caller *actor.PID, answer *logpb.Answer) {
	c.await(ctx, func(ctx actor.Context, instead *partition.Failed) {
		if instead != nil {
			ctx.Send(caller, instead)
		} else {
			ctx.Send(caller, answer)
		}
	})
}

func (c *confirmations) advance(ctx actor.Context, now time.Duration) time.Duration {
	if len(c.waiting) == 0 {
		return never
	}
	l := c.l
	echoed, canEcho := l.feeds.probe(ctx, c.probe, c.told < c.probe)
	c.told = c.probe
	for ; len(c.waiting) > 0; c.waiting = c.waiting[1:] {
		switch first := c.waiting[0]; {
		case l.hasHighWatermark && first.probe <= max(echoed, c.read):
			first.then(ctx, nil)
		case now >= first.since+confirmTimeout:
			first.then(ctx, failure(partition.CodeNoLeader, "its leader can't confirm that it still leads"))
		default:
			readAt := c.readAt
			if canEcho {
				readAt = max(readAt, first.since+followersFirst)
			}
			if now >= readAt && c.read < c.probe {
				c.readMetadata(ctx)
			}
			return min(ifFuture(readAt, now), first.since+confirmTimeout)
		}
	}
	c.waiting = nil
	return never
}

func (c *confirmations) readMetadata(ctx actor.Context) {
	l, probe := c.l, c.probe
	c.readAt = never
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRing), &topicview.Refresh{Topic: l.Key().Topic}, confirmTimeout, func(res any, _ error) {
		if l.leading() != l {
			return
		}
		refreshed, ok := res.(*topicview.Refreshed)
		c.readAt = l.env.Boot() + followersFirst
		if _, p := l.partitionMetadata(); ok && refreshed.Err == nil && p.GetLeaderEpoch() == l.epoch && p.Leader == l.Host().Node {
			c.read, c.readAt = probe, 0
		}
		l.replica.advance(ctx)
	})
}

func (c *confirmations) dismiss(ctx actor.Context) {
	for _, w := range c.waiting {
		w.then(ctx, changing())
	}
	c.waiting = nil
}
