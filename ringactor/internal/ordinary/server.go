package ordinary

import (
	"cmp"
	"slices"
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
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// Grace is for how long actors may go on with their messages after their server has stopped serving.
	Grace = 2 * time.Second
	// logInterval is the least time between two warnings of a server.
	logInterval = time.Second
)

// server is the actor that runs the ordinary actors of a partition while this node's replica leads the group. It takes
// requests only once it has a fencing token, and delivers each at most once.
//
// Its four parts own their state, and run only in its turns. Each uses those above it:
//
//	tenure     who leads, and whether this server has a fencing token and serves
//	sessions   the routers' streams, and the replies to them
//	keys       the mailboxes and the actors
//	handovers  the beginning and the end of a service, when messages move between servers
//
// Three things lead the other way, and [newServer] wires them: sessions deliver to the keys, the keys ask [moves] before
// they start an actor, and the handovers learn when the metadata has recorded the owner.
type server struct {
	*site
	tenure    *tenure
	sessions  *sessions
	keys      *keyTable
	handovers *handovers
	pulse     vitals.Pulse
}

// site says where a server runs. Its parts share it, and only the count of warnings changes after the start.
type site struct {
	host     *Host
	id       partition.Group
	name     string
	group    *actor.PID // this node's replica
	env      actors.Env
	log      *zap.Logger
	warnings backoff.LogLimit
	metrics  instruments
	crashes  *crashes.Guard // may be nil
	test     *boundary.Test // may be nil
}

func newServer(h *Host, id partition.Group, byNode map[uint64]*session) *server {
	at := &site{host: h, id: id, name: id.Name()}
	s := &server{site: at, tenure: &tenure{site: at}}
	s.sessions = &sessions{site: at, tenure: s.tenure, byNode: byNode, searches: map[uint64]*actor.PID{}}
	s.keys = &keyTable{
		site:     at,
		tenure:   s.tenure,
		sessions: s.sessions,
		byName:   map[string]*key{},
		byActor:  map[string]*key{},
	}
	s.handovers = &handovers{
		site:      at,
		tenure:    s.tenure,
		sessions:  s.sessions,
		keys:      s.keys,
		askedWith: map[uint32]uint64{},
	}
	s.keys.lanes.site = at
	s.sessions.deliver = s.keys.deliver
	s.keys.moves = s.handovers
	s.tenure.onRecorded = s.handovers.onOwnerRecorded
	return s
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
		for _, timer := range s.keys.stopTimers {
			timer.Stop()
		}
	case *actor.Terminated:
		s.onTerminated(ctx, m.Who)
	case *Retire:
		s.handovers.retire(ctx)
	case *retireAgain:
		s.handovers.onRetireAgain()
	case *Release:
		s.handovers.onRelease(ctx, m)
	case *handover.Yield:
		s.handovers.onYield(m)
	case *recordDue:
		s.tenure.recordOwner(ctx, m.token)
	case *announceDue:
		s.handovers.onAnnounceDue(ctx, m)
	case *vitals.GetServing:
		ctx.Respond(&vitals.Serving{Obstacle: s.tenure.obstacle()})

	case *renew:
		if m == s.tenure.renewal {
			s.keys.reportWaitingBytes()
			s.tenure.subscribe(ctx)
			s.review(ctx)
		}
	case *actor.DeadLetterResponse: // the group is not running yet, or no longer
		s.tenure.renewIn(ctx, retryDelay)
	case *consensus.Subscribed:
		s.tenure.node = m.GetSelf().GetNodeId()
	case *consensus.LeaderChanged:
		s.onLeaderChanged(ctx, m.GetTerm(), m.GetLeader())
	case *tokenAttempt:
		s.tenure.askForToken(ctx, m)
	case *tokenConfirmed:
		s.onToken(ctx, m)

	case *graceEnded:
		s.handovers.endGrace(ctx, m.of)
	case *stopTimedOut:
		s.handovers.endStopTime(ctx, m.of)
	case *stopOverdue:
		s.keys.onStopOverdue(ctx, m.of)
	case *departureDue:
		s.handovers.departureAlarm.Stop()
	case *predecessor:
		s.handovers.askPredecessor(ctx, m)
	case *expiryDue:
		s.handovers.expireWaiting(ctx, m.of)

	case *protocol.Requests, *protocol.Inherit:
		s.onRequest(ctx, s.tenure.node, m)
	case *actors.Inbound:
		if m.Peer != nil {
			s.onRequest(ctx, m.Peer.NodeID, m.Message)
		}
	case *answersReady:
		s.keys.collectAnswers(ctx)
	case *ackDue:
		s.sessions.acknowledgeAll()
	case *lanesDue:
		s.keys.reviewLanes(ctx)
	case *sweepDue:
		s.keys.sweep(ctx)
	case *workEnded:
		if m.of.ended {
			s.keys.onActorStopped(ctx, m.of.pid)
		}
	case *restartDue:
		s.keys.onRestartDue(m)
	case *startDue:
		s.keys.onStartDue(ctx, m)
	}
	s.handovers.advance(ctx)
}

func (s *server) onTerminated(ctx actor.Context, who *actor.PID) {
	if who.GetId() != s.group.GetId() {
		s.keys.onActorStopped(ctx, who)
		return
	}
	s.onLeaderChanged(ctx, s.tenure.term, nil)
	s.tenure.renewIn(ctx, retryDelay)
}

func (s *server) onRequest(ctx actor.Context, node uint64, request any) {
	switch m := request.(type) {
	case *protocol.Requests:
		s.sessions.receive(ctx, node, m)
		s.keys.sendOffers()
	case *protocol.Inherit:
		s.handovers.onInherit(ctx, m)
	}
}

// review updates what the status and the metadata say of this server.
func (s *server) review(ctx actor.Context) {
	s.keys.review(ctx.ActorSystem())
	if s.host.isResizable() && !s.tenure.recordedResizable && !s.handovers.isInheriting() { // the last node was upgraded meanwhile
		s.tenure.recordOwner(ctx, s.tenure.token)
	}
}

func (s *server) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	s.env = sys.Env()
	if !s.host.settings.OfRuntime {
		s.crashes = crashes.Of(ctx.ActorSystem())
		s.test = boundary.TestOf(ctx.ActorSystem())
	}
	s.log = sys.Log().Named("ordinary").With(zap.String("group", s.name))
	s.metrics = newInstruments(sys.Metrics(), s.id.Kind, &s.keys.figures.deadLetters)
	s.group = sys.NewLocalPID(actors.RaftName(s.name))
	s.keys.answers = newReturnAddress(ctx)
	s.keys.lanes.server = ctx.Self()
	vitals.PulsesOf(ctx.ActorSystem()).Add(s.name, &s.pulse)
	s.keys.reportWaitingBytes()
	s.tenure.subscribe(ctx)
}

// stop answers all requests. protoactor stops the actors after it.
func (s *server) stop(ctx actor.Context) {
	vitals.PulsesOf(ctx.ActorSystem()).Remove(s.name, &s.pulse)
	s.keys.collectAnswers(ctx)
	s.handovers.endService()
	s.keys.endFailures(ctx.ActorSystem())
	s.handovers.stop()
	s.keys.stop(ctx)
}

func (s *server) onLeaderChanged(ctx actor.Context, term uint64, leader *consensus.Peer) {
	if term == s.tenure.term && leader.GetNodeId() == s.tenure.leader.GetNodeId() {
		return
	}
	s.handovers.onLeaderChanged(ctx)
	s.tenure.follow(term, leader)
	switch {
	case s.tenure.leads() && s.host.retired.Load() && !s.host.settings.OfRuntime:
		s.env.After(transferPause/5, ctx.Self(), &retireAgain{})
	case s.tenure.leads():
		s.tenure.getToken(ctx, 0)
	case leader != nil:
		s.sessions.forgetSearches() // the routers have asked the new leader, too
	}
}

// onToken begins a service, or gives one that runs a higher token.
func (s *server) onToken(ctx actor.Context, m *tokenConfirmed) {
	if m.attempt != s.tenure.attempt || s.host.retired.Load() {
		return
	}
	s.metrics.tokens.Add(1)
	s.keys.closeLanes()
	predecessors := slices.DeleteFunc(slices.Clone(m.issued.GetPredecessors()), func(p *metadata.Predecessor) bool {
		return p.GetNodeId() == s.tenure.node && p.GetGroup() == s.name
	})
	isOwnPredecessor := len(predecessors) < len(m.issued.GetPredecessors())
	s.handovers.resume(ctx, isOwnPredecessor)
	if !s.tenure.serving {
		s.keys.figures.reset(s.env.Boot())
	}
	s.tenure.begin(m)
	s.crashes.Watch()
	s.sessions.answerSearches(ctx)
	switch {
	case len(predecessors) > 0:
		s.handovers.inherit(ctx, predecessors, s.tenure.partitions)
	case isOwnPredecessor, !m.recorded:
		s.tenure.recordOwner(ctx, s.tenure.token)
	}
	if s.host.singleton {
		s.keys.add("", true)
	}
	s.keys.settleAll(ctx)
}

// HandleFailure makes the server the supervisor strategy of its actors.
func (s *server) HandleFailure(
	system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any,
) {
	s.keys.onFailure(system, supervisor, child, reason)
}

func (s *site) metadata(ctx actor.Context) *actor.PID {
	return cmp.Or(s.host.meta, ctx.ActorSystem().NewLocalPID(actors.RaftName(actors.GroupMeta)))
}

// warn logs unless it has just done so, because many actors may fail for one reason.
func (s *site) warn(message string, fields ...zap.Field) {
	if count := s.warnings.Add(s.env.Boot(), logInterval); count > 0 {
		s.log.Warn(message, fields...)
	}
}
