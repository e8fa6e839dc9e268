package turn

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// maxLocalSteps ends a [Local] whose keys never come to rest.
const maxLocalSteps = 1_000_000

// LocalKindID is the id of every kind in a [Local].
const LocalKindID = 1

// Local runs kinds on the caller's goroutine, with one partition each and without replicas. It
// evaluates the same batches as a server. ringactor.Harness is its API.
type Local struct {
	kinds     map[string]*localKind
	nowMs     int64
	startedMs int64
	number    uint64 // of the last request
	level     uint32 // the feature level
	from      localCaller
	// running is the activity that is being run. One that calls back must not start further ones.
	running  *localAttempt
	attempts []*localAttempt           // the one that runs, and those that sleep
	windows  map[string]*limits.Window // by the name of the limit
	test     boundary.Test
	remarks  []string
	print    func(line string)
}

type localKind struct {
	Partition
	state  replica.State
	caller Caller

	waking []string // keys that have waiters
}

// NewLocal returns kinds without keys, whose clock is at a time. It reads Group.Kind, Handler,
// IDRetention and Settings of each partition.
func NewLocal(now time.Time, kinds []Partition) *Local {
	l := &Local{kinds: map[string]*localKind{}, nowMs: now.UnixMilli(), startedMs: now.UnixMilli(), level: math.MaxUint32, windows: map[string]*limits.Window{}}
	runner := localRunner{l, rand.New(rand.NewPCG(1, 1))} //nolint:gosec // tests replay
	ReportTo(l, boundary.Test{Fail: func(string) {}, Remark: func(string) {}})
	for _, p := range kinds {
		p.Test = &l.test
		p.Directory, p.Decoding, p.Runner = func() keymap.Directory { return localDirectory{l} }, &atomic.Int64{}, runner
		l.kinds[p.Group.Kind] = &localKind{Partition: p, caller: Caller{Node: 1, Incarnation: 1}}
	}
	for _, p := range kinds {
		l.beginTerm(l.kinds[p.Group.Kind])
	}
	return l
}

// ReportTo names the test in which a Local runs. [Local.Stuck] has the remarks, too.
func ReportTo(l *Local, test boundary.Test) {
	l.test, l.print = test, test.Remark
	l.test.Remark = func(text string) {
		l.remarks = append(l.remarks, text)
		test.Remark(text)
	}
}

// beginTerm starts the jobs of a kind, and takes one step of each that is due.
func (l *Local) beginTerm(k *localKind) {
	k.Jobs.Reset()
	for task, wait := range l.planned(k) {
		if wait <= 0 {
			l.step(k, task)
		}
	}
}

func (l *Local) planned(k *localKind) iter.Seq2[*Task, time.Duration] {
	return k.Jobs.Planned(&Survey{Partition: &k.Partition, Tx: k.state.Tx(), Share: k.state.Share, Last: k.state.Last, Level: l.level, ElapsedMs: l.nowMs}, l.uptime())
}

func (l *Local) uptime() time.Duration { return time.Duration(l.nowMs-l.startedMs) * time.Millisecond }

// step takes the next step of a job. As on a leader, one that changes nothing has no entry.
func (l *Local) step(k *localKind, task *Task) {
	b := l.newBatch(k)
	b.Run(&Request{Job: func(b *Batch, r *Request) {
		next, rest := task.Begin().Step(b, r)
		task.End(next, l.uptime()+rest.Pause)
	}})
	if b.Changes() {
		l.apply(k, b)
	}
}

type localDirectory struct{ l *Local }

func (d localDirectory) Kind(name string) keymap.Kind {
	if d.l.kinds[name] == nil {
		return keymap.Kind{}
	}
	return keymap.Kind{ID: LocalKindID, Partitions: 1}
}

func (d localDirectory) Absent(name string, _ uint64) bool { return d.l.kinds[name] == nil }

func (localDirectory) Partition(string, uint32) keymap.Partition { return keymap.Partition{} }

func (localDirectory) AbsentSince(string) time.Duration { return 0 }

func (localDirectory) Deletions() uint64 { return 0 }

func (localDirectory) Regrouped() uint64 { return 0 }

func (localDirectory) Config(string) ([]byte, uint64) { return nil, 0 }

func (localDirectory) Index() uint64 { return 0 }

type localRunner struct {
	l      *Local
	random *rand.Rand
}

func (r localRunner) RandomNumber() uint64 { return r.random.Uint64() }

func (r localRunner) NewActivityID() string {
	return fmt.Sprintf("%016x%016x", r.random.Uint64(), r.random.Uint64())
}

func (localRunner) AdmitsPrepare(_ PrepareLine, _ string, _, _ time.Duration) bool { return true }

func (localRunner) BeginTurn(*Request)                   {}
func (localRunner) TimeIsUp() bool                       { return false }
func (localRunner) DescribeLoad(*protocol.Stats)         {}
func (localRunner) Claim(*messages.Pending, uint64) bool { return true }
func (localRunner) HandedOver(*protocol.Handover)        {}
func (localRunner) OtherQueues() int64                   { return 0 }
func (localRunner) Drains(*store.Tx) bool                { return false }
func (localRunner) IsCrowded(*messages.Pending) bool     { return false }
func (localRunner) ErrorOf(*reminders.Reminder) string   { return "" }

func (localRunner) RunsOn(uint64) (uint64, bool) { return 0, false }
func (localRunner) Reported(_, _ uint64, _ bool) {}
func (localRunner) SendsRemoved() bool           { return false }
func (localRunner) ClaimsExamined() uint64       { return 0 }

// AllHaveReached is true because there is no other partition.
func (localRunner) AllHaveReached(*unique.Declaration) bool { return true }

// BacklogOf leaves out the inbox, because a Local doesn't tell senders of it.
func (localRunner) BacklogOf(tx *store.Tx, place messages.Place) messages.Backlog {
	if place == messages.Inbox {
		return messages.Backlog{}
	}
	return messages.BacklogOf(tx, place)
}

// IsLocal reports whether a turn runs in a [Local], and so in a test.
func IsLocal(t *Turn) bool {
	if t.invoker == nil {
		return false
	}
	_, local := t.invoker.p.Runner.(localRunner)
	return local
}

// Now returns the time of the clock.
func (l *Local) Now() time.Time { return time.UnixMilli(l.nowMs) }

// Stall moves the clock by d and does nothing that is due, as if the cluster were down.
func Stall(l *Local, d time.Duration) { l.nowMs += d.Milliseconds() }

// SetLevel sets the feature level of the following turns, as if the cluster had older nodes.
func SetLevel(l *Local, level uint32) { l.level = level }

// Deploy gives a kind another program, as if its leader had changed, and takes the first step of its jobs.
func Deploy(l *Local, kind string, handler Handler, s settings.Settings) {
	k := l.kinds[kind]
	k.Handler, k.Settings = handler, s.WithDefaults()
	l.beginTerm(k)
}

// commit evaluates one batch of a kind, and applies its entry.
func (l *Local) commit(k *localKind, fill func(*Batch)) {
	b := l.newBatch(k)
	b.Run(&Request{Job: func(b *Batch, _ *Request) { fill(b) }})
	l.apply(k, b)
}

func (l *Local) newBatch(k *localKind) *Batch {
	b := NewBatch(&k.Partition, Start{State: k.state, TimeMs: l.nowMs, Clock: &entry.Clock{ElapsedMs: l.nowMs, WallMs: l.nowMs}, Level: l.level})
	b.Entry.Id = k.state.Last + 1
	b.Events.DropOldEvents()
	return b
}

func (l *Local) apply(k *localKind, b *Batch) {
	for _, key := range b.Waiters.TakeTouched() {
		if !b.Gate().IsLocked(key) && b.Waiters.HasWaiters(key) {
			k.waking = append(k.waking, key)
		}
	}
	k.state, _ = b.After() // it was made for this state
	l.printLogged(b)
	if b.Operator.PausesChanged {
		k.Jobs.NotePauses()
	}
	for _, a := range l.attempts {
		if a.kind == k && slices.Contains(b.Work.Released, a.activity.GetNumber()) {
			a.cancel(nil)
		}
	}
}

// Request evaluates a request, but nothing that follows from it. An empty key means the runtime's.
func (l *Local) Request(kind, key string, message *anypb.Any, id []byte) *protocol.Reply {
	k := l.kinds[kind]
	q := &protocol.Request{Key: key, Message: message, Id: id}
	switch {
	case k == nil:
		return &protocol.Reply{Failed: protocol.Failedf(partition.CodeNotFound, "there is no durable kind %q, the request had no effect", kind)}
	case key != "" && (len(message.GetValue()) > protocol.MaxSizeOf(key, message) || len(id) > protocol.MaxRequestID):
		return &protocol.Reply{Failed: protocol.TooLong(q)}
	}
	if len(id) > 0 {
		l.commit(k, func(*Batch) {}) // it forgets the ids that are too old
	}
	for k.Settings.ExpireAfter > 0 && l.newBatch(k).Waiters.IsCatchingUp(key) {
		l.commit(k, func(b *Batch) { b.Waiters.Wake(&Request{Key: key}) })
	}
	l.number++
	k.caller.Answered = l.number - 1
	k.caller.Passives.Forget(k.caller.Answered)
	var reply *protocol.Reply
	l.commit(k, func(b *Batch) {
		reply = b.evaluate(&Request{
			Caller: &k.caller, Number: l.number, Key: key, Message: message, ID: id, OfRuntime: protocol.IsOfRuntime(key, message),
			Trace: l.from.trace, Principal: l.from.principal,
		})
	})
	return reply
}

// Advance moves the clock by d, and does all that is due until then, each at its time. Activities
// run one after the other, with ctx. It returns an error if the keys don't come to rest.
func (l *Local) Advance(ctx context.Context, d time.Duration) error {
	end := l.nowMs + max(d, 0).Milliseconds()
	for range maxLocalSteps {
		at, step := l.next(ctx)
		if at > end {
			l.nowMs = max(l.nowMs, end) // an activity may have moved the clock
			return nil
		}
		l.nowMs = max(l.nowMs, at)
		step()
	}
	return fmt.Errorf("the keys have not come to rest after %d turns, at %v", maxLocalSteps, l.Now().UTC())
}

// next returns the step that is due first. Messages come before all that is due at the same time.
func (l *Local) next(ctx context.Context) (atMs int64, step func()) {
	atMs = math.MaxInt64
	offer := func(k *localKind, due int64, fill func(*Batch)) {
		if due < atMs {
			atMs, step = due, func() { l.commit(k, fill) }
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		k := l.kinds[name]
		tx := k.state.Tx()
		for it := range messages.Outgoing(tx, 0) {
			if l.canSend(k, it) {
				return math.MinInt64, func() { l.send(k, it) }
			}
			break
		}
		if len(k.waking) > 0 {
			offer(k, l.nowMs, func(b *Batch) {
				b.Waiters.Wake(&Request{Key: k.waking[0]})
				k.waking = k.waking[1:]
			})
		}
		if it := messages.FirstScheduled(tx, messages.InboxLane); it != nil {
			offer(k, it.GetDueMs(), func(b *Batch) { b.Inbox.RetryInbox(&Request{Key: it.GetKey()}, it.GetNumber()) })
		}
		for deadlineMs, position := range awaited.Deadlines(tx) {
			offer(k, deadlineMs, func(b *Batch) { b.Work.Expire(&Request{}, position) })
			break
		}
		for lane := range messages.ActivityLanes(tx) {
			if it := l.nextToStart(k, lane); it != nil && l.startMs(k, it) < atMs && l.running == nil && !awaited.For(tx, it).IsOverdue(l.nowMs) {
				atMs, step = l.startMs(k, it), func() { l.runActivity(ctx, k, it) }
			}
		}
		for _, relative := range [...]bool{false, true} {
			if r := reminders.Next(tx, relative); r != nil {
				offer(k, r.GetId().GetDueMs(), func(b *Batch) { b.due.remind(&Request{Key: r.GetKey(), Reminder: r.GetId()}) })
			}
		}
		for task, wait := range l.planned(k) {
			if due := l.nowMs + (wait + time.Millisecond - 1).Milliseconds(); due < atMs {
				atMs, step = due, func() { l.step(k, task) }
			}
		}
	}
	for _, a := range l.attempts {
		if due := a.dueMs(l.nowMs); due < atMs && l.running == nil {
			atMs, step = due, func() { l.proceed(a) }
		}
	}
	return atMs, step
}

// canSend reports whether a message will leave the outbox.
func (l *Local) canSend(from *localKind, it *messages.Pending) bool {
	return l.kinds[it.GetOtherKind()] != nil || it.GetCall() || messages.HasRoom(from.state.Tx(), messages.DeadLetters)
}

func (l *Local) send(from *localKind, it *messages.Pending) {
	to := l.kinds[it.GetOtherKind()]
	if to == nil {
		l.commit(from, func(b *Batch) { b.UnknownKinds.GiveUp(it.GetOtherKind(), localDirectory{l}) })
		return
	}
	delivery := &messages.Deliver{Kind: from.Group.Kind, Epoch: epochs.Present(from.state.Tx()), Messages: []*messages.Pending{it}}
	l.commit(to, func(b *Batch) { b.Inbox.deliver(&Request{}, delivery) })
	l.commit(from, func(b *Batch) { b.Change(entry.Remove(it.GetNumber())) })
}

// Stuck describes the dead letters, and the messages, activities and reminders that have failed. The
// remarks of workflows follow.
func (l *Local) Stuck() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		state := l.kinds[name].state
		for it := range messages.Kept(state.Tx(), 0) {
			what := map[messages.Place]string{messages.Inbox: "message", messages.Activities: "activity", messages.DeadLetters: "dead letter"}[it.GetPlace()]
			if it.GetError() != "" {
				lines = append(lines, fmt.Sprintf("%s %q: %s %s: %s", name, it.GetKey(), what, it.GetMessage().MessageName(), it.GetError()))
			}
		}
		for r := range reminders.From(state.Tx(), nil) {
			if r.GetFailures() > 0 {
				lines = append(lines, fmt.Sprintf("%s %q: reminder %s has failed %d times", name, r.GetKey(), r.GetMessage().MessageName(), r.GetFailures()))
			}
		}
	}
	return append(lines, l.remarks...)
}

// Serve answers a request of the runtime.
func (l *Local) Serve(kind string, request proto.Message) (proto.Message, error) {
	reply := l.Request(kind, "", consensus.Pack(request), nil)
	if reply.GetFailed() != nil {
		return nil, reply.GetFailed().AsError()
	}
	return consensus.Unpack(reply.GetMessage())
}
