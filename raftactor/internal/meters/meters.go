package meters

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/text/groupname"
)

// latencyBuckets are the upper bounds of the histograms, in seconds.
var latencyBuckets = []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10}

// lagBuckets are those of a backlog, which may take minutes.
var lagBuckets = []float64{0.01, 0.1, 0.3, 1, 10, 60}

// Stopwatch measures how long entries take, one batch at a time: what comes meanwhile is not measured, so that a busy group doesn't read the clock for each batch.
type Stopwatch struct {
	histogram actors.Histogram
	index     uint64 // the last entry of the batch; 0: none is measured
	since     time.Duration
}

// Start begins a measurement unless one is in progress. index is the last of its entries.
func (s *Stopwatch) Start(index uint64, now time.Duration) {
	if s.index == 0 {
		s.index, s.since = index, now
	}
}

// Cancel ends a measurement without a result.
func (s *Stopwatch) Cancel() { s.index = 0 }

// Running reports whether a measurement is in progress.
func (s *Stopwatch) Running() bool { return s.index != 0 }

// Reached ends the measurement if its entries are among those up to index.
func (s *Stopwatch) Reached(index uint64, env actors.Env) {
	if s.index != 0 && s.index <= index {
		s.histogram.Observe((env.Boot() - s.since).Seconds())
		s.index = 0
	}
}

// Meters are the metrics of one replica. Their labels are the group's name and, where there is one, a reason from a fixed list.
//
// The groups of a kind can be thousands. They share the label of their kind, such as cart.*, and have no gauges: package hosting counts them.
type Meters struct {
	Proposals, Busy, Dropped, Reopened, Snapshots, Sent, NoRoute, Stale, Yielded, Exits, FellBack, RoutesFull, Evicted, Differing, Overdue actors.Counter
	Leader, Term, Commit, Applied, Halted                                                                                                  actors.Gauge
	CommitTime, ApplyTime                                                                                                                  Stopwatch

	Rebuilds  actors.Counter
	Conflicts actors.Counter

	ApplyLag         actors.Histogram
	Paced            actors.Counter
	BacklogTransfers actors.Counter

	refused map[string]actors.Counter
	logged  map[string]backoff.LogLimit // of refusals, by reason
	make    func(reason string) actors.Counter
}

// New registers the metrics of a group.
func New(m actors.Metrics, group string) *Meters {
	gauges := m
	if p, ok := groupname.Parse(group); ok {
		group, gauges = p.Kind+".*", actors.NoMetrics
	}
	counter := func(name, help string) actors.Counter { return m.Counter("rivven_raft_"+name, help, "group", group) }
	gauge := func(name, help string) actors.Gauge { return gauges.Gauge("rivven_raft_"+name, help, "group", group) }
	return &Meters{
		Proposals:        counter("proposals_total", "Proposals that entered the log here."),
		Busy:             counter("busy_total", "Requests refused because a queue or table was full."),
		Dropped:          counter("messages_dropped_total", "Messages of peers dropped because the replica was not running, was installing a snapshot, or its disk was full or behind."),
		Reopened:         counter("reopened_total", "Times the replica started again after the log store refused a write."),
		Snapshots:        counter("snapshots_total", "Snapshots taken."),
		Sent:             counter("snapshots_sent_total", "Snapshots sent to followers."),
		NoRoute:          counter("messages_unroutable_total", "Messages to replicas whose address is unknown."),
		Stale:            counter("messages_stale_total", "Messages to an earlier start of this replica, dropped."),
		RoutesFull:       counter("routes_full_total", "Replicas outside the group whose address was not remembered, because the table was full."),
		Evicted:          counter("sessions_evicted_total", "Client sessions forgotten before they expired, because too many were open: retries in them fail."),
		FellBack:         counter("snapshot_fallbacks_total", "Starts from an earlier snapshot, because the newest one could not be read."),
		Yielded:          counter("slow_disk_transfers_total", "Times this leader transferred its leadership because its disk was too slow."),
		Overdue:          counter("commits_overdue_total", "Times this leader sent deferred appends because a commit took longer than usual."),
		Exits:            counter("leader_exits_total", "Leaders that this replica stopped following before the election timeout, because their process had exited."),
		Differing:        counter("state_differences_total", "Digests of another replica that differ from this replica's at the same index: one of them is wrong."),
		Rebuilds:         counter("rebuilds_total", "Times a damaged replica was rebuilt from a snapshot of its leader."),
		Conflicts:        counter("conflicts_total", "Replicas that halted because they have committed entries that their leader lacks."),
		Leader:           gauge("leader", "1 on the leader."),
		Term:             gauge("term", "The current term."),
		Commit:           gauge("commit_index", "The highest index known to be committed."),
		Applied:          gauge("applied_index", "The highest index applied."),
		Halted:           gauge("halted", "1 where the replica halted."),
		CommitTime:       Stopwatch{histogram: m.Histogram("rivven_raft_commit_seconds", "Time from appending entries on the leader until they are committed.", latencyBuckets, "group", group)},
		ApplyTime:        Stopwatch{histogram: m.Histogram("rivven_raft_apply_seconds", "Time that the state machine takes for committed entries, with the wait for earlier ones.", latencyBuckets, "group", group)},
		ApplyLag:         m.Histogram("rivven_raft_apply_lag_seconds", "Time that a replica would need to apply its backlog of committed entries, sampled about once per heartbeat while it has any.", lagBuckets, "group", group),
		Paced:            counter("acknowledgements_paced_total", "Acknowledgements of a follower whose backlog was so large that it slowed its leader down."),
		BacklogTransfers: counter("backlog_transfers_total", "Times a new leader transferred its leadership because another voter had applied more of the log."),
		refused:          make(map[string]actors.Counter),
		logged:           make(map[string]backoff.LogLimit),
		make: func(reason string) actors.Counter {
			return m.Counter("rivven_raft_messages_refused_total", "Messages of peers that the guard refused.", "group", group, "reason", reason)
		},
	}
}

// refusalLogInterval is the time between two log lines about refused messages, for each reason.
const refusalLogInterval = time.Second

// Refusal returns the counter of the messages that were refused for a reason.
func (m *Meters) Refusal(reason string) actors.Counter {
	c, ok := m.refused[reason]
	if !ok {
		c = m.make(reason)
		m.refused[reason] = c
	}
	return c
}

// Refuse counts a refused message. It reports whether to log it, which is at most once a second for each reason.
func (m *Meters) Refuse(reason string, now time.Duration) bool {
	m.Refusal(reason).Add(1)
	limit := m.logged[reason]
	count := limit.Add(now, refusalLogInterval)
	m.logged[reason] = limit
	return count > 0
}
