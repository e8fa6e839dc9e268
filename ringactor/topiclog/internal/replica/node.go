package replica

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
)

// The numbers of storage calls that run at once on a node. Each may block a thread, and each read holds a megabyte or two.
const maxWriting, maxReading = 64, 16

// maxSharing limits the small appends that wait for the journal's next sync. Only one of them blocks a thread for that.
const maxSharing = 1024

// node is what all replicas of a running node share. It is safe for concurrent use.
type node struct {
	*storages
	// phase tells it apart from an earlier node in the same actor system.
	phase    uint64
	exchange *actor.PID
	limiter  *exchange.SharedLimiter
	view     *topicview.View
	disks    *vitals.LogDisks
	log      *zap.Logger

	writing, sharing, reading pool
	// smallAppends counts the running jobs whose writes are small enough for the journal.
	smallAppends atomic.Int32
	journalClock journalClock
	// waitingBytes is the size of all appends that wait for their answers, and writers that of the leaders' caches of sequences.
	waitingBytes, writers atomic.Int64
	scrubs                scrubLine
	rests                 rests
	histories             atomic.Uint64

	tables                        writertable.Budget
	lastingWriters, singleWriters actors.Gauge

	appendedBytes, repeats, unknowns, refusals actors.Counter
	damage, mendedBytes, scrubbedBytes         actors.Counter
	logSyncs, journalSyncs, journalRefusals    actors.Counter
	waiting                                    actors.Gauge
}

// storages passes from one node to the next in an actor system, because a call of a storage can outlive its node.
type storages struct {
	mu sync.Mutex
	// inUse has the partitions whose storage an actor has open, or a job that has outlived its actor.
	inUse map[topic.Key]bool
	// damaged describes the damage of the logs that can't be mended in place.
	damaged     map[topic.Key]error
	lastWarning string
}

// latest has the node that runs in an actor system, or that has run there last.
type latest struct {
	mu   sync.Mutex
	node *node
}

var latestSlot = extension.NewSlot()

// nodeOf also starts the exchange, unless it runs.
func nodeOf(ctx actor.Context) (*node, error) {
	pid, err := exchange.Start(ctx.ActorSystem())
	if err != nil {
		return nil, err
	}
	current := extension.Get(ctx.ActorSystem(), latestSlot, func() *latest { return &latest{} })
	current.mu.Lock()
	defer current.mu.Unlock()
	system := actors.Of(ctx)
	phase, kept := lifetime.Of(ctx.ActorSystem()).Phase(), &storages{inUse: map[topic.Key]bool{}, damaged: map[topic.Key]error{}}
	if last := current.node; last != nil {
		if last.phase == phase {
			return last, nil
		}
		kept = last.storages
	}
	m := system.Metrics()
	const waitingJobs = "Calls of the logs' storage that wait for their turn. A node runs 64 that write, 1,024 that share an fsync, and 16 that read."
	n := &node{
		storages: kept, phase: phase, exchange: pid, view: topicview.Of(ctx.ActorSystem()), log: system.Log().Named("topiclog"),
		writing:       pool{free: maxWriting, length: m.Gauge("rivven_topiclog_waiting_calls", waitingJobs, "sort", "write")},
		sharing:       pool{free: maxSharing, length: m.Gauge("rivven_topiclog_waiting_calls", waitingJobs, "sort", "share")},
		reading:       pool{free: maxReading, length: m.Gauge("rivven_topiclog_waiting_calls", waitingJobs, "sort", "read")},
		appendedBytes: m.Counter("rivven_topiclog_appended_bytes_total", "Bytes of the events that this node has appended as a leader."),
		repeats:       m.Counter("rivven_topiclog_repeats_total", "Appends that were recognized as repeats, and not stored again."),
		unknowns:      m.Counter("rivven_topiclog_unknown_outcomes_total", "Appends that were answered with an unknown outcome."),
		refusals:      m.Counter("rivven_topiclog_refusals_total", "Requests that were refused because too many appends or readers were waiting."),
		damage:        m.Counter("rivven_topiclog_damage_total", "Times that a replica has found its log damaged."),
		mendedBytes:   m.Counter("rivven_topiclog_mended_bytes_total", "Bytes with which this node has filled gaps in its logs from other replicas."),
		scrubbedBytes: m.Counter("rivven_topiclog_scrubbed_bytes_total", "Bytes of logs that the scrub has read."),
		waiting:       m.Gauge("rivven_topiclog_waiting_bytes", "Memory of the appends that wait for their answers. Appends are refused at 64 MiB."),
	}
	const writers = "Producers whose sequence numbers the logs on this node remember. They share room for 131,072 lasting ones, and for 262,144 with a single append."
	n.lastingWriters = m.Gauge("rivven_topiclog_writers", writers, "sort", "lasting")
	n.singleWriters = m.Gauge("rivven_topiclog_writers", writers, "sort", "single")
	n.rests.gauge = m.Gauge("rivven_topiclog_read_ahead_bytes", "Memory of the events that are kept for readers whose pages are smaller than a batch; at most 64 MiB.")
	n.journalClock = journalClock{system.Env(), pid}
	n.limiter = exchange.LimiterOf(ctx.ActorSystem())
	n.disks = vitals.LogDisksOf(ctx.ActorSystem())
	const syncs = "Calls of fsync for the files of logs, and of the journal that their small writes share."
	n.logSyncs = m.Counter("rivven_topiclog_syncs_total", syncs, "file", "log")
	n.journalSyncs = m.Counter("rivven_topiclog_syncs_total", syncs, "file", "journal")
	n.journalRefusals = m.Counter("rivven_topiclog_journal_refusals_total", "Times that a log has fsynced its own file because the journal was being created, was full, had no room on the disk or had failed.")
	current.node = n
	return n, nil
}

// countWriters notes the new size of a table of writers.
func (n *node) countWriters(before, after writertable.Count) {
	if before == after {
		return
	}
	n.tables.Update(before, after)
	used := n.tables.Used()
	n.lastingWriters.Set(float64(used.Lasting))
	n.singleWriters.Set(float64(used.Single))
}

// setInUse reports whether the partition was in use before.
func (n *node) setInUse(key topic.Key, value bool) (was bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was = n.inUse[key]
	if value {
		n.inUse[key] = true
	} else {
		delete(n.inUse, key)
	}
	return was
}

// setDamage takes nil for none.
func (n *node) setDamage(key topic.Key, damage error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.damaged[key] = damage
	if damage == nil {
		delete(n.damaged, key)
	}
}

func (n *node) damageOf(key topic.Key) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.damaged[key]
}

// busy counts and returns the refusal of a request that has met a limit.
func (n *node) busy(why string) *partition.Failed {
	n.refusals.Add(1)
	return failure(partition.CodeBusy, why)
}

// warn logs a problem of a topic once, although all its partitions have it.
func (n *node) warn(message, name string, err error) {
	text := message + name + err.Error()
	n.mu.Lock()
	isNew := text != n.lastWarning
	n.lastWarning = text
	n.mu.Unlock()
	if isNew {
		n.log.Warn(message, zap.String("topic", name), zap.Error(err))
	}
}
