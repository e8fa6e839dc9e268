package router

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/pubsub"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/router/internal/relaypb"
)

// unknownKindGrace is how long after the first [Table] requests wait for a kind that doesn't exist, because it may be about to be created.
const unknownKindGrace = 5 * time.Second

// router is the actor. It passes requests to the routes of their partitions, and keeps their deadlines.
type router struct {
	cfg     Config
	env     actors.Env
	low     *lowered.Limits
	rand    *rand.Rand
	metrics instruments
	tracer  actors.Tracer

	*memory
	lanes  *lanes
	kinds  map[string]*kindRoute
	groups map[string]*partitionRoute // of kinds with actors, by the name of the group
	// handedOver has the delivered requests that a successor of their server may answer, by number.
	handedOver map[uint64]*request
	usage      Limit                       // of all requests that are not answered yet
	byClass    [loadshedding.Classes]Limit // the same for each class of timeouts
	deadlines  deadlines
	deferred   deferred
	drainer    *actor.PID // waits for the answer to [Drain]
	calls      vitals.Calls

	returnPaths []returnPath // oldest first
	hub         *actor.PID   // nil until there is a watcher
	broker      *actor.PID   // nil until a subject is used

	// changed are the partitions with requests that can be sent. They wait for the flush message, which arrives behind the requests that are in the mailbox now, so that these
	// go in one message.
	changed []*partitionRoute
	flush   *flush
}

// memory outlives a restart of the actor.
type memory struct {
	// used is the last number that this process has given to a request or a stream. All partitions share it. They remember the answers by number, so none is used twice.
	used       uint64
	table      Metadata // nil until the first Table
	level      uint32   // the feature level that all nodes have
	generation uint64   // replaces Config.Incarnation if it is higher
	graceEnded bool     // requests for unknown kinds fail at once
	draining   bool     // see [Drain]
	queries    queries
}

// flush isn't empty, so that the one of an earlier incarnation has another address.
type flush struct{ _ byte }

type graceEnded struct{}

func newRouter(cfg Config, kept *memory) *router {
	cfg.Incarnation = max(cfg.Incarnation, kept.generation)
	return &router{
		cfg:        cfg,
		memory:     kept,
		kinds:      map[string]*kindRoute{},
		groups:     map[string]*partitionRoute{},
		handedOver: map[uint64]*request{},
		flush:      &flush{},
		deferred:   deferred{byToken: map[string][]*waiter{}},
	}
}

// Receive handles one message.
func (r *router) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.start(ctx)
	case *actor.Stopping:
		r.stop(ctx)
		r.lanes.reset()
	case *actor.Restarting:
		r.stop(ctx)

	case *request:
		m.sender, m.trace = ctx.Sender(), cmp.Or(actors.TraceOf(ctx), m.trace)
		m.slot.endRun(m)
		if m.ofRuntime == nil { // the others come from leaders, and would move with them
			r.calls += vitals.Calls(1 + len(m.more))
		}
		r.acceptRun(ctx, m)
	case *ordinary.LaneReport:
		r.onLaneReport(ctx, m)
	case *laneRequestEnded:
		r.reportDrained(ctx)
	case *vitals.TakeCalls:
		ctx.Respond(r.calls)
		r.calls = 0
	case *protocol.BeginQuery:
		r.beginQuery(ctx, m)
	case *protocol.EndQuery:
		r.queries.end(m, r.env.Boot())
	case *reviewQueries:
		r.queries.review(ctx, r.env)
	case *watch.Pull:
		ctx.Forward(r.watchHub(ctx))
	case *pubsub.Command:
		r.toBroker(ctx)
	case *cancelled:
		r.onCancelled(ctx, m.request)
	case *Drain:
		r.draining = true
		r.lanes.isShut.Store(true)
		r.drainer = ctx.Sender()
		r.endWaits(ctx)
		r.reportDrained(ctx)
	case *actors.SetGeneration: // before the first table, so no server knows the old one
		r.generation, r.cfg.Incarnation = m.Generation, m.Generation
		if r.broker != nil {
			ctx.Send(r.broker, m)
		}
	case *Table:
		r.onTable(ctx, m)

	case *flush:
		if m == r.flush {
			r.sendChanged(ctx)
		}
	case *deadlineReached:
		r.onDeadline(ctx)
	case *waiter:
		r.onWaiterTimer(ctx, m)
	case *lockedOut:
		m.sendAgain(ctx)
	case *graceEnded:
		r.failUnknownKinds(ctx)
	case *leaderCheck:
		m.partition.onCheck(ctx, m)
	case *abandon:
		m.partition.onAbandon(ctx, m)
	case *resize:
		m.kind.endResize(ctx, m)
	case *actors.PeerDown:
		r.onPeerDown(ctx, m)
	case *retry:
		m.again()

	case *actors.Inbound:
		r.onInbound(ctx, m)
	default:
		r.onAnswer(ctx, r.cfg.NodeID, m)
	}
}

func (r *router) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	r.env, r.metrics, r.tracer = sys.Env(), newInstruments(sys.Metrics()), sys.Tracer()
	r.low = lowered.Of(sys.ActorSystem)
	r.rand = r.env.Rand("router")
	r.lanes = lanesOf(sys.ActorSystem)
	r.lanes.isShut.Store(r.draining)
	ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameRemote), &actors.SubscribePeers{})
}

func (r *router) onInbound(ctx actor.Context, m *actors.Inbound) {
	switch message := m.Message.(type) {
	case *relaypb.Relayed:
		r.onRelayed(ctx, m.Peer, message)
	case *pubsub.Interest, *pubsub.Known, *pubsub.Publications:
		r.toBroker(ctx)
	default:
		r.onAnswer(ctx, m.Peer.NodeID, message)
	}
}

func (r *router) onPeerDown(ctx actor.Context, m *actors.PeerDown) {
	if m.Peer == nil {
		return
	}
	r.leaderLost(ctx, m.Peer.NodeID)
	if m.Exited {
		for _, group := range slices.Sorted(maps.Keys(r.groups)) {
			r.groups[group].protocol.onExited(ctx, m.Peer.NodeID)
		}
	}
}

// onAnswer handles a message of a partition's server.
func (r *router) onAnswer(ctx actor.Context, node uint64, message any) {
	switch m := message.(type) {
	case *protocol.Replies:
		if p := r.groups[m.GetGroup()]; p != nil {
			p.protocol.onReplies(ctx, node, m)
		} else {
			r.onHandedOverReplies(ctx, node, m)
		}
	case *protocol.Redirect:
		if p := r.groups[m.GetGroup()]; p != nil {
			p.onRedirect(ctx, node, m)
		}
	case *actor.DeadLetterResponse:
		r.leaderLost(ctx, node) // the message doesn't say which server is missing
	}
}

// leaderLost looks for the leaders of all partitions that a node was thought to lead. Those without requests wait for the next one.
func (r *router) leaderLost(ctx actor.Context, node uint64) {
	for _, group := range slices.Sorted(maps.Keys(r.groups)) {
		if p := r.groups[group]; p.nextHop() == node && len(p.open) > 0 {
			p.findLeader(ctx)
		}
	}
}

// accept takes a request of this node.
func (r *router) accept(ctx actor.Context, q *request) {
	q.number = r.next()
	r.used += uint64(q.joined) //nolint:gosec // it is a count
	q.setDeadline(r.env.Boot())
	q.measure()
	q.route = r.route(q.kind)
	if over := r.overLimit(q); over != nil {
		q.leaveSlot()
		q.route.metrics.count(over.GetCode())
		r.respond(ctx, q, over)
		q.route.forgetUnused()
		return
	}
	r.track(ctx, q)
	q.route.accept(ctx, q)
}

func (q *request) setDeadline(now time.Duration) {
	if q.timeout <= 0 {
		q.timeout, q.defaultTimeout = DefaultTimeout, true
	}
	q.arrived = now
	q.deadline = now + min(q.timeout, maxTimeout)
}

// measure sets what the limits go by.
func (q *request) measure() {
	q.class = loadshedding.ClassOf(cmp.Or(q.timeout, DefaultTimeout))
	q.bytes = len(q.content.GetValue()) + len(q.key) + len(q.id) + len(q.trace.Baggage()) + len(q.principal)
	q.bytes += min(q.headers.Bytes(), protocol.MaxHeaderBytes) // a durable kind ignores more, and others refuse them
	for _, value := range q.more {
		q.bytes += len(value) + len(q.key)
	}
}

// track counts a request towards the limits, and keeps its deadline.
func (r *router) track(ctx actor.Context, q *request) {
	r.usage.add(q)
	r.reportUsage()
	r.byClass[q.class].add(q)
	q.route.usage.add(q)
	r.deadlines.add(ctx, q)
}

// overLimit returns the answer to a request for which there is no room or no time.
func (r *router) overLimit(q *request) *partition.Failed {
	switch {
	case r.draining:
		return q.unanswered("the node is stopping")
	case q.isDelivery():
	case !r.hasRoom(r.usage, r.cfg.Limits.Total, q):
		return busy("all kinds", r.usage)
	case !r.hasRoom(q.route.usage, r.cfg.Limits.Kind, q):
		return busy(fmt.Sprintf("kind %q", q.kind), q.route.usage)
	}
	return nil
}

// next returns a number that this process has not used for a request or a stream.

func (r *router) next() uint64 {
	r.used++
	return r.used
}

// finish answers a request and forgets it.
func (r *router) finish(ctx actor.Context, q *request, answer proto.Message) {
	r.finishAt(ctx, q, answer, r.env.Boot())
}

// finishAt is finish for a caller that knows the time. The answer may be nil if the request has no sender.
func (r *router) finishAt(ctx actor.Context, q *request, answer proto.Message, now time.Duration) {
	if q.slot != nil && q.ambiguous { // its server may still be about to deliver it
		q.route.withdrawLane(q.key)
	}
	q.leaveSlot()
	if q.viaLane != nil {
		r.lanes.open.Add(-1)
	}
	r.endSends(ctx, q, len(q.more), answer, now)
	r.deadlines.queue.remove(q)
	if q.delivered {
		delete(r.handedOver, q.number)
	}
	r.usage.remove(q)
	r.reportUsage()
	r.byClass[q.class].remove(q)
	q.route.usage.remove(q)
	if q.ofRuntime == nil {
		q.route.metrics.observe(now-q.arrived, answer)
	}
	if q.trace.Span() != "" {
		end := r.env.Now()
		r.tracer.Record(q.trace.Span(), "ring request", end.Add(q.arrived-now), end, "rivven.kind", q.kind)
	}
	r.respond(ctx, q, answer)
	q.answered, q.content = true, nil
	if q.to != nil {
		q.to.waiting().remove(q)
		q.to.forget(ctx, q, now)
	}
	q.route.forgetUnused()
	r.reportDrained(ctx)
}

func (r *router) reportDrained(ctx actor.Context) {
	if r.drainer != nil && r.usage.Requests == 0 && r.lanes.open.Load() == 0 {
		ctx.Send(r.drainer, &Drain{})
		r.drainer = nil
	}
}

func (r *router) respond(ctx actor.Context, q *request, answer proto.Message) {
	if q.sender != nil {
		ctx.Send(q.sender, withHeaders(answer, q.answerHeaders))
	} else if failure, _ := answer.(*partition.Failed); failure.GetCode() == partition.CodePanicked {
		boundary.TestOf(ctx.ActorSystem()).Panicked(boundary.Panic{Actor: boundary.Actor{Kind: q.kind, Key: q.key}, Text: failure.GetMessage()})
	} else if failure != nil {
		q.publishDeadLetter(ctx.ActorSystem(), failure)
	}
}

// withHeaders returns an answer as it is sent to its caller.
func withHeaders(answer proto.Message, headers protocol.Headers) any {
	if len(headers) == 0 {
		return answer
	}
	envelope := &actor.MessageEnvelope{Message: answer}
	headers.AddTo(envelope)
	return envelope
}

// scheduleSend sends the requests of a partition after the messages that are in the mailbox now.
func (r *router) scheduleSend(ctx actor.Context, p *partitionRoute) {
	if p.changed {
		return
	}
	p.changed = true
	if r.changed = append(r.changed, p); len(r.changed) == 1 {
		ctx.Send(ctx.Self(), r.flush)
	}
}

func (r *router) sendChanged(ctx actor.Context) {
	changed := r.changed
	r.changed = nil
	for _, p := range changed {
		p.changed = false
		p.send(ctx)
	}
}

func (r *router) reportUsage() {
	r.metrics.waiting.Set(float64(r.usage.Requests))
	r.metrics.waitingBytes.Set(float64(r.usage.Bytes))
}

// stop answers all requests that wait.
func (r *router) stop(ctx actor.Context) {
	r.lanes.isShut.Store(true)
	for _, name := range slices.Sorted(maps.Keys(r.groups)) {
		r.groups[name].withdrawLanes()
	}
	r.endWaits(ctx)
	for _, q := range r.deadlines.all() {
		r.fail(ctx, q, "the node is stopping")
	}
}

// fail answers a request that gets no answer from its partition.
func (r *router) fail(ctx actor.Context, q *request, reason string) {
	r.finish(ctx, q, q.unanswered(reason))
}

// unanswered returns the failure of a request that its partition has not answered.
func (q *request) unanswered(reason string) *partition.Failed {
	if q.ambiguous {
		return failed(partition.CodeUnknownOutcome, "the request to %s/%s may have taken effect, check before retrying: %s", q.kind, q.key, reason)
	}
	if q.lockedOut != nil {
		return proto.CloneOf(q.lockedOut)
	}
	return failed(partition.CodeUnavailable, "the request to %s/%s had no effect: %s", q.kind, q.key, reason)
}

func (l *Limit) add(q *request)    { l.Requests, l.Bytes = l.Requests+1+q.joined, l.Bytes+q.bytes }
func (l *Limit) remove(q *request) { l.Requests, l.Bytes = l.Requests-1-q.joined, l.Bytes-q.bytes }

// exceeds reports whether a request doesn't fit below a limit.
func (l *Limit) exceeds(most Limit, q *request) bool {
	return l.Requests+1+q.joined > most.Requests || l.Bytes+q.bytes > most.Bytes
}
