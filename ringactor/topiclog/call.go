package topiclog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	defaultTimeout = 30 * time.Second
	// attemptTimeout is a little longer than a leader takes to answer.
	attemptTimeout = logpb.MaxPark + 2*time.Second
	// A route is used for so long after its leader's last answer. A client keeps at most maxRoutes.
	routeLife, maxRoutes = 5 * time.Second, 1 << 17
)

var retryPauses = backoff.Policy{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}

// name is a partition as a caller names it.
type name struct {
	topic     string
	partition uint32
}

func (n name) explain(err error) error {
	return fmt.Errorf("partition %d of topic %.249q: %w", n.partition, n.topic, err)
}

// route is the way to a partition's leader.
type route struct {
	key      topic.Key
	epoch    uint64
	exchange *actor.PID
	// end is the high watermark in the last answer, or nil.
	end        *logpb.Mark
	answeredAt time.Duration
}

// call makes attempts at one request until it has an answer.
type call struct {
	*Client
	name     name
	deadline time.Duration
	// key is the partition that the last attempt went to.
	key topic.Key
	// mayHaveEffect means that an attempt has ended without a clear answer.
	mayHaveEffect bool
	// isReading makes ErrBusy a reason for another attempt.
	isReading bool
}

func (c *Client) newCall(ctx context.Context, n name) *call {
	return c.callWithin(n, live.Remaining(ctx, defaultTimeout))
}

// newReadingCall ignores the caller's deadline, which is for all of a reader's calls together.
func (c *Client) newReadingCall(n name) *call {
	call := c.callWithin(n, defaultTimeout)
	call.isReading = true
	return call
}

func (c *Client) callWithin(n name, timeout time.Duration) *call {
	if c.env == nil {
		return &call{Client: c, name: n}
	}
	return &call{Client: c, name: n, deadline: c.env.Boot() + timeout}
}

// repeat makes attempts while they fail for a reason that passes.
func (c *call) repeat(ctx context.Context, attempt func(route) (*logpb.Answer, error)) (*logpb.Answer, error) {
	if c.env == nil {
		return nil, c.name.explain(fmt.Errorf("%w: logs are used through a node", partition.ErrInvalid))
	}
	for failures := 0; ; failures++ {
		r, err := c.findRoute(ctx, failures == 0)
		if err == nil {
			var answer *logpb.Answer
			if answer, err = attempt(r); err == nil {
				return answer, nil
			}
		}
		if c.isReading && ctx.Err() != nil { // most likely it has waited at the end of the log, which is no failure
			return nil, ctx.Err()
		}
		if !c.passes(err) {
			return nil, c.conclude(err)
		}
		if pause := retryPauses.At(failures); c.env.Boot()+pause >= c.deadline || live.Sleep(ctx, c.system, pause) != nil {
			return nil, c.conclude(fmt.Errorf("%w: %w: %w", partition.ErrUnavailable, cmp.Or(ctx.Err(), context.DeadlineExceeded), err))
		}
	}
}

func (c *call) passes(err error) bool {
	if refusal, ok := errors.AsType[*partition.Error](err); ok && (refusal.Reason == logpb.ReasonDamaged || refusal.Reason == logpb.ReasonForgotten) {
		return false
	}
	is := func(target error) bool { return errors.Is(err, target) }
	return is(partition.ErrNoLeader) || is(partition.ErrUnavailable) || is(partition.ErrUnknownOutcome) || is(partition.ErrBusy) && (c.mayHaveEffect || c.isReading)
}

// conclude keeps the error of the last attempt from saying "no effect" for the earlier ones.
func (c *call) conclude(err error) error {
	if !c.mayHaveEffect {
		return c.name.explain(err)
	}
	unknown := fmt.Errorf("%w: an attempt may have taken effect, and the last one ended with: %s", partition.ErrUnknownOutcome, err.Error())
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, cause) {
			unknown = fmt.Errorf("%w (%w)", unknown, cause)
		}
	}
	return c.name.explain(unknown)
}

// findRoute asks the node's copy of the metadata, unless the leader has just answered. Since each further attempt asks
// too, the epochs of a call never fall.
func (c *call) findRoute(ctx context.Context, mayReuse bool) (route, error) {
	if err := ctx.Err(); err != nil {
		return route{}, fmt.Errorf("%w: the request was not sent: %w", partition.ErrUnavailable, err)
	}
	c.mu.Lock()
	r, known := c.routes[c.name]
	if !mayReuse {
		delete(c.routes, c.name)
	}
	c.mu.Unlock()
	if known && mayReuse && c.env.Boot()-r.answeredAt < routeLife {
		c.key = r.key
		return r, nil
	}
	p, err := c.topics.Locate(ctx, topic.Key{Topic: c.name.topic, Partition: c.name.partition})
	switch {
	case err != nil:
		return route{}, err
	case c.mayHaveEffect && p.Key != c.key:
		return route{}, fmt.Errorf("%w: the topic was deleted meanwhile", partition.ErrNotFound)
	case p.PID == nil && p.Leader != 0:
		return route{}, fmt.Errorf("%w: the topic is untracked, because no node declared it with topiclog.Topics when it was created", partition.ErrInvalid)
	case p.PID == nil:
		return route{}, fmt.Errorf("%w: it is %s", partition.ErrNoLeader, p.State)
	}
	c.key = p.Key
	return route{key: p.Key, epoch: p.Epoch, exchange: actor.NewPID(p.PID.Address, exchange.Name)}, nil
}

// ask makes one attempt at a request that has no effect.
func (c *call) ask(ctx context.Context, r route, request *logpb.Request) (*logpb.Answer, error) {
	answer, err := c.send(ctx, r, request)
	if errors.Is(err, partition.ErrUnknownOutcome) {
		err = fmt.Errorf("%w: its leader has not answered", partition.ErrUnavailable)
	}
	return answer, err
}

// change makes one attempt at a request that may have an effect.
func (c *call) change(ctx context.Context, r route, request *logpb.Request) (*logpb.Answer, error) {
	answer, err := c.send(ctx, r, request)
	c.mayHaveEffect = c.mayHaveEffect || errors.Is(err, partition.ErrUnknownOutcome)
	return answer, err
}

func (c *call) send(ctx context.Context, r route, request *logpb.Request) (*logpb.Answer, error) {
	request.TopicId, request.Partition = r.key.TopicID, r.key.Partition
	left := c.deadline - c.env.Boot()
	limit := min(left, attemptTimeout)
	switch {
	case c.isReading: // it may wait at the end of the log, however long the outage before it was
		limit = attemptTimeout
	case request.Append != nil: // it is more likely waiting in a slow link than lost, and a repeat would only add to that queue
		limit = max(limit, min(left/2, defaultTimeout))
	}
	res, err := live.AskWithin(ctx, c.system, r.exchange, request, limit)
	switch {
	case errors.Is(err, actors.ErrDeadLetter) && !errors.Is(err, actors.ErrLost):
		return nil, fmt.Errorf("%w: its leader's replica isn't running", partition.ErrNoLeader)
	case err != nil:
		return nil, fmt.Errorf("%w: its leader has not answered: %w", partition.ErrUnknownOutcome, err)
	}
	answer, err := partition.Reply[*logpb.Answer](res, nil)
	if err != nil {
		return nil, err
	}
	r.end, r.answeredAt = answer.End, c.env.Boot()
	c.mu.Lock()
	if len(c.routes) >= maxRoutes {
		clear(c.routes)
	}
	c.routes[c.name] = r
	c.mu.Unlock()
	if answer.Lost != "" {
		return nil, &LostError{Why: answer.Lost, Next: cursorAt(r.key, answer.At)}
	}
	return answer, nil
}

// checkTopic returns a *LostError for a cursor from another topic with the same name.
func (c *call) checkTopic(ctx context.Context, r route, at Cursor) error {
	if at.TopicID == "" || at.TopicID == r.key.TopicID {
		return nil
	}
	// The cursor may be newer than this node's copy of the metadata, which Locate allows for.
	switch _, err := c.topics.Locate(ctx, topic.Key{Topic: r.key.Topic, TopicID: at.TopicID, Partition: r.key.Partition}); {
	case err == nil:
		return fmt.Errorf("%w: this node has not heard of the new topic yet", partition.ErrNoLeader)
	case !errors.Is(err, partition.ErrNotFound):
		return err
	}
	bounds, err := c.ask(ctx, r, &logpb.Request{})
	if err != nil {
		return err
	}
	return &LostError{Why: "it belongs to another topic, such as a deleted one with the same name", Next: cursorAt(r.key, bounds.Start)}
}
