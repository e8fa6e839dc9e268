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
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/internal/process/handover"
	"github.com/hupe1980/rivven-cluster/internal/status/vitals"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limitreport"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/overloadreport"
)

const (
	// Grace is for how long actors may finish their messages after their node has lost the partition.
	Grace = 2 * time.Second
	// renewInterval is the time between two subscriptions to the group, which forgets its
	// subscribers when it restarts.
	renewInterval = 5 * time.Second
	retryDelay    = 50 * time.Millisecond
	// logInterval is the least time between two warnings of a server.
	logInterval = time.Second
)

// server runs the ordinary actors of a partition while this node's replica leads the group. It takes requests only once
// it has a fencing token, and delivers each at most once. When it loses the leadership, its actors get [Grace] to
// finish, so they may briefly overlap with their successors.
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
	serving bool          // the server leads, has a token and takes requests
	grace   *graceEnded   // nil unless actors of an earlier leadership may finish

	retirement *retirement // nil unless a [Retire] has no answer yet

	// These are used only if the kind has one actor for each partition.
	partitions uint32            // how many it has
	yields     []*handover.Yield // transfers that wait for the actor to stop
	transfers  int               // those that the replica has not answered yet

	sessions map[uint64]*session   // by node id; they survive a restart of the server
	searches map[uint64]*actor.PID // routers that look for the leader, by node id
	replying []*session            // the sessions with replies to send
	ackAlarm actors.Alarm
	answers  *returnAddress

	largeHeaders limitreport.Headers // of replies

	keys       map[string]*key
	byActor    map[string]*key // by the id of the actor
	byUse      list.List       // all keys, the least recently used first
	started    uint64          // counts the actors, for their ids
	sweepAlarm actors.Alarm

	overload     overloadreport.Report
	streak       streak
	anyStarted   atomic.Bool // an actor has started since the streak was last reviewed
	singletonRun *crashes.Run
}

// The server's timer messages. The structs aren't empty, so that each timer has its own address.
type (
	renew      struct{ _ byte }
	graceEnded struct{ _ byte }
	ackDue     struct{ _ byte }
	sweepDue   struct{ _ byte }
)

func newServer(h *Host, id partition.Group, sessions map[uint64]*session) *server {
	return &server{
		host: h, id: id, name: id.Name(), sessions: sessions,
		searches: map[uint64]*actor.PID{}, keys: map[string]*key{}, byActor: map[string]*key{},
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
	case *actor.Terminated:
		if m.Who.GetId() == s.group.GetId() {
			s.onLeaderChanged(ctx, s.term, nil)
			s.renewIn(ctx, retryDelay)
		} else {
			s.onActorStopped(ctx, m.Who)
		}
	case *Retire:
		s.retire(ctx)
	case *handover.Yield:
		s.yields = append(s.yields, m)
	case *recordDue:
		s.recordOwner(ctx, m.token)
	case *vitals.GetServing:
		ctx.Respond(&vitals.Serving{Obstacle: s.obstacle()})

	case *renew:
		if m == s.renewal {
			s.subscribe(ctx)
			s.reviewStreak(ctx.ActorSystem())
			s.overload.Review(ctx.ActorSystem(), s.id, "spread them over more actors and nodes")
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
		if m == s.grace {
			s.endGrace(ctx)
		}

	case *durable.Requests:
		s.receive(ctx, s.node, m)
	case *actors.Inbound:
		if requests, ok := m.Message.(*durable.Requests); ok && m.Peer != nil {
			s.receive(ctx, m.Peer.NodeID, requests)
		}
	case *answersReady:
		s.collectAnswers(ctx)
	case *ackDue:
		s.ackAlarm.Stop()
		s.acknowledgeAll()
	case *sweepDue:
		s.sweepAlarm.Stop()
		s.sweep(ctx)
	case *restartDue:
		s.onRestartDue(m)
	}
	s.continueYields(ctx)
	s.sendReplies(ctx)
	s.continueRetirement(ctx)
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
	s.grace, s.retirement, s.yields = nil, nil, nil
	s.singletonRun.Close()
	for _, k := range s.allKeys() {
		s.dropWaiting(k, "its node has stopped the partition")
		s.forget(k)
	}
	clear(s.byActor)
	for _, m := range s.answers.close() {
		s.reply(m, unknown("the node of the actor has stopped the partition"))
	}
	s.metrics.waitingBytes.Set(float64(s.host.bytes.Load()))
}

func (s *server) subscribe(ctx actor.Context) {
	s.metrics.waitingBytes.Set(float64(s.host.bytes.Load()))
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(s.group.GetId()); !runs {
		s.renewIn(ctx, retryDelay)
		return
	}
	ctx.Watch(s.group)
	if s.host.perPartition {
		ctx.Request(s.group, &handover.AskFirst{})
	}
	ctx.Request(s.group, &consensus.Subscribe{LeaderOnly: true})
	s.renewIn(ctx, renewInterval)
}

func (s *server) renewIn(ctx actor.Context, d time.Duration) {
	s.renewal = &renew{}
	s.env.After(d, ctx.Self(), s.renewal)
}

func (s *server) leads() bool { return s.node != 0 && s.leader.GetNodeId() == s.node }

func (s *server) onLeaderChanged(ctx actor.Context, term uint64, leader *consensus.Peer) {
	if term == s.term && leader.GetNodeId() == s.leader.GetNodeId() {
		return
	}
	s.stepDown(ctx)
	s.term, s.leader = term, leader
	switch {
	case s.leads():
		s.getToken(ctx, 0)
	case leader != nil:
		clear(s.searches) // the routers have asked the new leader, too
	}
}

// stepDown stops taking requests, and lets the actors finish the requests that they already have.
func (s *server) stepDown(ctx actor.Context) {
	wasServing := s.serving
	s.endService()
	if !wasServing {
		return
	}
	s.log.Debug("stopping the actors of the partition", zap.Int("actors", len(s.keys)))
	s.grace = &graceEnded{}
	s.env.After(Grace, ctx.Self(), s.grace)
	for _, k := range s.allKeys() {
		s.settle(ctx, k)
	}
}

func (s *server) endService() {
	s.serving, s.attempt = false, nil
	s.closeStreams()
}

// endGrace stops the actors that are still running when the grace period after a loss of leadership ends.
func (s *server) endGrace(ctx actor.Context) {
	s.grace = nil
	for _, k := range s.allKeys() {
		s.dropWaiting(k, "its node no longer leads the partition")
		if k.activation == nil {
			s.forget(k)
		} else {
			k.activation.stop(ctx)
		}
	}
}

// warn logs unless it has just done so, because many actors may fail for one reason.
func (s *server) warn(message string, fields ...zap.Field) {
	if count := s.warnings.Add(s.env.Boot(), logInterval); count > 0 {
		s.log.Warn(message, fields...)
	}
}
