package leader

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/activityrunner"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	proposeTimeout = 10 * time.Second
	barrierTimeout = 2 * time.Second
	retryDelay     = 50 * time.Millisecond
	// renewInterval is the time between two subscriptions to the group, which forgets its subscribers
	// when it restarts. All slow periodic work shares that timer.
	renewInterval = 5 * time.Second
)

// Config is the configuration of a server. durable.Config explains the fields and their defaults.
type Config struct {
	// Partition needs Group, Handler, Settings and IDRetention. The server sets the rest.
	Partition    turn.Partition
	Replica      *replica.Replica
	Cluster      *Cluster
	MaxOpen      int
	MaxOpenBytes int
}

// server is the actor that serves one partition. It runs beside every replica, but handles requests only while its
// replica leads the group and has applied all that earlier leaders committed. Beside a follower, it redirects requests.
//
// The server itself only follows the leadership, and dispatches each message to the part that handles it. Each part
// owns its state, and has pointers to the other parts that it uses.
type server struct {
	shared
	renewal     *renew // the timer for the next subscription
	watchedTerm uint64 // the last term that the crash guard was told of

	routers    routers
	waiting    waiting
	pipeline   pipeline
	clock      clock
	reminders  reminderTimer
	courier    courier
	inbox      inbox
	room       room
	deadlines  deadlines
	activities activities
	cleanup    cleanup
	jobs       jobs
	splits     splits
	load       load
	findings   findings
	watcher    watcher
	screen     screen
	locks      locks
	stages     stages
	pressure   pressure
}

// parts lists all parts in the order in which they are reset. The findings come after the parts that they describe.
func (s *server) parts() []part {
	return []part{
		&s.pipeline, &s.watcher, &s.screen, &s.waiting, &s.reminders, &s.courier, &s.clock, &s.activities, &s.inbox, &s.deadlines, &s.room,
		&s.cleanup, &s.jobs, &s.locks, &s.stages, &s.splits, &s.load, &s.pressure, &s.findings, &s.splits.stall, &s.routers,
	}
}

// The server's timer messages. The structs aren't empty, so that each timer has its own address.
type (
	renew struct{ _ byte }
	retry struct{ resets uint64 }
)

// New returns a server. It runs on the same node as the replica of the group.
func New(cfg Config) actor.Actor {
	s := &server{shared: shared{p: cfg.Partition, replica: cfg.Replica, cluster: cfg.Cluster, name: cfg.Partition.Group.Name()}}
	c := &s.shared
	c.owner = s
	s.routers = routers{
		shared: c, waiting: &s.waiting, load: &s.load, pressure: &s.pressure, byNode: map[uint64]*router{}, searches: map[uint64]*actor.PID{},
		maxOpen: cmp.Or(cfg.MaxOpen, 8192), maxBytes: cmp.Or(cfg.MaxOpenBytes, 64<<20),
	}
	s.waiting = waiting{shared: c, pool: prefetch.Pool{Width: fetchersMax}}
	s.pipeline = pipeline{
		shared: c, routers: &s.routers, waiting: &s.waiting, clock: &s.clock, courier: &s.courier, cleanup: &s.cleanup, splits: &s.splits,
		activities: &s.activities, room: &s.room, load: &s.load, findings: &s.findings, watcher: &s.watcher, screen: &s.screen,
		locks: &s.locks, stages: &s.stages, pressure: &s.pressure,
	}
	s.clock = clock{shared: c}
	s.reminders = reminderTimer{shared: c, distance: &s.pipeline.gathering.distance, waiting: &s.waiting, clock: &s.clock}
	s.courier = courier{shared: c, distance: &s.pipeline.gathering.distance, clock: &s.clock, room: &s.room}
	s.inbox = inbox{shared: c, waiting: &s.waiting, room: &s.room, queued: map[uint64]bool{}}
	s.room = room{shared: c}
	s.deadlines = deadlines{shared: c, waiting: &s.waiting, queued: map[string]bool{}}
	s.activities = activities{
		shared: c, waiting: &s.waiting, load: &s.load, findings: &s.findings,
		open: map[uint64]*attempt{}, own: map[*activityrunner.Running]*attempt{}, lanes: map[string]*lane{},
	}
	s.cleanup = cleanup{shared: c, clock: &s.clock, routers: &s.routers}
	s.splits = splits{shared: c, waiting: &s.waiting, pipeline: &s.pipeline, clock: &s.clock, courier: &s.courier, activities: &s.activities, load: &s.load, stall: stall{shared: c}}
	s.jobs = jobs{shared: c, waiting: &s.waiting, clock: &s.clock, splits: &s.splits}
	s.locks = locks{shared: c, distance: &s.pipeline.gathering.distance, waiting: &s.waiting, waking: map[string]bool{}}
	s.pressure = pressure{shared: c, shares: &s.waiting.shares, distance: &s.pipeline.gathering.distance, prepares: map[turn.PrepareLine]*loadshedding.Line{}}
	s.stages = stages{shared: c}
	s.p.Jobs.Add(turn.Job{Needs: turn.NeedsLeader, Start: sweep{splits: &s.splits}})
	s.load = load{shared: c}
	s.findings = findings{shared: c, load: &s.load, inbox: &s.inbox}
	s.watcher = watcher{shared: c}
	s.screen = screen{shared: c, watcher: &s.watcher}
	s.p.Handler, s.p.Screen, s.p.Watch = s.watcher.wrapHandler(s.p.Handler), s.screen.admit, s.watcher.enterApp
	return s
}

func (s *server) Receive(ctx actor.Context) { s.guard(ctx, func() { s.dispatch(ctx) }) }

// guard runs all that the server does for one message. If the state can't be read, the server begins
// again as after an election: the replica has halted, or has a later state by then.
func (s *server) guard(ctx actor.Context, f func()) {
	s.pulse.Begin(actors.EnvOf(ctx).Boot())
	s.resumeAfterWatchdog(ctx)
	serving, began := s.serving, time.Duration(0)
	if serving {
		began = s.env.Boot()
	}
	s.afterFault(ctx, stored.Catch(s.pipeline.followCheckpoint))
	s.afterFault(ctx, stored.Catch(f))
	if serving { // not deferred, because a goroutine that was left behind would run it
		s.load.busy.time += s.env.Boot() - began
	}
	s.pulse.End(s.hasWork())
}

func (s *server) afterFault(ctx actor.Context, err error) {
	if err == nil {
		return
	}
	s.log.Debug("the state can't be read", zap.Error(err))
	s.metrics.restarts.Add(1)
	s.watcher.end()
	s.stepDown(ctx, s.term, s.leader)
	s.env.After(retryDelay, ctx.Self(), &retry{s.resets})
}

// dispatch shows every message that a server handles, and which part handles it.
func (s *server) dispatch(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	// The life of this actor, and the leadership.
	case *actor.Started:
		s.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		s.stepDown(ctx, s.term, nil)
		s.room.count(&replica.State{})
		vitals.PulsesOf(ctx.ActorSystem()).Remove(s.name, &s.pulse)
	case *renew:
		if m == s.renewal {
			s.renew(ctx)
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
	case *vitals.GetServing:
		ctx.Respond(&vitals.Serving{Obstacle: s.obstacle()})

	// Requests on their way to an entry.
	case *protocol.Requests:
		s.receive(ctx, s.node, m)
	case *actors.Inbound:
		if requests, ok := m.Message.(*protocol.Requests); ok && m.Peer != nil {
			s.receive(ctx, m.Peer.NodeID, requests)
		}
	case *prefetch.Done:
		s.waiting.pool.Finish(ctx, m)
		s.pipeline.flush(ctx)
	case *gathered:
		s.pipeline.onGathered(ctx)
	case *resume:
		s.pipeline.onResume(ctx)
	case *readsConfirmed:
		s.onReadsConfirmed(ctx, m)
	case *backupholds.Hold:
		s.pipeline.proposeHold(ctx, m)

	// Work that needs no request.
	case *remindersDue:
		s.reminders.queueDue(ctx)
		s.advance(ctx)
	case *wakeUp:
		s.wakeAlarm.Stop()
		s.advance(ctx)
	case *keymap.KindChanged:
		s.splits.stall.review(ctx)
		s.advance(ctx)
	case *route:
		s.courier.onPauseEnded(ctx, m)
	case *permitsReady:
		s.advance(ctx)
	case *activityrunner.Returned:
		s.activities.onReturned(ctx, m)
	case *pollAgain:
		s.clock.onPollAgain(ctx, m)
	}
}

func (s *server) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	s.env, s.log = sys.Env(), sys.Log().Named("durable").With(zap.String("group", s.name))
	s.metrics = newInstruments(sys.Metrics(), s.p.Group.Kind)
	if s.p.Settings.Workflow.Is() {
		s.metrics.runs = newRunReporter(sys, s.p.Group.Kind)
	}
	s.random, s.crashes = &lockedRandom{source: s.env.Rand("durable/" + s.name)}, crashes.Of(ctx.ActorSystem())
	s.p.AppPaused, s.p.AbsentGrace = s.crashes.Paused(), absentGrace
	s.group = sys.NewLocalPID(actors.RaftName(s.name))
	s.p.Origin, s.p.Directory, s.p.Decoding = epochs.Origin(s.cluster.ID, s.name), s.cluster.Directory, &s.cluster.decoding
	s.p.Runner, s.p.Low = runner{&s.pipeline, &s.activities, &s.room}, lowered.Of(ctx.ActorSystem())
	s.routers.maxOpen = s.p.Low.Int(lowered.OpenRequests, s.routers.maxOpen)
	s.joinTest(boundary.TestOf(ctx.ActorSystem()))
	self := ctx.Self()
	s.activities.onPermits = func() { sys.Root.Send(self, &permitsReady{}) }
	vitals.PulsesOf(ctx.ActorSystem()).Add(s.name, &s.pulse)
	s.replica.Attach(s.env)
	s.subscribe(ctx)
}

func (s *server) renew(ctx actor.Context) {
	s.subscribe(ctx)
	s.cleanup.findUnusedSessions()
	s.locks.review()
	s.reportErasures(ctx)
	s.routers.askers.age()
	s.clock.recheck(ctx)
	if s.serving {
		s.findings.queued = s.activities.longestQueued(s.clock.now().elapsedMs)
		s.room.count(&s.head)
	} else {
		s.room.count(s.replica.State())
	}
	s.findings.review(ctx)
	s.pressure.review(ctx)
	s.splits.stall.review(ctx)
	s.activities.check(ctx)
	s.load.roll(s.env.Boot())
	s.load.endWindow()
	s.advance(ctx)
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

func (s *server) receive(ctx actor.Context, node uint64, m *protocol.Requests) {
	if s.routers.receive(ctx, node, m) {
		s.waiting.fetch(ctx)
		s.pipeline.flush(ctx)
	}
}

func (s *server) onReadsConfirmed(ctx actor.Context, m *readsConfirmed) {
	if m.resets != s.resets {
		return
	}
	s.pipeline.readsConfirmed(ctx, m)
	s.reminders.setAlarm(ctx) // a reminder that was cancelled while queued changes nothing, so it ends as a read
	s.pipeline.confirmReads(ctx)
	// Reads also include jobs whose record is gone, and background steps that found nothing to do.
	if s.head.HasEffects() || s.jobs.stepped {
		s.advance(ctx)
	}
}

// advance starts all work that is due, and evaluates the waiting requests. It may be called at any moment.
func (s *server) advance(ctx actor.Context) {
	s.reminders.setAlarm(ctx)
	s.cleanup.tend()
	s.locks.tend(ctx)
	s.stages.tend(ctx)
	// The child of a split starts its pending work only after the entry that gives it its keys is applied.
	applied := s.replica.State()
	if s.head.HasEffects() && s.isOpen() && !applied.Share.Rests() && applied.Share.GetModulus() == s.head.Share.GetModulus() {
		nowMs := s.clock.now().elapsedMs
		s.courier.send(ctx, applied.Tx())
		if s.runsApp() {
			s.activities.start(ctx, applied.Tx(), nowMs)
			s.inbox.queueDue(ctx, nowMs)
		}
		if !s.p.Settings.StandIn {
			s.deadlines.queueDue(ctx, nowMs)
		}
		s.courier.tend(ctx)
		s.cleanup.checkEvents(nowMs)
	}
	s.splits.tend(ctx)
	s.jobs.tend(ctx)
	s.waiting.later.release(ctx, &s.shared, s.waiting.unpark)
	s.pipeline.flush(ctx)
}

// obstacle tells operators why this server doesn't handle requests, or returns "" if it does.
func (s *server) obstacle() string {
	switch {
	case s.p.Settings.StandIn:
		return "it doesn't run the kind"
	case !s.serving:
		return "it has not begun its term, and may still be loading its state or applying its log"
	case !s.isOpen():
		return "it waits for the metadata to end its split"
	}
	return ""
}
