package survey

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// maxWaiting limits the requests that wait for the next view.
	maxWaiting = 1024
	// pausePerReplica is the pause after a collection for each replica in it. It limits the share
	// of the processors that views take, however many clients ask.
	pausePerReplica = 50 * time.Microsecond
	// pausePerPartition is the same for each partition of a topic, which costs no messages.
	pausePerPartition = 2 * time.Microsecond
	// metricsInterval, and metricsPauses pauses, pass between two views for the metrics.
	metricsInterval = 10 * time.Second
	metricsPauses   = 10
)

// Config has the parts of the node that the actor uses. Its functions must not block.
type Config struct {
	NodeID uint64
	Meta   *actor.PID // this node's replica of the metadata, or its observer
	Swim   *actor.PID
	Remote *actor.PID
	// Metadata answers queries in the place of Meta, also while that is cut off from its leader. It may be nil.
	Metadata *actor.PID
	// Groups returns the groups in the node's log store.
	Groups func() []string
	// Kinds are those of the node's program.
	Kinds []ringactor.Kind
	// Local returns the present state of the node.
	Local func() Local
	// Tokens returns the fingerprint of the tokens that the node accepts, or 0. It may be nil.
	Tokens func() uint64
	// RefusedFiles describes the files that the node can't use. It is asked for each report, so that a check before a restart
	// sees a change that was just made. It may be nil.
	RefusedFiles func() []string
	// WrongTokens describes the faults of a token file with which the node would start, or returns "". It may be nil.
	WrongTokens func() string
	// Logs answers the query of a [GetLogs]. It may be nil.
	Logs func(query []byte) (report []byte)
	// WantsTCP makes the node report the peers to which it can't use TCP.
	WantsTCP bool
	// Metrics makes the actor keep the cluster's metrics current while its node is the controller.
	Metrics bool
}

// Local is what only the node itself knows.
type Local struct {
	ClusterID    string
	Generation   uint64
	Joined       bool
	Stopping     bool
	Waits        []string // what prevents the node from forming or joining a cluster
	TargetVoters int      // of the metadata; 0 if the operator chooses the voters
	// EnoughReplicas names the kinds that may do with fewer replicas than they ask for, while the cluster has no nodes for more.
	EnoughReplicas map[string]int
}

// GetView asks for a [*View] whose collection begins after the request has arrived.
type GetView struct{}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&GetReport{}, &GetLogs{}} }

// Props returns the Props of the actor. Other nodes reach it as [actors.NameHealth].
func Props(cfg Config) *actor.Props {
	reported := new(problems) // outlives a restart, because nobody would report them again
	own := new(ownProgram)
	return actor.PropsFromProducer(func() actor.Actor {
		return &surveyor{cfg: cfg, reporter: reporter{cfg: cfg, problems: reported, own: own}}
	})
}

// surveyor collects one view at a time, for all requests that arrived before it began.
type surveyor struct {
	cfg          Config
	reporter     reporter
	meters       meters
	metricsTimer actors.Timer // nil without Config.Metrics

	waiting  []func(*View)
	busy     bool          // a collection, or the pause after it, is in progress
	pause    time.Duration // after the last collection
	caughtUp bool          // the node's replicas have caught up since it started
}

// The timers name their actor, so that one that has restarted ignores them.
type (
	pauseOver  struct{ of *surveyor }
	metricsDue struct{ of *surveyor }
)

func (s *surveyor) Receive(ctx actor.Context) {
	sender := ctx.Sender()
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s.meters = newMeters(actors.Of(ctx))
		s.reporter.refused = s.meters.refused
		if s.reporter.own.started == nil {
			s.reporter.own.started = new(actors.EnvOf(ctx).Boot())
		}
		if s.cfg.Metrics {
			s.metricsTimer = actors.EnvOf(ctx).After(metricsInterval, ctx.Self(), &metricsDue{s})
		}
	case *actor.Stopping:
		if s.metricsTimer != nil {
			s.metricsTimer.Stop()
		}
	case *GetView:
		s.withView(ctx, func(v *View) { ctx.Send(sender, v) })
	case *GetReadiness:
		s.checkReadiness(ctx, func(missing string) { ctx.Send(sender, &Readiness{Missing: missing}) })
	case *actors.Problem:
		s.reporter.note(ctx, m)
	case *actors.Inbound:
		if request, ok := m.Message.(*GetReport); ok && sender != nil {
			s.reporter.report(ctx, request, func(r *Report) { ctx.Send(sender, r) })
		}
		if request, ok := m.Message.(*GetLogs); ok && sender != nil {
			ctx.Send(sender, s.logs(request))
		}
	case *GetLogs:
		ctx.Send(sender, s.logs(m))
	case *resume:
		if m.of == &s.reporter {
			m.then()
		}
	case *pauseOver:
		if m.of == s {
			s.busy = false
			s.collect(ctx)
		}
	case *metricsDue:
		if m.of == s {
			s.refreshMetrics(ctx)
		}
	}
}

func (s *surveyor) logs(request *GetLogs) *Logs {
	if s.cfg.Logs == nil {
		return &Logs{}
	}
	return &Logs{Report: s.cfg.Logs(request.GetQuery())}
}

// IgnoreDeadLetterLogging keeps an answer that came too late out of the log.
func (*Logs) IgnoreDeadLetterLogging() {}

func (s *surveyor) withView(ctx actor.Context, then func(*View)) {
	if len(s.waiting) >= maxWaiting {
		s.meters.refused.Add(1)
		v := newView(s.cfg.NodeID, s.cfg.Local())
		v.Err = consensus.NewFailed(consensus.CodeBusy, "too many requests wait for the status", nil).AsError()
		v.judge()
		then(v)
		return
	}
	s.waiting = append(s.waiting, then)
	s.collect(ctx)
}

func (s *surveyor) collect(ctx actor.Context) {
	if s.busy || len(s.waiting) == 0 {
		return
	}
	waiting := s.waiting
	s.waiting = nil
	s.busy = true
	collect(ctx, s.cfg, &s.reporter, func(v *View) {
		s.pause = time.Duration(v.replicaCount)*pausePerReplica + time.Duration(v.topicPartitions())*pausePerPartition
		actors.EnvOf(ctx).After(s.pause, ctx.Self(), &pauseOver{s})
		s.meters.show(v)
		for _, then := range waiting {
			then(v)
		}
	})
}

func (s *surveyor) refreshMetrics(ctx actor.Context) {
	s.metricsTimer = actors.EnvOf(ctx).After(metricsInterval+metricsPauses*s.pause, ctx.Self(), &metricsDue{s})
	askStatus(ctx, s.cfg.Meta, func(st *consensus.Status, _ error) {
		if st.GetRole() == consensus.RoleLeader && !s.cfg.Local().Stopping {
			s.withView(ctx, func(*View) {})
		} else {
			s.meters.showLedger(nil)
			s.meters.set(nil, nil, nil)
		}
	})
}
