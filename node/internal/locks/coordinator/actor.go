package coordinator

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
)

// Name is the id of the coordinator on every node.
const Name = actors.ReservedPrefix + "coordinator"

const (
	// maxCalls is the number of requests that a node has not answered yet.
	maxCalls = 16_384
	// callTimeout is for how long a request is repeated.
	callTimeout = 10 * time.Second
	// subscribeInterval is the time between two attempts to subscribe to the metadata.
	subscribeInterval = 100 * time.Millisecond
)

// Config of a coordinator.
type Config struct {
	Meta      *actor.PID // answers like a replica of the metadata
	ClusterID string
	// History has the changes of keys, if the admin API reads them too. Default: a new one.
	History *events.Log[[]client.ConfigEvent]
}

// WireTypes returns the messages that a coordinator accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&KeepAlive{}, &AwaitGrant{}, &Granted{}} }

// Props returns the props of a coordinator, whose id is [Name].
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &coordinator{cfg: cfg} }, actors.Named(Name))
}

type coordinator struct {
	cfg     Config
	env     actors.Env
	metrics instruments

	calls    map[uint64]*call // that have no answer, by number
	lastCall uint64
	stopped  bool

	self   *consensus.Peer // nil while it is not subscribed to the metadata
	leader *consensus.Peer // nil while none is known
	route  observer.Route  // to the leader's node
	// state is the metadata after the last event, which had the index stateIndex.
	state      metadata.State
	stateIndex uint64
	// gap is the index up to which events may be missing.
	gap uint64
	// seen is the index up to which events were handled or are missing.
	seen uint64

	requests requests
	writes   loadshedding.Gate
	renewals renewals
	keeper   keeper
	locks    lockWaits
	notices  grantNotices
	watches  watches
}

// call is a request of a [Service]. Once it is sent, only the actor uses it.
type call struct {
	request any
	timeout time.Duration // for how long its caller waits

	number   uint64
	from     *actor.PID
	trace    actors.TraceContext
	deadline time.Duration // after which it is not repeated
	finished bool
	// While it waits for a change:
	timer    actors.Timer
	endWait  func() // answers it without the change
	withdraw func() // removes it from where it waits
}

// abandoned says that the caller no longer waits.
type abandoned struct{ call *call }

// answer answers a call.
type answer struct {
	value any
	err   error
}

// timer carries a function to the incarnation of the actor that has set it.
type timer struct {
	owner *coordinator
	run   func()
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*call) IgnoreDeadLetterLogging()      {}
func (*abandoned) IgnoreDeadLetterLogging() {}
func (*answer) IgnoreDeadLetterLogging()    {}
func (*timer) IgnoreDeadLetterLogging()     {}

func (a *coordinator) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.stop(ctx)
	case *timer:
		if m.owner == a {
			m.run()
		}
	case *keeperDue:
		a.keeper.onAlarm(ctx)

	case *call:
		a.accept(ctx, m)
	case *abandoned:
		a.release(m.call)
	case *KeepAlive:
		a.keeper.onKeepAlive(ctx, m)
	case *actors.Inbound:
		a.onInbound(ctx, m)

	// The metadata group.
	case *actor.Terminated: // another actor takes its place
		a.self = nil
		a.onLeader(ctx, nil)
		a.after(ctx, subscribeInterval, func() { a.subscribe(ctx) })
	case *consensus.Subscribed:
		a.self = m.GetSelf()
		a.onGap(ctx, m.GetApplied())
	case *consensus.Restored:
		a.onGap(ctx, m.Index)
	case *consensus.LeaderChanged:
		a.onLeader(ctx, m.GetLeader())
	case observer.Route:
		a.onRoute(ctx, m)
	case *consensus.Applied:
		a.onApplied(ctx, m)
	case *consensus.Status:
		a.watches.onStatus(ctx, m)
	}
}

func (a *coordinator) onInbound(ctx actor.Context, in *actors.Inbound) {
	switch m := in.Message.(type) {
	case *KeepAlive:
		a.keeper.onKeepAlive(ctx, m)
	case *AwaitGrant:
		a.notices.onRequest(ctx, in.Peer, m)
	case *Granted:
		a.notices.onNotice(ctx, in.Peer, m)
	}
}

func (a *coordinator) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	a.env, a.metrics, a.calls = sys.Env(), newInstruments(sys.Metrics()), map[uint64]*call{}
	a.requests = requests{coordinator: a}
	a.writes = loadshedding.Gate{MinWindow: loadshedding.ProposalWindow}
	a.renewals = renewals{coordinator: a}
	a.keeper = keeper{coordinator: a, rand: a.env.Rand("keeper"), log: sys.Log().Named("keeper")}
	a.locks = newLockWaits(a)
	a.notices = grantNotices{coordinator: a, wanted: map[uint64]string{}}
	a.watches = newWatches(a)
	a.subscribe(ctx)
}

func (a *coordinator) stop(ctx actor.Context) {
	a.stopped = true
	a.keeper.resign(ctx)
	for _, number := range slices.Sorted(maps.Keys(a.calls)) {
		c, sort := a.calls[number], coordapi.ErrUnavailable
		if hasEffect(c.request) {
			sort = coordapi.ErrUnknownOutcome
		}
		a.fail(ctx, c, coordapi.Errorf(sort, "the node stops: %v", sort))
	}
}

// subscribe watches first, so that it also learns if the group's actor doesn't exist at the moment.
func (a *coordinator) subscribe(ctx actor.Context) {
	ctx.Watch(a.cfg.Meta)
	ctx.Request(a.cfg.Meta, &consensus.Subscribe{})
}

func (a *coordinator) after(ctx actor.Context, d time.Duration, run func()) actors.Timer {
	return a.env.After(d, ctx.Self(), &timer{a, run})
}

// ask drops an answer that comes while the actor stops.
func (a *coordinator) ask(ctx actor.Context, to *actor.PID, message any, timeout time.Duration, then func(res any, err error)) {
	actors.Ask(ctx, to, message, timeout, func(res any, err error) {
		if !a.stopped {
			then(res, err)
		}
	})
}

func (a *coordinator) leads() bool {
	return a.leader != nil && a.leader.GetReplica() == a.self.GetReplica()
}

func (a *coordinator) onLeader(ctx actor.Context, leader *consensus.Peer) {
	a.leader = leader
	clear(a.notices.wanted)
	a.keeper.onLeader(ctx)
	a.renewals.sendAgain(ctx)
	if leader == nil { // this node may be cut off, and callers may know another one
		a.endWaits()
	}
}

// onRoute doesn't wait for the keep-alives that have taken the old route.
func (a *coordinator) onRoute(ctx actor.Context, route observer.Route) {
	if route != a.route {
		a.route = route
		a.renewals.sendAgain(ctx)
	}
}

// onGap handles events that are missing up to an index. A group that has restarted repeats what it
// has applied, and then nothing is missing.
func (a *coordinator) onGap(ctx actor.Context, index uint64) {
	if index <= a.seen {
		return
	}
	a.gap, a.seen = index, index
	clear(a.notices.wanted)
	a.watches.history.Reset(index)
	a.keeper.onGap(ctx)
	a.endWaits()
}

func (a *coordinator) onApplied(ctx actor.Context, m *consensus.Applied) {
	state, ok := m.State.(metadata.State)
	if !ok || m.Entry.Index <= a.seen {
		return
	}
	var changes metadata.Changes
	if m.Err == nil {
		changes = state.Changes()
	}
	before := a.state
	a.state, a.stateIndex, a.seen = state, m.Entry.Index, m.Entry.Index
	a.metrics.leases.Set(float64(state.LeaseCount()))
	a.metrics.claims.Set(float64(state.ClaimCount()))
	a.notices.onApplied(ctx, changes)
	a.locks.onApplied(ctx, changes)
	a.watches.onApplied(ctx, m)
	a.keeper.onApplied(ctx, before, changes)
}

func (a *coordinator) accept(ctx actor.Context, c *call) {
	if len(a.calls) >= maxCalls {
		a.metrics.busy.Add(1)
		ctx.Respond(&answer{err: coordapi.Errorf(coordapi.ErrUnavailable, "%d requests wait in this node, which is the limit: try again, or ask another node", maxCalls)})
		return
	}
	a.lastCall++
	c.number, c.from, c.trace, c.deadline = a.lastCall, ctx.Sender(), actors.TraceOf(ctx), a.env.Boot()+callTimeout
	a.calls[c.number] = c
	a.metrics.calls.Set(float64(len(a.calls)))
	switch r := c.request.(type) {
	case *consensus.Query:
		a.requests.query(ctx, c, r, func(m *consensus.Answer) { a.reply(ctx, c, m) })
	case write:
		if r.command.MessageIs((*metadata.Txn)(nil)) {
			a.writeKeys(ctx, c, r)
		} else {
			a.requests.write(ctx, c, r, func(m *consensus.Proposed) { a.reply(ctx, c, m) })
		}
	case *KeepAlive:
		a.requests.whenReady(ctx, c, false, func() { a.renewals.add(ctx, c) })
	case acquire:
		a.locks.acquire(ctx, c, r)
	case coordapi.LockRequest:
		a.locks.observe(ctx, c, r)
	case coordapi.ChangesRequest:
		a.watches.accept(ctx, c, r)
	}
}

// hasEffect reports whether a request changes the metadata.
func hasEffect(request any) bool {
	switch request.(type) {
	case write, acquire:
		return true
	}
	return false
}

func (a *coordinator) reply(ctx actor.Context, c *call, value any) {
	a.finish(ctx, c, &answer{value: value})
}

func (a *coordinator) fail(ctx actor.Context, c *call, err error) {
	a.finish(ctx, c, &answer{err: err})
}

func (a *coordinator) finish(ctx actor.Context, c *call, m *answer) {
	if !c.finished {
		ctx.Send(c.from, m)
		a.release(c)
	}
}

func (a *coordinator) release(c *call) {
	if a.calls[c.number] == c {
		delete(a.calls, c.number)
		a.metrics.calls.Set(float64(len(a.calls)))
	}
	c.finished = true
	c.stopWaiting()
}

// await lets a call wait for a change, for at most d.
func (a *coordinator) await(ctx actor.Context, c *call, d time.Duration, endWait, withdraw func()) {
	c.endWait, c.withdraw = endWait, withdraw
	if c.finished {
		c.stopWaiting()
		return
	}
	c.timer = a.after(ctx, d, endWait)
}

func (c *call) stopWaiting() {
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.withdraw != nil {
		c.withdraw()
	}
	c.timer, c.endWait, c.withdraw = nil, nil, nil
}

// endWaits answers all calls that wait for a change. Their callers ask again.
func (a *coordinator) endWaits() {
	for _, number := range slices.Sorted(maps.Keys(a.calls)) {
		if c := a.calls[number]; c.endWait != nil {
			c.endWait()
		}
	}
}
