package manager

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

var planRetries = backoff.Policy{Min: 250 * time.Millisecond, Max: 5 * time.Second}

// controller changes the metadata. It is active on the node whose replica leads the metadata group, and has one
// proposal in flight at a time: each proposal is made from a state that includes the previous proposal.
type controller struct {
	m *manager

	// planNeeded is set by each change that a plan may have to react to.
	planNeeded bool
	// lastWasPlan lets a queued request go before the next plan, so that neither starves the other.
	lastWasPlan bool
	queue       []queuedRequest

	proposing bool
	// proposedIndex is the log index of the last proposal. The cache must contain it before the next proposal.
	proposedIndex uint64
	retry         *planRetry    // suspends planning until it fires; nil if no retry is pending
	retryDelay    time.Duration // the pause before the next retry

	// activation counts how often this node became the controller.
	activation int
	// caughtUp is true once the cache contains all that earlier leaders committed.
	caughtUp bool
	stuck    int // partitions without an electable replica, or with too few nodes, in the last plan
	// unchangedInput is the input for which the last plan had no changes. The same input is not planned again.
	unchangedInput topicInput

	kinds   kindPlanner
	tracked *topicelections.Planner
	// resignations measures how long the leaders of untracked topics have been handing over, see reinstate.
	resignations topicelections.Waits
	// alarm starts a plan when a timeout in the fields tracked or resignations expires, and for advanceSoon.
	alarm actors.Alarm
}

// queuedRequest is a topic request that waits for the controller to execute it. done is called once.
type queuedRequest struct {
	request proto.Message
	done    respond
}

// planRetry is the timer after a failed proposal. It isn't empty, so that each has an address of its own.
type planRetry struct{ _ byte }

// start makes this node the controller. nodeMonitor already knows which nodes went down while the metadata had no leader.
func (c *controller) start() {
	c.planNeeded, c.retry, c.retryDelay, c.proposedIndex, c.caughtUp = true, nil, planRetries.Min, 0, false
	c.unchangedInput = topicInput{}
	c.tracked, c.resignations = topicelections.NewPlanner(), topicelections.Waits{}
	c.activation++
	c.kinds = newKindPlanner(c.m)
}

// stepDown refuses the requests that wait. A request that was proposed is answered with the outcome of its proposal.
func (c *controller) stepDown(ctx actor.Context) {
	queue := c.queue
	c.queue, c.tracked = nil, topicelections.NewPlanner() // it would keep an old state alive
	for _, q := range queue {
		q.done(ctx, c.m.notController())
	}
}

func (c *controller) schedulePlan(ctx actor.Context) {
	c.planNeeded = true
	c.advance(ctx)
}

// advanceSoon advances after the messages that are waiting now. With many partitions, the nodes can commit hundreds of
// reports in a row. A plan for each would keep all other messages waiting, while one plan can cover them all.
func (c *controller) advanceSoon(ctx actor.Context) {
	if c.m.isController() {
		c.alarm.Set(ctx, c.m.env.Boot(), &planDue{})
	}
}

// enqueue queues a topic request, which the controller executes after the earlier requests.
func (c *controller) enqueue(ctx actor.Context, request proto.Message, done respond) {
	c.queue = append(c.queue, queuedRequest{request, done})
	c.advance(ctx)
}

// advance starts the next proposal if there is work and no proposal is in flight. It first removes topics that are half
// created or half deleted, and then alternates between plans and requests.
func (c *controller) advance(ctx actor.Context) {
	cache := &c.m.cache
	if !c.m.isController() || !cache.loaded || cache.loading || cache.index < c.proposedIndex {
		return
	}
	if !c.caughtUp {
		c.catchUp(ctx)
		return
	}
	for !c.proposing {
		if t := cache.state.IncompleteTopic(); t != nil {
			c.removeTopic(ctx, t)
			return
		}
		requestFirst := c.lastWasPlan && len(c.queue) > 0
		if c.planNeeded && c.m.monitor.view != nil && c.retry == nil && !requestFirst {
			c.planNeeded = false
			c.lastWasPlan = c.plan(ctx)
			if c.lastWasPlan {
				return
			}
		}
		if len(c.queue) == 0 {
			return
		}
		next := c.queue[0]
		c.queue = c.queue[1:]
		c.lastWasPlan = false
		c.m.requests.execute(ctx, next.request, next.done)
	}
}

// catchUp proposes a command without effect. Once the cache contains it, the cache contains all that earlier leaders committed. Before that, the controller
// could refuse a request because of a topic or node that it doesn't know yet.
func (c *controller) catchUp(ctx actor.Context) {
	if c.proposing || c.retry != nil {
		return
	}
	activation := c.activation
	c.propose(ctx, &metadata.Noop{}, func(ctx actor.Context, _ *consensus.Proposed, err error) {
		c.caughtUp = err == nil && activation == c.activation
		if err != nil {
			c.retryLater(ctx)
		}
	})
}

// removeTopic removes the next partitions of a topic that is being deleted, or of a topic whose creation
// failed half-way.
func (c *controller) removeTopic(ctx actor.Context, t *metadata.Topic) {
	if c.retry != nil {
		return
	}
	c.propose(ctx, &metadata.DeleteTopic{Name: t.GetName(), Id: t.GetId()}, func(ctx actor.Context, _ *consensus.Proposed, err error) {
		if err != nil {
			c.retryLater(ctx)
		}
	})
}

// propose sends one command to the metadata group. No other proposal starts until the cache contains it.
func (c *controller) propose(ctx actor.Context, command proto.Message, done func(ctx actor.Context, res *consensus.Proposed, err error)) {
	c.proposing = true
	actors.Ask(ctx, c.m.cfg.Meta, consensus.NewPropose(command), c.m.cfg.RequestTimeout, func(res any, err error) {
		c.proposing = false
		proposed, err := consensus.Reply[*consensus.Proposed](res, err)
		if err == nil {
			c.proposedIndex = max(c.proposedIndex, proposed.GetIndex())
		}
		done(ctx, proposed, err)
		c.advance(ctx)
	})
}

// retryLater suspends planning after a failed proposal, with exponential backoff.
func (c *controller) retryLater(ctx actor.Context) {
	c.retry = &planRetry{}
	c.m.env.After(c.retryDelay, ctx.Self(), c.retry)
	c.retryDelay = planRetries.After(c.retryDelay)
}

func (c *controller) onRetry(ctx actor.Context, retry *planRetry) {
	if retry == c.retry {
		c.retry = nil
		c.advance(ctx)
	}
}
