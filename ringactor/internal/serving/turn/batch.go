package turn

import (
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

const (
	batchBytes    = 512 << 10 // size after which an entry gets no further request
	batchRequests = 1024
)

// Partition is what the batches of one partition need beside its state.
type Partition struct {
	Group       partition.Group
	Handler     Handler
	Settings    settings.Settings // with their defaults
	IDRetention time.Duration
	Origin      uint64 // see epochs.Origin
	// Directory returns the newest metadata.
	Directory func() keymap.Directory
	// Decoding is the footprint of the imported records that the node is decoding, in bytes.
	Decoding *atomic.Int64
	// AbsentGrace is for how long work waits for a kind that doesn't exist, because a deployment may be about to add it.
	AbsentGrace time.Duration
	// AppPaused says that the node runs none of the app's code.
	AppPaused bool
	// Jobs has the background work.
	Jobs Schedule
	// Screen, if set, is asked right before the app's code gets an input.
	Screen func(*Request) Verdict
	// Watch, if set, runs code of the app other than the handler, so that it can be left behind if it blocks.
	Watch  func(call func())
	Runner Runner
	Low    *lowered.Limits
	Test   *boundary.Test // nil outside of tests

	prepared preparedObservations
}

// Runner is the one who evaluates batches: a leader, or a [Local].
type Runner interface {
	views.Leader
	Attempts
	Queues
	RandomNumber() uint64
	NewActivityID() string
	// BeginTurn names the input that the app's code gets next.
	BeginTurn(r *Request)
	// TimeIsUp reports whether a request with several turns should leave its other turns for a later batch.
	TimeIsUp() bool
	// AdmitsPrepare reports whether a prepare for a key has its turn after a wait. With a timeout of 0 it has.
	AdmitsPrepare(in PrepareLine, key string, waited, timeout time.Duration) bool
	// Reported tells on which node the present attempt of an activity runs, and whether it has returned.
	Reported(activity, node uint64, returned bool)
	// SendsRemoved reports whether a delivery is in flight with a message that has left the outbox.
	SendsRemoved() bool
	// AllHaveReached reports whether all partitions of the kind are known to have reached the stage of a unique index.
	AllHaveReached(d *unique.Declaration) bool
}

// Start is what a batch begins with.
type Start struct {
	// State has the effects of all earlier batches, also of those that are not committed yet.
	State replica.State
	// TimeMs is the Unix time of the turns, unless the state is ahead of it.
	TimeMs int64
	// Clock is nil below featurelevel.Clock.
	Clock *entry.Clock
	// Level is the feature level that all nodes have.
	Level uint32
	// Filling says that the partition is a child that has no keys yet.
	Filling bool
	// Budget is nil if the node has none. Growth is what the entries in flight will take of it.
	Budget consensus.Budget
	Growth int64
}

// Batch evaluates requests on a state, and collects what they change in one entry.
//
// Whatever changes Entry changes tx in the same way and raises edits, so that later turns see it. The
// exceptions are sessions, shares and parts, which no turn of the same batch reads. Plain tables are
// only written to tx, which passes their changes on to Entry.
type Batch struct {
	// Entry lacks its id and its term.
	Entry *entry.Entry
	// Trace is the first among those of its inputs. The others have no spans for the replication of the entry.
	Trace actors.TraceContext

	// Handled lists the turns for messages and reminders, Panicked the requests on which the app's code has panicked,
	// and Published counts the events. The leader reports these once the entry is committed.
	Handled, Panicked []Handled
	Published         int
	Observed          []Observation
	// Retried has the numbers of the records that an operator has made due.
	Retried []uint64
	// Released has those of the activities whose present attempt, if they have one, no longer counts.
	Released []uint64
	// Replied lists the deferred requests from outside that have got their answers.
	Replied []LateReply
	// PausesChanged says that an operator has paused or resumed something.
	PausesChanged bool
	Decided       Decided
	// HopsWithinKind counts the hops to other partitions of the same kind.
	HopsWithinKind int

	// The parts. Those with exported names have methods that a runner calls.
	Inbox     inbox
	Outbox    outbox
	Work      openWork
	Waiters   waiters
	Split     splitter
	timers    timers
	deferrals deferrals
	chain     chain
	expiry    expiry
	operator  operator
	importer  importer
	indexes   indexes.Keeper

	p         *Partition
	base      replica.State
	tx        *store.Tx // a fork of base
	level     uint32
	filling   bool
	allowance allowance

	requests int // so far
	size     int // of the entry, roughly
	edits    int // rises with each change of the entry

	keys   map[string]*keystates.Key // in the entry, which has each key once
	stored map[*passive]bool         // answers without an effect that the entry adds to sessions
	epoch  *epochs.Epoch             // nil until it is needed

	derived Derived
	told    told
}

// NewBatch returns a batch without requests.
func NewBatch(p *Partition, start Start) *Batch {
	base := start.State
	b := &Batch{
		Entry: &entry.Entry{Base: base.Last, TimeMs: max(start.TimeMs, base.TimeMs), Clock: start.Clock},
		p:     p, base: base, level: start.Level, filling: start.Filling, allowance: allowance{start.Budget, start.Growth},
		keys: map[string]*keystates.Key{},
	}
	b.tx = b.base.Tx().Fork()
	b.tx.Observe(b)
	b.Inbox, b.Outbox, b.Work, b.Waiters, b.Split = inbox{b}, outbox{b}, openWork{b}, waiters{Batch: b}, splitter{b}
	b.timers, b.deferrals, b.chain, b.expiry, b.operator, b.importer = timers{b}, deferrals{b}, chain{b}, expiry{b}, operator{b}, importer{b}
	b.indexes = b.survey().indexes()
	b.indexes.Host = host{b}
	return b
}

// Tx returns the state after the changes so far. What a job writes to its plain tables becomes part of the entry.
func (b *Batch) Tx() *store.Tx { return b.tx }

// Full reports whether the batch is to get no further request.
func (b *Batch) Full() bool {
	return b.size >= b.p.Low.Int(lowered.EntryBytes, batchBytes) || b.requests >= b.p.Low.Int(lowered.EntryRequests, batchRequests)
}

// Changes reports whether the entry has an effect. Otherwise all requests were reads.
func (b *Batch) Changes() bool { return entry.Changes(b.Entry) }

// After returns the state after the entry, once that has its id and its term.
//
// It continues from the batch's own changes, because making them again would cost a leader a quarter
// more time. Only items and parts are applied differently from how a batch writes them.
func (b *Batch) After() (replica.State, error) {
	e, state := b.Entry, b.base
	if len(e.Items)+len(e.Parts) > 0 {
		return state.Apply(e.Term, e)
	}
	*state.Tx() = b.tx.Result()
	last := reminders.Last.Get(b.base.Tx()) // without those that were added and taken out again
	if n := len(e.Added); n > 0 {
		last = e.Added[n-1].GetId().GetNumber()
	}
	reminders.Last.Set(state.Tx(), last)
	return state.Apply(e.Term, &entry.Entry{Id: e.Id, Base: e.Base, Term: e.Term, TimeMs: e.TimeMs, Clock: e.Clock, Share: e.Share, Closed: e.Closed, Answered: e.Answered})
}

// nowMs returns the partition's elapsed time, by which messages and activities are due.
func (b *Batch) nowMs() int64 { return b.Entry.Clock.GetElapsedMs() }

// edited notes a change of the entry that has a size.
func (b *Batch) edited(size int) {
	b.edits++
	b.size += size
}

// Change changes the messages, activities, events or holds.
func (b *Batch) Change(c *entry.Change) {
	b.edited(c.SizeVT())
	b.Entry.Effects = append(b.Entry.Effects, c)
	c.ApplyTo(b.tx)
}

func (b *Batch) setState(key string, state []byte) {
	k := b.keys[key]
	if k == nil {
		k = &keystates.Key{Key: key}
		b.keys[key], b.Entry.Keys = k, append(b.Entry.Keys, k)
	}
	b.edited(len(key) + len(state) - len(k.State))
	k.State = state
	keystates.Set(b.tx, k)
}

// join takes over what a turn has written to its own fork: items, and the records of plain tables.
func (b *Batch) join(fork *store.Tx, draft *items.Draft) {
	if len(draft.Changes())+len(fork.Changes()) == 0 {
		return
	}
	b.edited(draft.Written())
	b.tx.Join(fork)
	b.Entry.Items = append(b.Entry.Items, draft.Changes()...)
}

// fork returns the transaction of a turn's changes, and begins it if the turn has not.
func (b *Batch) fork(e *changes) *store.Tx {
	if e.tx == nil {
		e.tx = b.tx.Fork()
	}
	return e.tx
}

// Wrote implements store.Observer. It gives the entry what has been written to the plain tables of tx.
func (b *Batch) Wrote(bytes int) {
	b.edited(bytes)
	b.Entry.Records = b.tx.Changes()
}

// nextNumber returns the number for a new message, activity or event. After a restore or a repair it
// first begins an epoch, whose numbers are above those of the lost time unless the clock is behind.
func (b *Batch) nextNumber() uint64 {
	if b.epoch == nil {
		b.epoch = epochs.Present(b.tx)
	}
	if b.epoch == nil || b.epoch.GetOrigin() != b.p.Origin {
		b.beginEpoch()
	}
	return epochs.Last.Get(b.tx) + 1
}

func (b *Batch) beginEpoch() {
	microseconds := uint64(max(b.Entry.TimeMs, 0)) * 1000
	b.epoch = &epochs.Epoch{
		Id: b.p.Runner.RandomNumber() | 1, Origin: b.p.Origin, Floor: max(epochs.Last.Get(b.tx), microseconds),
		Previous: epochs.Present(b.tx).GetId(), PreviousLast: epochs.Last.Get(b.tx),
	}
	if old := epochs.Present(b.tx); old != nil && old.GetFloor() == b.epoch.Floor { // epochs are stored by it
		b.epoch.Floor++
	}
	b.Change(entry.Begin(b.epoch))
}

// clockMs returns the time on the clock of relative reminders, on which the time counts while the
// cluster is down.
func (b *Batch) clockMs() int64 { return b.nowMs() + b.Entry.Clock.GetMissedMs() }

// add gives a pending record a number, and adds it.
func (b *Batch) add(it *messages.Pending) {
	it.Number = b.nextNumber()
	b.Change(entry.Put(it))
}

// move is messages.Pending.Moved for a message that operators go on knowing under the same id.
func (b *Batch) move(it *messages.Pending, to messages.Place) *messages.Pending {
	moved := it.Moved(to)
	if b.hasWork() {
		moved.FirstNumber = it.Origin()
	}
	return moved
}

func (b *Batch) hasLevelRuns() bool { return b.level >= featurelevel.Runs }

func (b *Batch) hasLevelLifecycle() bool { return b.level >= featurelevel.Lifecycle }

// hasRuns reports whether the keys are the runs of a workflow, and all nodes know the rules for those.
func (b *Batch) hasRuns() bool { return b.hasLevelRuns() && b.p.Settings.Workflow.Is() }

// hasWork reports whether the entry may have what featurelevel.Work adds.
func (b *Batch) hasWork() bool { return b.level >= featurelevel.Work && b.Entry.Clock != nil }

func needsLevelWork(what string) *partition.Failed {
	return protocol.Failedf(partition.CodeUnavailable, "%s need feature level %d: upgrade or remove all older nodes", what, featurelevel.Work)
}
