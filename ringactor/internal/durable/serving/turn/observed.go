package turn

import (
	"log/slog"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

// Observation is something that a workflow wants counted, traced or logged. A turn may be evaluated several times,
// or fail after its handler has returned. So observations travel with its changes, and the leader reports them when it
// sees those committed.
type Observation interface{ observation() }

// The observations.
type (
	// RunStarted reports that a workflow's run has begun. It is not repeated when the run continues or is retried.
	RunStarted struct{}
	// RunParked reports that a run can take no more steps until it is fixed. It is not repeated while the run stays parked.
	RunParked struct{}
	// RunRewound reports that a run has gone back to one of its activities.
	RunRewound struct{}
	// RunEnded reports that a workflow's run has ended. Outcome names its final phase.
	RunEnded struct {
		Outcome string
		Took    time.Duration
	}
	// RunSpan describes the tracing span that covers a whole run, once the run has ended.
	RunSpan struct {
		Parent  actors.TraceContext
		Outcome string
		Started time.Time
	}
	// TimesSkipped counts the due times for which a schedule has started no run.
	TimesSkipped struct {
		Count  int
		Reason string
	}
	// RunRefused counts the new branches and the messages that a workflow's run has refused, for example at a limit.
	RunRefused struct {
		Count int
		Cause RefusalCause
	}
	// QueryFailed reports that a run has refused a query, because the deployed function can't replay its journal.
	QueryFailed struct{ Run string }
	// OddCron warns of a cron expression that is valid, but probably a mistake. Any kind may report it, not only a workflow.
	OddCron struct{ Expression, Warning string }
	// ReusedID says that a key, of any kind, has refused a request because it has had its id with another input.
	ReusedID struct{}
	// ErasureAdvanced tells the leader to forget what it keeps in memory of a key that is being erased.
	ErasureAdvanced struct{ Key string }
	// ErasureEnded reports that the partition has completed an erasure. IsOwn is false if the key belongs to another partition.
	ErasureEnded struct{ IsOwn bool }
	// Logged contains the log lines of a workflow's run. Their values are already formatted, so writing them runs no
	// code of the app. Dropped counts the lines beyond the limit.
	Logged struct {
		Run     string
		Lines   []slog.Record
		Dropped int
	}
	// TurnLogged contains the lines that a handler of any kind has written to Turn.Logger.
	TurnLogged struct {
		Key     string
		Lines   []slog.Record
		Dropped int
	}
)

func (RunStarted) observation()   {}
func (RunParked) observation()    {}
func (RunRewound) observation()   {}
func (RunEnded) observation()     {}
func (RunRefused) observation()   {}
func (QueryFailed) observation()  {}
func (RunSpan) observation()      {}
func (TimesSkipped) observation() {}
func (OddCron) observation()      {}
func (ReusedID) observation()     {}
func (TurnLogged) observation()   {}
func (Logged) observation()       {}

func (ErasureAdvanced) observation() {}
func (ErasureEnded) observation()    {}

// Observe gives a turn something to count, trace or log. The leader reports it only if the turn is committed.
func Observe(t *Turn, o Observation) { t.observed = append(t.observed, o) }

// RefusalCause says why a workflow's run has refused a new branch or a message. It is the label of a metric.
type RefusalCause string

// The causes.
const (
	OpenBranches RefusalCause = "open_branches"
	OpenUpdates  RefusalCause = "open_updates"
	Continuing   RefusalCause = "continuing"
	TooLarge     RefusalCause = "too_large"
	NoReplay     RefusalCause = "no_replay"
	WouldPark    RefusalCause = "would_park"
)

// RefusalCauses lists all values of [RefusalCause].
var RefusalCauses = []RefusalCause{OpenBranches, OpenUpdates, Continuing, TooLarge, NoReplay, WouldPark}

// ObserveRefusal counts a refusal by a workflow's turn that is about to fail. Such a turn's changes are dropped, so the
// count is stored in the batch.
func ObserveRefusal(t *Turn, cause RefusalCause) {
	t.invoker.report.Observed = append(t.invoker.report.Observed, RunRefused{Count: 1, Cause: cause})
}

// ObserveFailedQuery reports [QueryFailed] for a turn that is about to fail.
func ObserveFailedQuery(t *Turn) {
	t.invoker.report.Observed = append(t.invoker.report.Observed, QueryFailed{Run: t.key})
}

// TraceOf returns the trace and the baggage of a turn's input.
func TraceOf(t *Turn) actors.TraceContext { return t.request.Trace }

// SetTrace sets the trace of a turn's messages and activities, which otherwise continue the trace of its input.
func SetTrace(t *Turn, trace actors.TraceContext) { t.trace = trace }

// fitTrace leaves only the traceparent on the work of a very large turn. Each message and activity has its own copy of
// the baggage and the tracestate, and a caller's headers must not make a turn fail that would otherwise fit.
func fitTrace(t *Turn, all []newWork) {
	parent, _ := t.trace.Split()
	if len(parent) == len(t.trace) {
		return
	}
	room := maxTurnBytes / 2
	if t.request.IsStep {
		room = transactions.MaxIntent / 2
	}
	if e := (changes{pending: all}); e.effectBytes() > room {
		for _, it := range all {
			it.Trace = parent
		}
	}
}

// EarlierAttemptsOf describes the failed attempts of the activity whose outcome a workflow's turn is handling.
func EarlierAttemptsOf(t *Turn) Failing {
	return Failing{int(t.request.Pending.GetEarlierAttempts()), t.request.Pending.GetEarlierError()}
}

// maxPrepared is the most turns in preparedObservations. It needs a limit, because an aborted transaction doesn't remove
// its turns.
const maxPrepared = 1024

// preparedObservations keeps the observations of turns that wait for the decision of a transaction.
type preparedObservations map[preparedTurn][]Observation

type preparedTurn struct {
	key   string
	state uint64 // a hash of the key's state after the turn
}

func (p *preparedObservations) put(key string, e *changes) {
	if len(e.observed) == 0 {
		return
	}
	if *p == nil || len(*p) >= maxPrepared {
		*p = preparedObservations{}
	}
	(*p)[preparedTurn{key, xxhash.Sum64(e.after)}] = e.observed
}

func (p *preparedObservations) take(key string, state []byte) []Observation {
	if len(*p) == 0 {
		return nil
	}
	id := preparedTurn{key, xxhash.Sum64(state)}
	defer delete(*p, id)
	return (*p)[id]
}
