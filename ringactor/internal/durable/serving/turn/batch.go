package turn

import (
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

const (
	batchBytes    = 512 << 10 // size after which an entry gets no further request
	batchRequests = 1024
)

// Partition contains the kind's program and the surroundings that all batches of one partition share. It lives as long
// as its runner, and none of it is replicated.
type Partition struct {
	Group       partition.Group
	Handler     Handler
	Settings    settings.Settings // with their defaults
	IDRetention time.Duration
	Origin      uint64 // see epochs.Origin
	// Directory returns the newest metadata.
	Directory func() keymap.Directory
	// Decoding estimates the memory, in bytes, that all partitions of the node are using to decode large imported records.
	Decoding *atomic.Int64
	// AbsentGrace is for how long work waits for a kind that doesn't exist, because a deployment may be about to add it.
	AbsentGrace time.Duration
	// AppPaused says that the node runs none of the app's code.
	AppPaused bool
	// Jobs keeps the progress of the background work.
	Jobs Schedule
	// Screen, if set, is called right before the app's code gets an input. It stops inputs that have crashed or blocked
	// a process before.
	Screen func(*Request) Verdict
	// Watch, if set, runs code of the app other than the handler, in such a way that the leader can abandon a call that blocks.
	Watch  func(call func())
	Runner Runner
	Low    *lowered.Limits // the limits that a test has lowered
	Test   *boundary.Test  // nil outside of tests
	// InHarness says that the runner is a harness.
	InHarness bool

	prepared preparedObservations
}

// Runner is the leader or the harness that evaluates batches. It answers the questions that the replicated state can't:
// about time, randomness, load and the attempts that are running. Replicas apply only the finished entry, so these
// answers may differ from one evaluation to the next.
type Runner interface {
	views.Leader
	Attempts
	Queues
	RandomNumber() uint64
	NewActivityID() string
	// BeginTurn tells the runner which input the app's code is about to get.
	BeginTurn(r *Request)
	// TimeIsUp reports whether a request with several turns should leave its other turns for a later batch.
	TimeIsUp() bool
	// AdmitsPrepare reports whether a step of a transaction may still run at a key, given how long it has waited and how
	// much time its caller had left. A timeout of 0 always admits it.
	AdmitsPrepare(in PrepareLine, key string, waited, timeout time.Duration) bool
	// Reported tells the runner on which node the current attempt of an activity runs, and whether its function has returned.
	Reported(activity, node uint64, returned bool)
	// SendsRemoved reports whether a delivery in flight contains a message that has since been removed from the outbox.
	SendsRemoved() bool
	// AllHaveReached reports whether all partitions of the kind are known to have brought a unique index to the stage
	// that d names.
	AllHaveReached(d *unique.Declaration) bool
}

// Start is the state, the time and the limits with which a batch begins.
type Start struct {
	// State includes the effects of all earlier batches, whether or not they are committed yet.
	State replica.State
	// TimeMs is the Unix time that the turns see. If State has a later time, they see that instead.
	TimeMs int64
	// Clock is the reading of the partition's clock for the entry.
	Clock *entry.Clock
	// Level is the feature level that all nodes have.
	Level uint32
	// Filling says that a split has created this partition, and is still copying its keys to it.
	Filling bool
	// Budget is the node's limit for state, or nil. Growth is how many bytes the uncommitted entries will add to the state.
	Budget consensus.Budget
	Growth int64
}

// Batch evaluates requests one after the other, and collects what they change in one entry. Nothing that it does
// takes effect before that entry is committed, so a runner can discard a batch and evaluate its requests again.
//
// Batch itself only gives each request to the part that it is for. Each part owns its state, and has pointers to the
// other parts that it uses. No part can reach the Batch. A part is exported if runners call it or read its results.
type Batch struct {
	builder
	report

	// These parts keep one sort of record each, and never start a turn.
	outbox    outbox
	timers    timers
	Events    eventLog
	history   historian
	sessions  sessionAnswers
	ids       requestIDs
	Deferrals deferrals
	Split     splitter

	// These parts are the stages of a turn.
	path    path
	expirer expirer
	guard   guard
	invoker invoker
	writer  writer
	uniques uniqueValues
	indexes indexes.Keeper

	// These parts bring inputs to keys.
	Inbox        inbox
	due          dueReminders
	Work         openWork
	Chain        chain
	Waiters      waiters
	UnknownKinds unknownKinds
	Operator     operator
	importer     importer

	queries uint64 // counts the queries of indexes
}

// report collects what the leader logs, counts and traces once the entry is committed.
type report struct {
	// Trace is the trace of the first input that has one. Only this trace gets spans for the replication of the entry.
	Trace actors.TraceContext
	// Handled lists the turns that the batch has run for messages, reminders and prepares.
	Handled []Handled
	// Panicked lists the requests on which the app's code has panicked.
	Panicked []Handled
	Observed []Observation
}

// NewBatch returns a batch without requests.
func NewBatch(p *Partition, start Start) *Batch {
	base := start.State
	b := &Batch{builder: builder{
		Entry: &entry.Entry{Base: base.Last, TimeMs: max(start.TimeMs, base.TimeMs), Clock: start.Clock},
		p:     p, base: base, level: start.Level, filling: start.Filling, allowance: allowance{start.Budget, start.Growth},
		keys: map[string]*keystates.Key{},
	}}
	b.tx = b.base.Tx().Fork()
	b.tx.Observe(&b.builder)
	b.connectParts()
	return b
}

func (b *Batch) connectParts() {
	c := &b.builder
	b.outbox = outbox{builder: c}
	b.timers = timers{builder: c}
	b.Events = eventLog{builder: c}
	b.history = historian{builder: c}
	b.sessions = sessionAnswers{builder: c}
	b.ids = requestIDs{builder: c, report: &b.report}
	b.Deferrals = deferrals{builder: c, outbox: &b.outbox, ids: &b.ids}
	b.Split = splitter{builder: c}

	b.path = path{builder: c, expirer: &b.expirer, guard: &b.guard, invoker: &b.invoker, writer: &b.writer, chain: &b.Chain}
	b.expirer = expirer{builder: c, writer: &b.writer, waiters: &b.Waiters, deadlines: b.survey().deadlines()}
	b.guard = guard{builder: c}
	b.invoker = invoker{
		builder: c, timers: &b.timers, events: &b.Events, deferrals: &b.Deferrals,
		guard: &b.guard, work: &b.Work, report: &b.report,
	}
	b.writer = writer{
		builder: c, timers: &b.timers, events: &b.Events, history: &b.history, ids: &b.ids, deferrals: &b.Deferrals,
		guard: &b.guard, uniques: &b.uniques, work: &b.Work, chain: &b.Chain, report: &b.report, indexes: &b.indexes,
	}
	b.uniques = uniqueValues{builder: c, guard: &b.guard, writer: &b.writer}
	b.indexes = b.survey().indexes()
	b.indexes.Host = &b.guard

	b.Inbox = inbox{
		builder: c, outbox: &b.outbox, path: &b.path, work: &b.Work,
		chain: &b.Chain, waiters: &b.Waiters, report: &b.report,
	}
	b.due = dueReminders{builder: c, timers: &b.timers, path: &b.path, inbox: &b.Inbox, waiters: &b.Waiters, report: &b.report}
	b.Work = openWork{builder: c, outbox: &b.outbox, writer: &b.writer, inbox: &b.Inbox}
	b.Chain = chain{
		builder: c, outbox: &b.outbox, timers: &b.timers, history: &b.history, deferrals: &b.Deferrals, path: &b.path,
		guard: &b.guard, invoker: &b.invoker, writer: &b.writer, inbox: &b.Inbox, waiters: &b.Waiters, report: &b.report,
	}
	b.Waiters = waiters{builder: c, expirer: &b.expirer, inbox: &b.Inbox, due: &b.due}
	b.UnknownKinds = unknownKinds{builder: c, outbox: &b.outbox, inbox: &b.Inbox, work: &b.Work, chain: &b.Chain}
	b.Operator = operator{
		builder: c, outbox: &b.outbox, timers: &b.timers, deferrals: &b.Deferrals, split: &b.Split, guard: &b.guard, writer: &b.writer,
		uniques: &b.uniques, inbox: &b.Inbox, work: &b.Work, chain: &b.Chain, importer: &b.importer, indexes: &b.indexes,
	}
	b.importer = importer{
		builder: c, timers: &b.timers, deferrals: &b.Deferrals, path: &b.path,
		expirer: &b.expirer, guard: &b.guard, writer: &b.writer, indexes: &b.indexes,
	}
}
