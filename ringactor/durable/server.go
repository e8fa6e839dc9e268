package durable

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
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
	// One key may queue three quarters of them.
	MaxOpen int
	// MaxOpenBytes is the same for the size of their messages. Default 64 MiB.
	MaxOpenBytes int
	// IDRetention is for how long the answer to a request with an id is kept. Default [IDRetention].
	IDRetention time.Duration
	// Settings are those of messages, activities and events. Package ringactor sets them.
	Settings effects.Settings
}

// Props returns the props of the server, whose id is [actors.DurablePrefix] and the name of the group. It runs on the same node as the replica of the group.
func Props(cfg Config) *actor.Props {
	cfg.MaxOpen, cfg.MaxOpenBytes = cmp.Or(cfg.MaxOpen, 8192), cmp.Or(cfg.MaxOpenBytes, 64<<20)
	cfg.IDRetention = cmp.Or(cfg.IDRetention, IDRetention)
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
	waiting  queue                 // those that are not evaluated yet
	fetching fetching

	head        State    // after all entries in flight
	inFlight    []*batch // in order
	unshared    int      // entries since head was built on the replica's state
	gathering   gathering
	gatherAlarm actors.Alarm
	// entryNeeded makes the next batch an entry, even if it is empty or changes nothing.
	entryNeeded bool
	worked      time.Duration // in the handler since the server last yielded
	yielded     bool          // it evaluates nothing until it receives resume
	// refused is set when an entry was refused, until another one takes effect: the next refusal is followed by a pause.
	refused bool
	reads   reads

	reminders reminders
	closed    []uint64 // sessions to close with the next entry
	clock     leaderClock

	around    surroundings
	courier   *courier // nil until the head has effects
	attempts  attempts
	retried   map[uint64]bool // messages of the inbox whose job waits or is in flight
	holds     map[uint64]seenHold
	tendAlarm actors.Alarm
	fillBegan time.Duration       // of the batch that is being evaluated
	counted   [len(allPlaces)]int // this partition's share of the gauges of items

	split splitting
	stall stall

	faults      faults
	review      review
	watchdog    *watchdog // nil until the first turn
	watchdogPID *actor.PID
}

// Timers. They aren't empty, so that each has an address of its own.
type (
	renew struct{ _ byte }
	retry struct{ resets uint64 }
	// gathered ends the time for which requests wait for others.
	gathered struct{ _ byte }
)

func (s *server) Receive(ctx actor.Context) { s.turn(ctx, func() { s.dispatch(ctx) }) }

func (s *server) dispatch(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		s.env, s.log = sys.Env(), sys.Log().Named("durable").With(zap.String("group", s.name))
		s.metrics = newInstruments(sys.Metrics(), s.cfg.Group.Kind)
		s.random = s.env.Rand("durable/" + s.name)
		s.group = sys.NewLocalPID(actors.RaftName(s.name))
		s.routers, s.searches = map[uint64]*router{}, map[uint64]*actor.PID{}
		s.around = surroundings{settings: s.cfg.Settings.WithDefaults(), group: s.cfg.Group, cluster: cmp.Or(s.cfg.Replica.cluster.Load(), &effects.Cluster{}), runner: s}
		s.around.low = lowered.Of(ctx.ActorSystem())
		s.cfg.MaxOpen = s.around.low.Int(lowered.OpenRequests, s.cfg.MaxOpen)
		s.around.origin = effects.Origin(s.around.cluster.ID, s.name)
		s.attempts = attempts{open: map[uint64]*attempt{}, running: map[string]int{}}
		s.retried = map[uint64]bool{}
		s.cfg.Replica.attach(s.env)
		s.subscribe(ctx)
	case *actor.Stopping, *actor.Restarting:
		s.stepDown(ctx, s.term, nil)
	case *renew:
		if m == s.renewal {
			s.subscribe(ctx)
			s.closeSessions()
			s.recheckClock(ctx)
			s.reportReminders(ctx)
			s.reviewState(ctx)
			s.reviewSplit(ctx)
			s.checkAttempts(ctx)
			s.countItems()
			s.publishLoad()
			s.advance(ctx)
		}
	case *actor.DeadLetterResponse: // the group is not running yet, or no longer
		s.renewIn(ctx, retryDelay)
	case *consensus.Subscribed:
		s.node = m.GetSelf().GetNodeId()
	case *consensus.LeaderChanged:
		s.onLeaderChanged(ctx, m)
	case *readsConfirmed:
		s.onReadsConfirmed(ctx, m)
	case *retry:
		if m.resets == s.resets {
			s.begin(ctx)
		}
	case *gathered:
		s.gatherAlarm.Stop()
		s.flush(ctx)
	case *alarm:
		s.queueReminders(ctx)
		s.advance(ctx)
	case *tendAlarm:
		s.tendAlarm.Stop()
		s.advance(ctx)
	case *effects.KindChanged:
		s.reviewSplit(ctx)
		s.advance(ctx)
	case *route:
		s.onPauseEnded(ctx, m)
	case *attemptEnded:
		s.onAttemptEnded(ctx, m)
	case *fetched:
		s.onFetched(ctx, m)
	case *resume:
		s.yielded = false
		s.flush(ctx)
	case *pollAgain:
		if m.after.resets == s.resets {
			s.pollClocks(ctx, m.after.round+1)
		}
	case *partition.GetServing:
		ctx.Respond(&partition.Serving{Obstacle: s.obstacle()})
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
	s.waiting, s.open, s.bytes, s.closed = queue{}, 0, 0, nil
	s.fetching.next = nil
	s.reminders.queued = 0
	s.entryNeeded = false
	s.clock = leaderClock{latest: s.clock.latest}
	s.attempts.abandon()
	clear(s.retried)
	s.holds = nil
	s.forgetSplit()
	s.countItems()
	s.reportReminders(ctx)
	s.resetReview(ctx)
	s.reviewSplit(ctx)
	for _, r := range s.sortedRouters() {
		if len(r.open) > 0 {
			s.redirect(ctx, r.pid, r.stream)
		}
	}
	s.routers = map[uint64]*router{}
}

func (s *server) forgetInFlight() {
	s.resets++
	s.serving, s.inFlight, s.reads, s.gathering = false, nil, reads{}, gathering{}
	s.reminders.alarm.Stop()
	s.tendAlarm.Stop()
	s.courier, s.split.handover = nil, nil
	s.clock.polling = false
}

// begin waits until this replica has applied all that is committed, and then evaluates the requests that wait. A query does both: the group answers it after
// the leader has committed an entry of its own term.
func (s *server) begin(ctx actor.Context) {
	resets := s.resets
	s.ask(ctx, s.group, consensus.NewQuery(&GetInfo{}), barrierTimeout, func(res any, err error) {
		if resets != s.resets || !s.leads() {
			return
		}
		if _, err := consensus.Reply[*Info](res, err); err != nil {
			s.env.After(retryDelay, ctx.Self(), &retry{resets})
			return
		}
		s.serving, s.head = true, s.cfg.Replica.State()
		// An earlier entry of this term may still apply, and contradict what is answered now. It
		// can't once another entry has taken its base, and all answers wait for that one.
		if s.cfg.Replica.unsettled.Load() == s.term {
			s.entryNeeded = true
		}
		s.advance(ctx)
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
	s.waiting.putBack(again)
	for _, r := range s.sortedRouters() {
		r.passives.voidUnsent()
	}
	s.forgetInFlight()
	if delay > 0 {
		s.env.After(delay, ctx.Self(), &retry{s.resets})
		return
	}
	s.begin(ctx)
}
