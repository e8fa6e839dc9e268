package ordinary

import (
	"container/list"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

const (
	// Grace is for how long actors may go on with their messages after their server has stopped serving.
	Grace = 2 * time.Second
	// renewInterval is the time between two subscriptions to the group, which forgets its
	// subscribers when it restarts.
	renewInterval = 5 * time.Second
	retryDelay    = 50 * time.Millisecond
	// logInterval is the least time between two warnings of a server.
	logInterval = time.Second
)

// server runs the ordinary actors of a partition while this node's replica leads the group. It takes requests only once
// it has a fencing token, and delivers each at most once. A service may begin with an [inheritance], and it
// ends with a [departure].
type server struct {
	host     *Host
	id       partition.Group
	name     string
	env      actors.Env
	log      *zap.Logger
	warnings backoff.LogLimit
	metrics  instruments
	crashes  *crashes.Guard // may be nil
	pulse    vitals.Pulse
	group    *actor.PID
	node     uint64 // 0 until the group has answered
	renewal  *renew

	term    uint64
	leader  *consensus.Peer
	attempt *tokenAttempt // nil unless the server is getting a fencing token
	token   uint64        // the fencing token for actors that start now
	claimed uint64        // the last token that it has proposed as the owner's, which may be the next one
	serving bool          // the server leads, has a token and takes requests
	since   time.Duration // when it has begun to serve

	// partitions is how many the kind has. It is 0 until the metadata has said so: see [metadata.TokenIssued].
	partitions        uint32
	recordedResizable bool // the owner's record for this token says that the kind is resizable
	resized           bool // the group was replaced by those of a resize

	inheritance    *inheritance // nil unless predecessors have actors or messages
	departure      *departure   // nil while it serves, and once its successors have all that was left
	departureAlarm actors.Alarm
	askedWith      map[uint32]uint64 // the highest token of a successor, by its partition
	retirement     *retirement       // nil unless a [Retire] has no answer yet
	release        *release          // the same for a [Release]
	yields         []*handover.Yield // transfers that wait for the actors
	transfers      int               // those that the replica has not answered yet

	sessions map[uint64]*session   // by node id; they survive a restart of the server
	searches map[uint64]*actor.PID // routers that look for the leader, by node id
	replying []*session            // the sessions with replies to send
	ackAlarm actors.Alarm
	answers  *returnAddress

	keys       map[string]*key
	byActor    map[string]*key // by the id of the actor
	byUse      list.List       // all keys, the least recently used first
	started    uint64          // counts the actors, for their ids
	sweepAlarm actors.Alarm

	leftBehind []*activation  // actors that have not stopped in time, and still run
	blocked    int            // how many actors the status shows as blocked
	stopTimers []actors.Timer // leave the actors behind that keep the server from stopping

	overload     overloadreport.Report
	streak       streak
	anyStarted   atomic.Bool // an actor has started since the streak was last reviewed
	singletonRun *crashes.Run
}

// The server's timer messages.
type (
	renew    struct{ _ byte } // it isn't empty, so that each timer has its own address
	ackDue   struct{}
	sweepDue struct{}
)

func newServer(h *Host, id partition.Group, sessions map[uint64]*session) *server {
	return &server{
		host: h, id: id, name: id.Name(), sessions: sessions,
		searches: map[uint64]*actor.PID{}, keys: map[string]*key{}, byActor: map[string]*key{},
		askedWith: map[uint32]uint64{},
	}
}

// Receive handles one message.
func (s *server) Receive(ctx actor.Context) {
	s.pulse.Begin(actors.EnvOf(ctx).Boot())
	defer s.pulse.End(false) // requests wait only for their own actors
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		s.stop(ctx)
	case *actor.Stopped:
		for _, timer := range s.stopTimers {
			timer.Stop()
		}
	case *actor.Terminated:
		s.onTerminated(ctx, m.Who)
	case *Retire:
		s.retire(ctx)
	case *retireAgain:
		s.onRetireAgain()
	case *Release:
		s.onRelease(ctx, m)
	case *handover.Yield:
		s.yields = append(s.yields, m)
	case *recordDue:
		s.recordOwner(ctx, m.token)
	case *announceDue:
		s.onAnnounceDue(ctx, m)
	case *vitals.GetServing:
		ctx.Respond(&vitals.Serving{Obstacle: s.obstacle()})

	case *renew:
		if m == s.renewal {
			s.subscribe(ctx)
			s.review(ctx)
		}
	case *actor.DeadLetterResponse: // the group is not running yet, or no longer
		s.renewIn(ctx, retryDelay)
	case *consensus.Subscribed:
		s.node = m.GetSelf().GetNodeId()
	case *consensus.LeaderChanged:
		s.onLeaderChanged(ctx, m.GetTerm(), m.GetLeader())
	case *tokenAttempt:
		s.askForToken(ctx, m)
	case *tokenConfirmed:
		s.onToken(ctx, m)

	case *graceEnded:
		s.endGrace(ctx, m.of)
	case *stopTimedOut:
		s.endStopTime(ctx, m.of)
	case *stopOverdue:
		s.onStopOverdue(ctx, m.of)
	case *departureDue:
		s.departureAlarm.Stop()
	case *predecessor:
		s.askPredecessor(ctx, m)
	case *expiryDue:
		s.expireWaiting(ctx, m.of)

	case *protocol.Requests, *protocol.Inherit:
		s.onRequest(ctx, s.node, m)
	case *actors.Inbound:
		if m.Peer != nil {
			s.onRequest(ctx, m.Peer.NodeID, m.Message)
		}
	case *answersReady:
		s.collectAnswers(ctx)
	case *ackDue:
		s.ackAlarm.Stop()
		s.acknowledgeAll()
	case *sweepDue:
		s.sweepAlarm.Stop()
		s.sweep(ctx)
	case *workEnded:
		if m.of.ended {
			s.onActorStopped(ctx, m.of.pid)
		}
	case *restartDue:
		s.onRestartDue(m)
	}
	s.advance(ctx)
}

func (s *server) onTerminated(ctx actor.Context, who *actor.PID) {
	if who.GetId() != s.group.GetId() {
		s.onActorStopped(ctx, who)
		return
	}
	s.onLeaderChanged(ctx, s.term, nil)
	s.renewIn(ctx, retryDelay)
}

func (s *server) onRequest(ctx actor.Context, node uint64, request any) {
	switch m := request.(type) {
	case *protocol.Requests:
		s.receive(ctx, node, m)
	case *protocol.Inherit:
		s.onInherit(ctx, m)
	}
}

// advance takes the steps that have become possible. It runs after each message, and after the answers to asks.
func (s *server) advance(ctx actor.Context) {
	s.continueYields(ctx)
	s.continueDeparture(ctx)
	s.continueRetirement(ctx)
	s.continueRelease(ctx)
	s.sendReplies(ctx)
}

// review updates what the status and the metadata say of this server.
func (s *server) review(ctx actor.Context) {
	s.reviewStreak(ctx.ActorSystem())
	s.reviewBlocked(ctx.ActorSystem())
	s.overload.Review(ctx.ActorSystem(), s.id, "spread them over more actors and nodes")
	if s.host.isResizable() && !s.recordedResizable && s.inheritance == nil { // the last node was upgraded meanwhile
		s.recordOwner(ctx, s.token)
	}
}

func (s *server) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	s.env = sys.Env()
	if !s.host.settings.OfRuntime {
		s.crashes = crashes.Of(ctx.ActorSystem())
	}
	s.log = sys.Log().Named("ordinary").With(zap.String("group", s.name))
	s.metrics = newInstruments(sys.Metrics(), s.id.Kind)
	s.group = sys.NewLocalPID(actors.RaftName(s.name))
	s.answers = newReturnAddress(ctx)
	vitals.PulsesOf(ctx.ActorSystem()).Add(s.name, &s.pulse)
	s.subscribe(ctx)
}

// stop answers all requests. protoactor stops the actors after it.
func (s *server) stop(ctx actor.Context) {
	vitals.PulsesOf(ctx.ActorSystem()).Remove(s.name, &s.pulse)
	s.collectAnswers(ctx)
	s.endService()
	s.endStreak(ctx.ActorSystem(), false)
	s.singletonRun.Close()
	s.dropUnconfirmed()
	s.inheritance, s.departure = nil, nil
	s.retirement, s.release, s.yields = nil, nil, nil
	for _, k := range s.allKeys() {
		if a := k.activation; a != nil {
			a.halted.Store(true)
			a.reason.CompareAndSwap(uint32(StopNone), uint32(StopReplaced))
			ended := &actor.Terminated{Who: actor.NewPID(a.pid.GetAddress(), a.pid.GetId())} // as in leaveBehind
			s.stopTimers = append(s.stopTimers, s.env.After(s.host.settings.StopTimeout, ctx.Self(), ended))
		}
		s.dropWaiting(k, "its node has stopped the partition")
		s.forget(k)
	}
	if s.blocked > 0 {
		actors.ReportProblem(ctx.ActorSystem(), actors.Problem{Cause: finding.ActorBlocked.Cause, Group: s.name})
	}
	clear(s.byActor)
	for _, m := range s.answers.close() {
		s.reply(m, unknown("the node of the actor has stopped the partition"))
	}
	s.metrics.waitingBytes.Set(float64(s.host.bytes.Load()))
}

func (s *server) subscribe(ctx actor.Context) {
	s.metrics.waitingBytes.Set(float64(s.host.bytes.Load()))
	if s.resized {
		return
	}
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(s.group.GetId()); !runs {
		s.renewIn(ctx, retryDelay)
		return
	}
	ctx.Watch(s.group)
	if !s.host.settings.OfRuntime {
		ctx.Request(s.group, &handover.AskFirst{})
	}
	ctx.Request(s.group, &consensus.Subscribe{LeaderOnly: true})
	s.renewIn(ctx, renewInterval)
}

func (s *server) renewIn(ctx actor.Context, d time.Duration) {
	s.renewal = &renew{}
	s.env.After(d, ctx.Self(), s.renewal)
}

func (s *server) leads() bool { return s.node != 0 && !s.resized && s.leader.GetNodeId() == s.node }

func (s *server) onLeaderChanged(ctx actor.Context, term uint64, leader *consensus.Peer) {
	if term == s.term && leader.GetNodeId() == s.leader.GetNodeId() {
		return
	}
	s.stepDown(ctx, StopReplaced)
	if d := s.departure; d != nil && d.announcement != announced { // a planned move has turned into a failover
		s.setStopReason(StopReplaced)
	}
	s.term, s.leader = term, leader
	switch {
	case s.leads() && s.host.retired.Load() && !s.host.settings.OfRuntime:
		s.env.After(transferPause/5, ctx.Self(), &retireAgain{})
	case s.leads():
		s.getToken(ctx, 0)
	case leader != nil:
		clear(s.searches) // the routers have asked the new leader, too
	}
}

// warn logs unless it has just done so, because many actors may fail for one reason.
func (s *server) warn(message string, fields ...zap.Field) {
	if count := s.warnings.Add(s.env.Boot(), logInterval); count > 0 {
		s.log.Warn(message, fields...)
	}
}
