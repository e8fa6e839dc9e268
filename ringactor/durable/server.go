package durable

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

const (
	proposeTimeout = 10 * time.Second
	barrierTimeout = 2 * time.Second
	retryDelay     = 50 * time.Millisecond
	renewInterval  = 5 * time.Second // between two subscriptions to the group, which forgets its subscribers when it restarts
	// sessionLifetime is for how long an unused session is remembered. Routers give up a request long before.
	sessionLifetime = time.Hour
	sessionsClosed  = 100 // with one entry
)

// Config is the configuration of the server of a partition.
type Config struct {
	// Group identifies the partition.
	Group partition.Group
	// Replica is the state of this node's replica.
	Replica *Replica
	// Handler runs the requests.
	Handler Handler
	// MaxOpen is the number of requests that may wait for their answer. Further ones fail with partition.ErrBusy. Default 8192.
	MaxOpen int
	// MaxOpenBytes is the same for the size of their messages. Default 64 MiB.
	MaxOpenBytes int
}

// Props returns the props of the server, whose id is [actors.DurablePrefix] and the name of the group. It runs on the same node as the replica of the group.
func Props(cfg Config) *actor.Props {
	cfg.MaxOpen, cfg.MaxOpenBytes = cmp.Or(cfg.MaxOpen, 8192), cmp.Or(cfg.MaxOpenBytes, 64<<20)
	return actor.PropsFromProducer(func() actor.Actor { return &server{cfg: cfg, name: cfg.Group.Name()} },
		actors.Named(actors.DurablePrefix+cfg.Group.Name()))
}

// WireTypes returns the messages that a server accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&Requests{}} }

// server runs the handler of a partition while this node's replica leads the group. It evaluates requests on a state that contains its own entries in flight.
type server struct {
	cfg     Config
	name    string
	env     actors.Env
	log     *zap.Logger
	metrics instruments
	random  interface{ Uint64() uint64 }
	group   *actor.PID
	node    uint64 // id of this node, 0 until the group has answered
	renewal *renew // the timer for the next subscription

	term   uint64
	leader *consensus.Peer
	// resets counts how often the server has discarded what was in flight. Answers to requests with an earlier value are ignored.
	resets  uint64
	serving bool // leads, and head has all that earlier leaders committed

	searches map[uint64]*actor.PID // routers that look for the leader, by node id
	routers  map[uint64]*router    // by node id
	order    uint64                // of the last request
	open     int                   // requests that were received and not answered
	bytes    int                   // of their messages
	waiting  []*request            // those to evaluate next, in order

	head        State    // after all entries in flight
	inFlight    []*batch // in order
	unshared    int      // entries since head was built on the replica's state
	gathering   gathering
	gatherAlarm actors.Alarm
	// single limits batches to one request, because the group refused a larger entry.
	single bool
	// refused is set when an entry was refused, until another one takes effect: the next refusal is followed by a pause.
	refused bool
	reads   reads

	reminders reminders
	closed    []uint64 // sessions to close with the next entry
}

// Timers. They aren't empty, so that each has an address of its own.
type (
	renew struct{ _ byte }
	retry struct{ resets uint64 }
	// gathered ends the time for which requests wait for others.
	gathered struct{ _ byte }
)

func (s *server) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		s.env, s.log = sys.Env(), sys.Log().Named("durable").With(zap.String("group", s.name))
		s.metrics = newInstruments(sys.Metrics(), s.cfg.Group.Kind)
		s.random = s.env.Rand("durable/" + s.name)
		s.group = sys.NewLocalPID(actors.RaftName(s.name))
		s.routers, s.searches = map[uint64]*router{}, map[uint64]*actor.PID{}
		s.subscribe(ctx)
	case *actor.Stopping:
		s.stepDown(ctx, s.term, nil)
	case *renew:
		if m == s.renewal {
			s.subscribe(ctx)
			s.closeSessions()
			s.expireIDs(ctx)
		}
	case *actor.DeadLetterResponse: // the group is not running yet, or no longer
		s.renewIn(ctx, retryDelay)
	case *consensus.Subscribed:
		s.node = m.GetSelf().GetNodeId()
	case *consensus.LeaderChanged:
		s.onLeaderChanged(ctx, m)
	case *retry:
		if m.resets == s.resets {
			s.begin(ctx)
		}
	case *gathered:
		s.gatherAlarm.Stop()
		s.flush(ctx)
	case *alarm:
		if m == s.reminders.alarm {
			s.deliverReminders(ctx)
		}
	case *Requests:
		s.receive(ctx, s.node, m)
	case *actors.Inbound:
		if requests, ok := m.Message.(*Requests); ok && m.Peer != nil {
			s.receive(ctx, m.Peer.NodeID, requests)
		}
	}
}

func (s *server) subscribe(ctx actor.Context) {
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(s.group.GetId()); !runs { // a request would end in the log as a dead letter
		s.renewIn(ctx, retryDelay)
		return
	}
	ctx.Request(s.group, &consensus.Subscribe{LeaderOnly: true})
	s.renewIn(ctx, renewInterval)
}

func (s *server) renewIn(ctx actor.Context, d time.Duration) {
	s.renewal = &renew{}
	s.env.After(d, ctx.Self(), s.renewal)
}

func (s *server) leads() bool { return s.node != 0 && s.leader.GetNodeId() == s.node }

func (s *server) onLeaderChanged(ctx actor.Context, e *consensus.LeaderChanged) {
	if e.GetTerm() == s.term && e.GetLeader().GetNodeId() == s.leader.GetNodeId() {
		return
	}
	s.stepDown(ctx, e.GetTerm(), e.GetLeader())
	switch {
	case s.leads():
		s.answerSearches(ctx)
		s.begin(ctx)
	case s.leader != nil:
		clear(s.searches) // the routers have asked that one, too
	}
}

// stepDown forgets all requests. Their routers send them to the next leader, which finds out what took effect.
func (s *server) stepDown(ctx actor.Context, term uint64, leader *consensus.Peer) {
	s.forgetInFlight()
	s.term, s.leader = term, leader
	s.head = State{} // it would keep records in memory that the replica has replaced
	s.waiting, s.open, s.bytes, s.closed = nil, 0, 0, nil
	for _, r := range s.sortedRouters() {
		if len(r.open) > 0 {
			s.redirect(ctx, r.pid, r.stream)
		}
	}
	s.routers = map[uint64]*router{}
}

func (s *server) forgetInFlight() {
	s.resets++
	s.serving, s.inFlight, s.reads, s.reminders, s.gathering = false, nil, reads{}, reminders{}, gathering{}
}

// begin waits until this replica has applied all that is committed, and then evaluates the requests that wait. A query does both: the group answers it after
// the leader has committed an entry of its own term.
func (s *server) begin(ctx actor.Context) {
	resets := s.resets
	actors.Ask(ctx, s.group, consensus.NewQuery(&GetInfo{}), barrierTimeout, func(res any, err error) {
		if resets != s.resets || !s.leads() {
			return
		}
		if _, err := consensus.Reply[*Info](res, err); err != nil {
			s.env.After(retryDelay, ctx.Self(), &retry{resets})
			return
		}
		s.serving, s.head = true, s.cfg.Replica.State()
		s.setAlarm(ctx)
		s.flush(ctx)
	})
}

// restart evaluates all requests again that have not been answered, because an entry in flight has no effect, or an unknown one. Requests that did take effect
// have their answer in the state.
func (s *server) restart(ctx actor.Context, err error, delay time.Duration) {
	s.metrics.restarts.Add(1)
	s.log.Debug("evaluating requests again", zap.Error(err))
	again := s.reads.requests()
	for _, b := range s.inFlight {
		again = append(again, b.requests...)
	}
	slices.SortFunc(again, func(a, b *request) int { return cmp.Compare(a.order, b.order) })
	s.waiting = slices.DeleteFunc(append(again, s.waiting...), func(r *request) bool { return r.reminder != nil }) // a new alarm delivers them again
	s.forgetInFlight()
	if delay > 0 {
		s.env.After(delay, ctx.Self(), &retry{s.resets})
		return
	}
	s.begin(ctx)
}

// flush evaluates waiting requests while entries may be put in flight.
func (s *server) flush(ctx actor.Context) {
	for s.serving && len(s.waiting)+len(s.closed) > 0 && s.mayBegin(ctx) {
		b := newBatch(s.head, s.cfg.Handler, s.env.Now())
		b.allowance = s.cfg.Replica.allowance(s.head)
		b.entry.Closed, s.closed = s.closed, nil
		taken := 0
		for taken < len(s.waiting) && !b.full() && (!s.single || taken == 0) {
			b.run(s.waiting[taken])
			taken++
		}
		s.waiting = s.waiting[taken:]
		if !b.changes() {
			s.addRead(b)
			s.confirmReads(ctx)
			continue
		}
		s.propose(ctx, b)
	}
}

// mayBegin reports whether another entry may be put in flight. If requests wait for others, a timer ends that.
func (s *server) mayBegin(ctx actor.Context) bool {
	inFlight := 0
	for _, b := range s.inFlight {
		inFlight += len(b.requests)
	}
	now := s.env.Boot()
	left := s.gathering.left(now, len(s.waiting), len(s.inFlight), inFlight)
	if left > 0 && left != untilApplied {
		s.gatherAlarm.Set(ctx, now+left, &gathered{})
	} else {
		s.gatherAlarm.Stop()
	}
	return left == 0
}

// propose replicates the entry of a batch. Its answers leave once this node has applied the entry.
func (s *server) propose(ctx actor.Context, b *batch) {
	for b.entry.Id == 0 || b.entry.Id == b.entry.Base {
		b.entry.Id = s.random.Uint64()
	}
	b.entry.Term = s.term
	next, err := s.head.Apply(s.term, b.entry)
	if err != nil { // can't happen: the entry was made for this state
		s.log.Error("an entry does not fit its own state", zap.Error(err))
		s.restart(ctx, err, retryDelay)
		return
	}
	s.head = next
	b.since = s.env.Boot()
	s.gathering.proposed(b.since)
	s.inFlight = append(s.inFlight, b)
	s.metrics.entries.Add(1)
	resets := s.resets
	actors.Ask(ctx, s.group, actors.WithTrace(b.trace(), consensus.NewPropose(b.entry)), proposeTimeout, func(res any, err error) {
		if resets != s.resets {
			return
		}
		_, err = consensus.Reply[*consensus.Proposed](res, err)
		switch {
		case err == nil:
			s.committed(ctx, b)
		case errors.Is(err, consensus.ErrTooLarge) && len(b.requests) <= 1:
			s.tooLarge(ctx, b, err)
		case errors.Is(err, consensus.ErrTooLarge):
			s.single = true
			s.restart(ctx, err, 0)
		case errors.Is(err, consensus.ErrRefused) && !s.refused:
			s.refused = true
			s.restart(ctx, err, 0)
		default:
			s.restart(ctx, err, retryDelay)
		}
	})
}

func (s *server) committed(ctx actor.Context, b *batch) {
	s.single, s.refused = false, false
	now := s.env.Boot()
	s.gathering.applied(now, now-b.since, s.open)
	i := slices.Index(s.inFlight, b)
	for _, done := range s.inFlight[:i+1] { // entries apply in order, so those before it were applied, too
		done.applied = true
		s.answer(ctx, done)
	}
	s.inFlight = slices.Delete(s.inFlight, 0, i+1)
	s.shareState()
	s.answerReads(ctx)
	s.setAlarm(ctx)
	s.flush(ctx)
	s.expireIDs(ctx)
}

// tooLarge fails a request whose entry the group doesn't accept, and evaluates the others again.
func (s *server) tooLarge(ctx actor.Context, b *batch, err error) {
	for i := range b.replies {
		b.replies[i] = &Reply{Number: b.requests[i].number, Failed: &partition.Failed{Code: partition.CodeTooLarge, Message: err.Error()}}
	}
	s.answer(ctx, b)
	s.inFlight = slices.DeleteFunc(s.inFlight, func(x *batch) bool { return x == b })
	s.restart(ctx, err, 0)
}

// answer sends the answers of a batch to the routers, one message to each.
func (s *server) answer(ctx actor.Context, b *batch) {
	byRouter := map[*router]*Replies{}
	var order []*router
	for i, r := range b.requests {
		reply := b.replies[i]
		if reply.GetFailed().GetCode() == partition.CodePanicked {
			s.metrics.panics.Add(1)
			s.log.Error("the handler panicked", zap.String("key", r.key), zap.String("fault", reply.GetFailed().GetMessage()), zap.String("stack", r.stack))
		}
		if r.router == nil {
			s.reminded(r, reply)
			continue
		}
		delete(r.router.open, r.number)
		s.open, s.bytes = s.open-1, s.bytes-r.size
		if reply == nil {
			continue
		}
		to := byRouter[r.router]
		if to == nil {
			to = &Replies{Group: s.name, Incarnation: r.router.incarnation, Stream: r.router.stream}
			byRouter[r.router] = to
			order = append(order, r.router)
		}
		to.Replies = append(to.Replies, reply)
	}
	for _, r := range order {
		s.metrics.requests.Add(uint64(len(byRouter[r].Replies)))
		actors.Send(actors.Default, ctx, r.pid, byRouter[r])
	}
}

func (s *server) closeSessions() {
	if !s.serving || len(s.closed) > 0 {
		return
	}
	oldest := s.env.Now().Add(-sessionLifetime).UnixMilli()
	for node, session := range s.head.sessions.All() {
		if session.GetTimeMs() < oldest && len(s.closed) < sessionsClosed && len(s.routers[uint64(node)].openRequests()) == 0 {
			s.closed = append(s.closed, uint64(node))
		}
	}
}

func (s *server) redirect(ctx actor.Context, to *actor.PID, stream uint64) {
	if to != nil {
		s.metrics.redirects.Add(1)
		actors.Send(actors.Default, ctx, to, &Redirect{Group: s.name, Stream: stream, Term: s.term, Leader: s.leader})
	}
}

func busy(waiting int) *partition.Failed {
	return &partition.Failed{Code: partition.CodeBusy, Message: fmt.Sprintf("%d requests wait for the partition, this one had no effect: try again later", waiting)}
}
