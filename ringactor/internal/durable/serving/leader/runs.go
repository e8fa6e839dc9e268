package leader

import (
	"context"
	"log/slog"

	"go.uber.org/zap/exp/zapslog"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// runBounds are the histogram buckets for the duration of runs, in seconds, up to 30 days.
var runBounds = []float64{0.05, 0.25, 1, 5, 30, 120, 600, 3600, 6 * 3600, 86400, 7 * 86400, 30 * 86400}

// otherReason is the metric label for a schedule's due times that got no run because starting the run failed.
const otherReason = "other"

// runReporter turns the observations of a workflow's committed turns into metrics, spans and log lines.
type runReporter struct {
	system *actors.System
	kind   string
	log    slog.Handler

	started, parked, dropped actors.Counter
	rewound                  actors.Counter
	ended, skipped           map[string]actors.Counter
	refused                  map[turn.RefusalCause]actors.Counter
	took                     map[string]actors.Histogram
}

// newRunReporter creates all series at once, so that a rate includes the first failure.
func newRunReporter(system *actors.System, kind string) *runReporter {
	m := system.Metrics()
	r := &runReporter{
		system: system, kind: kind,
		log:     appLog(system, "workflow"),
		started: m.Counter("rivven_workflow_runs_started_total", "Runs that have started. One that continues or is retried doesn't count again.", "kind", kind),
		parked:  m.Counter("rivven_workflow_runs_parked_total", "Times that a run was parked.", "kind", kind),
		rewound: m.Counter("rivven_workflow_runs_rewound_total", "Times that a run was rewound.", "kind", kind),
		dropped: m.Counter("rivven_workflow_log_lines_dropped_total", "Lines that runs logged beyond the limit of a turn.", "kind", kind),
		ended:   map[string]actors.Counter{}, skipped: map[string]actors.Counter{}, took: map[string]actors.Histogram{},
		refused: map[turn.RefusalCause]actors.Counter{},
	}
	for _, cause := range turn.RefusalCauses {
		r.refused[cause] = m.Counter("rivven_workflow_refusals_total", "Branches and messages that runs refused because of a limit or a failed replay.", "kind", kind, "reason", string(cause))
	}
	for _, outcome := range []string{"completed", "failed", "cancelled", "killed"} {
		r.ended[outcome] = m.Counter("rivven_workflow_runs_ended_total", "Runs that have ended. One that is retried ends again.", "kind", kind, "outcome", outcome)
		r.took[outcome] = m.Histogram("rivven_workflow_run_seconds", "Time from the start of a run to its end.", runBounds, "kind", kind, "outcome", outcome)
	}
	for _, reason := range []string{"missed", "overlap", "paused", "late", "full", "removed", otherReason} {
		r.skipped[reason] = m.Counter("rivven_workflow_skipped_times_total", "Due times of schedules that got no run.", "kind", kind, "reason", reason)
	}
	return r
}

func (r *runReporter) report(observed turn.Observation) {
	switch o := observed.(type) {
	case turn.RunStarted:
		r.started.Add(1)
	case turn.RunRewound:
		r.rewound.Add(1)
	case turn.RunParked:
		r.parked.Add(1)
	case turn.RunRefused:
		r.refused[o.Cause].Add(uint64(max(o.Count, 0)))
	case turn.RunEnded:
		r.ended[o.Outcome].Add(1)
		r.took[o.Outcome].Observe(o.Took.Seconds())
	case turn.RunSpan:
		r.system.Tracer().Record(o.Parent, "run "+r.kind, o.Started, r.system.Env().Now(), "rivven.kind", r.kind, "rivven.outcome", o.Outcome)
	case turn.TimesSkipped:
		if r.skipped[o.Reason] == nil {
			o.Reason = otherReason
		}
		r.skipped[o.Reason].Add(uint64(max(o.Count, 0)))
	case turn.Logged:
		r.dropped.Add(uint64(max(o.Dropped, 0)))
		writeLines(r.log, o.Lines, slog.String("kind", r.kind), slog.String("run", o.Run))
	}
}

// appLog returns the node's log for the lines of an app. It adds no stack trace, which would show the leader's code
// instead of the app's.
func appLog(system *actors.System, name string) slog.Handler {
	return zapslog.NewHandler(system.Log().Core(), zapslog.WithName(name), zapslog.AddStacktraceAt(1<<30))
}

func writeLines(log slog.Handler, lines []slog.Record, attrs ...slog.Attr) {
	log = log.WithAttrs(attrs)
	for _, line := range lines {
		_ = log.Handle(context.Background(), line) // Handle checks the level, and never fails
	}
}
