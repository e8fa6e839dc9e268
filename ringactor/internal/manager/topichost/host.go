// Package topichost runs an app's actors for the topics of one node: an actor for each replica of a tracked
// topic.
//
// The host keeps no queue of reports. It compares the metadata with what is true on this node, and proposes the
// differences as one command. Afterwards it compares those replicas again, so a report that was lost, refused or overtaken
// needs no handling. Each pass looks only at the replicas for which something has changed, and at a limited number of them.
package topichost

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/copyhealth"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Declaration holds the arguments of ringactor.Topics.
type Declaration struct {
	Pattern string
	Props   func(topic.Replica) *actor.Props
	Stored  func(context.Context, topic.Host) ([]topic.Key, error)
	// IsBuiltIn means that Props and Stored contain no code of the app.
	IsBuiltIn bool
	// Files is where a restore writes the logs. It is nil unless they are built in.
	Files logcopy.Store
	// PrefersRecords makes log.records=true the default for the new topics to which this declaration applies.
	PrefersRecords bool
}

// Config configures a host.
type Config struct {
	Host    topic.Host
	Cluster string
	// Meta is the local actor of the metadata group, to which the host proposes its reports.
	Meta         *actor.PID
	Declarations []Declaration
	// Paused means that the node runs no code of the app.
	Paused bool
	// Sequence is the counter that orders the reports about this node's replicas. It lasts as long as the node's process.
	Sequence *atomic.Uint64
}

// runs reports whether the host may call the functions of a declaration.
func (c *Config) runs(d Declaration) bool { return !c.Paused || d.IsBuiltIn }

// Table gives the host the metadata. The first Table must contain all that was committed before the host started, or a
// replica could follow a leader that it has already fenced.
type Table struct {
	State metadata.State
	Index uint64
	// Generation identifies the node's process.
	Generation uint64
	Contacts
}

// Contacts says whom this node can't reach.
type Contacts struct {
	// Unreachable lists the nodes that run, but to which this node has no connection. Gone lists those that don't run either.
	Unreachable, Gone []uint64
	// OutOfTouch means that the node hears nothing from a majority of the metadata, so its State may be outdated.
	OutOfTouch bool
}

// Equal reports whether nothing has changed.
func (c Contacts) Equal(other Contacts) bool {
	return c.OutOfTouch == other.OutOfTouch && slices.Equal(c.Unreachable, other.Unreachable) && slices.Equal(c.Gone, other.Gone)
}

// isolates reports whether the leader of a partition may have been replaced without its knowledge. It can't
// acknowledge anything either, because it needs the metadata to go on without the missing replica.
func (c Contacts) isolates(p *metadata.Partition) bool {
	return c.OutOfTouch && slices.ContainsFunc(p.Isr, func(node uint64) bool { return slices.Contains(c.Unreachable, node) || slices.Contains(c.Gone, node) })
}

// Props returns the props of a host.
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &host{cfg: cfg} })
}

// MaxVerified is the number of partitions up to which a simulation checks the incremental work against the full computation.
const MaxVerified = 200

// host is the actor that supervises the app's actors for topics on one node. Its messages only update what it knows,
// and schedule a pass that compares this with the metadata.
type host struct {
	cfg      Config
	env      actors.Env
	table    *Table
	alarm    actors.Alarm
	stopping bool

	reporter reporter
	findings findings
	replicas *replicas
}

// quiet marks the messages that may arrive after the host has stopped.
type quiet struct{}

// IgnoreDeadLetterLogging keeps late messages out of protoactor's log.
func (quiet) IgnoreDeadLetterLogging() {}

type passDue struct{ quiet }

// Receive handles one message.
func (h *host) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		h.env = sys.Env()
		h.reporter = newReporter(h.cfg.Meta, sys)
		h.replicas = newReplicas(&h.cfg, sys)
	case *actor.Stopping, *actor.Restarting:
		h.stopping = true
		h.alarm.Stop()
		h.replicas.inventory.stop()
		h.findings.publish(ctx, summary{})
	case *Table:
		if h.table != nil && (m.Index < h.table.Index || m.Generation == h.table.Generation && m.State.SameTopics(h.table.State) && m.Equal(h.table.Contacts)) {
			return
		}
		h.table = m
	case *actor.Terminated:
		if h.stopping {
			return
		}
		h.replicas.onTerminated(m.Who)
	case *listed:
		h.replicas.onListed(m)
	case *news:
		h.replicas.onNews(ctx, m)
	case *copyhealth.Report:
		h.replicas.onHealth(m)
	case *passDue:
		h.alarm.Stop()
		h.pass(ctx)
		return
	}
	h.wake(ctx, 0)
}

// HandleFailure supervises the app's actors.
func (h *host) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, stats *actor.RestartStatistics, reason, message any) {
	h.replicas.onFailure(child, describe(reason))
	h.replicas.supervision.HandleFailure(system, supervisor, child, stats, reason, message)
	if ctx, ok := supervisor.(actor.Context); ok {
		h.wake(ctx, 0)
	}
}

func (h *host) wake(ctx actor.Context, at time.Duration) {
	if !h.stopping && h.table != nil {
		h.alarm.Set(ctx, at, &passDue{})
	}
}

func (h *host) pass(ctx actor.Context) {
	if h.stopping || h.table == nil {
		return
	}
	p := &pass{Table: h.table, self: h.cfg.Host.Node, now: h.env.Boot()}
	p.mayReport = h.reporter.isFree(p)
	h.replicas.tend(ctx, p)
	h.findings.publish(ctx, h.replicas.summary(p))
	h.reporter.send(ctx, p, func() { h.wake(ctx, 0) })
	if test := boundary.TestOf(ctx.ActorSystem()); test != nil && test.Broken != nil && p.State.PartitionCount() <= MaxVerified {
		if err := h.replicas.verify(ctx, p); err != nil {
			test.Broken("topics: a host misses no change", err)
		}
	}
	if p.wakeAt != 0 {
		h.wake(ctx, p.wakeAt)
	}
}
