package turn

import (
	"log/slog"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
)

// Observation is something that a workflow wants counted, traced or logged. A turn may be evaluated several times,
// or fail after its handler has returned. So observations travel with its changes, and the leader reports them when it
// sees those committed.
type Observation interface{ observation() }

// The observations.
type (
	// RunStarted is not repeated when a run continues or is retried.
	RunStarted struct{}
	// RunParked is not repeated while a run stays parked.
	RunParked struct{}
	// RunEnded has a final phase as its outcome.
	RunEnded struct {
		Outcome string
		Took    time.Duration
	}
	// RunSpan ends the trace of a run.
	RunSpan struct {
		Parent  actors.TraceContext
		Outcome string
		Started time.Time
	}
	// TimesSkipped counts due times of a schedule.
	TimesSkipped struct {
		Count  int
		Reason string
	}
	// RunRefused counts the branches and messages that a run could not take.
	RunRefused struct {
		Count int
		Cause RefusalCause
	}
	// OddCron is a cron expression that hardly means what its author wanted. A turn of any kind may observe it.
	OddCron struct{ Expression, Warning string }
	// ReusedID is a request, to any kind, whose id its key has had with another input.
	ReusedID struct{ Key, Message string }
	// Logged contains the lines of a run, whose values run no code of the app. Dropped counts those beyond the limit.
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
func (RunEnded) observation()     {}
func (RunRefused) observation()   {}
func (RunSpan) observation()      {}
func (TimesSkipped) observation() {}
func (OddCron) observation()      {}
func (ReusedID) observation()     {}
func (TurnLogged) observation()   {}
func (Logged) observation()       {}

// Observe adds an observation to a turn.
func Observe(t *Turn, o Observation) { t.observed = append(t.observed, o) }

// RefusalCause says why a run could not take a branch or a message. It is the label of a metric.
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

// ObserveRefusal counts a turn that is about to fail. It has no changes, so the count travels with its batch.
func ObserveRefusal(t *Turn, cause RefusalCause) {
	t.invoker.report.Observed = append(t.invoker.report.Observed, RunRefused{Count: 1, Cause: cause})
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

// EarlierAttemptsOf describes the attempts that had failed before the outcome which a run's turn handles.
func EarlierAttemptsOf(t *Turn) Failing {
	return Failing{int(t.request.Pending.GetEarlierAttempts()), t.request.Pending.GetEarlierError()}
}

// maxPrepared bounds preparedObservations, which nothing cleans up after an abort.
const maxPrepared = 1024

// preparedObservations keeps the observations of turns that wait for the decision of a transaction.
type preparedObservations map[preparedTurn][]Observation

type preparedTurn struct {
	key   string
	state uint64 // a hash of the new one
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
