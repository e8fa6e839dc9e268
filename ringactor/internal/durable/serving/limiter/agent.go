package limiter

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// linger is how long a node keeps its lease on a limit after it last needed a permit. Getting a lease and giving it up
// each cost a write to the metadata.
const linger = 30 * time.Second

// AgentProps returns the props of the actor that gets the permits of a pool.
func AgentProps(node uint64, pool *limits.Pool) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &agent{node: node, pool: pool} })
}

// agent is the actor that connects a node's pool of permits to the limiter: it reports demand, receives permits and
// renews their lease. It has one Exchange under way at a time. What changes meanwhile goes into the next Exchange, so
// the batches grow with the load.
type agent struct {
	node  uint64
	pool  *limits.Pool
	env   actors.Env
	log   *zap.Logger
	alarm actors.Alarm

	epoch uint64
	// introduced is set once a limiter has heard of this process. That frees the permits of the node's
	// last process, and shows operators a limit that was never used.
	introduced           bool
	exchanging, awaiting bool
	// All times are on Env.Boot. The next Exchange waits for retryAt, and for renewAt unless the pool has changed.
	retryAt, renewAt, leaveAt time.Duration

	held, waiting actors.Gauge
	cutOff        actors.Counter
}

// poolChanged tells an agent that its pool has something to report.
type poolChanged struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about an attempt that ends after its node has stopped.
func (*poolChanged) IgnoreDeadLetterLogging() {}

func (a *agent) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.alarm.Stop()
	case *due:
		a.alarm.Stop()
		a.step(ctx)
	case *poolChanged:
		a.step(ctx)
	}
}

func (a *agent) start(ctx actor.Context) {
	sys, self, name := actors.Of(ctx), ctx.Self(), a.pool.Name
	a.env, a.log = sys.Env(), sys.Log().Named("limits").With(zap.String("limit", name))
	a.held = sys.Metrics().Gauge("rivven_limit_running", "Permits of a limit that this node holds, one for each running attempt.", "limit", name)
	a.waiting = sys.Metrics().Gauge("rivven_limit_waiting", "Activities that are due on this node, and have no permit of their limit yet.", "limit", name)
	a.cutOff = sys.Metrics().Counter("rivven_limit_cut_off_total", "Attempts that were ended early, because this node could not renew their permits.", "limit", name)
	a.pool.Attach(a.env.Rand("limits/"+name).Uint64(), func() { sys.Root.Send(self, &poolChanged{}) })
	a.step(ctx)
}

func (a *agent) check(now time.Duration) limits.PoolState {
	s := a.pool.Check(now)
	a.held.Set(float64(s.Held))
	a.waiting.Set(float64(s.Waiting))
	if s.CutOff > 0 {
		a.cutOff.Add(uint64(s.CutOff))
		a.log.Warn("attempts are ended, because their permits could not be renewed", zap.Int("attempts", s.CutOff))
	}
	return s
}

// step checks the lease, and starts an Exchange with the limiter if one is due. It may be called at any moment.
func (a *agent) step(ctx actor.Context) {
	now := a.env.Boot()
	s := a.check(now)
	if s.Held+s.Waiting > 0 {
		a.leaveAt = now + linger
	}
	if s.Held > 0 && now < s.LeaseEnd {
		a.alarm.Set(ctx, s.LeaseEnd, &due{})
	}
	next := a.retryAt
	if !s.Changed {
		next = max(next, a.renewAt)
	}
	switch needed := s.Leased || s.Held > 0 || !s.Draining && (s.Changed || s.Waiting > 0 || !a.introduced); {
	case a.exchanging || !needed:
	case now < next:
		a.alarm.Set(ctx, next, &due{})
	default:
		a.exchange(ctx, a.pool.Report(s.Draining || now >= a.leaveAt), now)
	}
}

func (a *agent) ask(ctx actor.Context, message proto.Message, then func(res any)) {
	actors.Ask(ctx, router.PID(Kind, a.pool.Name), &router.Call{Message: message, Timeout: patience}, patience+interval, func(res any, _ error) {
		then(res)
		a.step(ctx)
	})
}

func (a *agent) exchange(ctx actor.Context, report *limits.Exchange, sentAt time.Duration) {
	report.Node, report.Epoch = a.node, a.epoch
	a.exchanging, a.renewAt = true, sentAt+interval
	a.ask(ctx, report, func(res any) {
		a.exchanging = false
		now := a.env.Boot()
		switch grant, ok := res.(*limits.Grant); {
		case !ok || grant.GetEpoch() < a.epoch:
			a.retryAt, a.renewAt = now+retryDelay, 0
		case grant.GetEpoch() > a.epoch:
			a.epoch, a.renewAt = grant.GetEpoch(), 0
		default:
			a.check(now)
			a.pool.Accept(report, grant, sentAt, now)
			a.introduced = true
			if slices.ContainsFunc(report.GetShares(), func(s *limits.Share) bool { return s.GetWanted() > 0 }) {
				a.await(ctx)
			}
		}
	})
}

// await long-polls the limiter, which answers early once it has permits for this node.
func (a *agent) await(ctx actor.Context) {
	if a.awaiting {
		return
	}
	a.awaiting = true
	a.ask(ctx, &limits.Await{Node: a.node}, func(res any) {
		a.awaiting = false
		if _, ok := res.(*limits.Await); ok {
			a.renewAt = 0
		}
	})
}
