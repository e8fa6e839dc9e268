// Package harness is the engine of ringactor.Harness. It takes the place of leaders, replicas and the network, so that
// a test can run durable kinds in virtual time.
//
// Apps see [Local] as durable.Local, so its methods are public API. Whatever only the runtime needs is a function.
package harness

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxSteps is the number of steps after which [Local.Advance] gives up, because the keys keep making new work.
const maxSteps = 1_000_000

// KindID is the id of every kind in a [Local].
const KindID = 1

// Local runs kinds on the caller's goroutine, with one partition each and without replicas. It
// evaluates the same batches as a server. ringactor.Harness is its API.
type Local struct {
	kinds     map[string]*Kind
	nowMs     int64
	startedMs int64
	number    uint64 // of the last request
	from      localCaller
	random    *rand.PCG
	// running is the attempt whose function is executing. If that calls the harness, no further attempt may start.
	running  *localAttempt
	attempts []*localAttempt           // the running attempt, and those that sleep in virtual time
	windows  map[string]*limits.Window // the recent starts under each rate limit, by its name
	test     boundary.Test
	remarks  []string
	print    func(line string)
}

// NewLocal returns a Local whose kinds have no keys yet, and whose clock starts at now. It reads Group.Kind, Handler,
// IDRetention and Settings of each partition.
func NewLocal(now time.Time, kinds []turn.Partition) *Local {
	l := &Local{kinds: map[string]*Kind{}, nowMs: now.UnixMilli(), startedMs: now.UnixMilli(), windows: map[string]*limits.Window{}}
	l.random = rand.NewPCG(1, 1)
	shared := runner{l, rand.New(l.random)} //nolint:gosec // tests replay
	ReportTo(l, boundary.Test{Fail: func(string) {}, Remark: func(string) {}})
	for _, p := range kinds {
		p.Test, p.InHarness = &l.test, true
		p.Directory, p.Decoding, p.Runner = func() keymap.Directory { return directory{l} }, &atomic.Int64{}, shared
		l.kinds[p.Group.Kind] = &Kind{Partition: p, Caller: turn.Caller{Node: 1, Incarnation: 1}, local: l}
	}
	for _, p := range kinds {
		l.kinds[p.Group.Kind].beginTerm()
	}
	return l
}

// ReportTo connects a Local to the test in which it runs. What is passed to test.Remark is also kept for [Local.Stuck].
func ReportTo(l *Local, test boundary.Test) {
	l.test, l.print = test, test.Remark
	l.test.Remark = func(text string) {
		l.remarks = append(l.remarks, text)
		test.Remark(text)
	}
}

func (l *Local) uptime() time.Duration { return time.Duration(l.nowMs-l.startedMs) * time.Millisecond }

// Now returns the virtual time.
func (l *Local) Now() time.Time { return time.UnixMilli(l.nowMs) }

// Stall moves the clock by d and does nothing that is due, as if the cluster were down.
func Stall(l *Local, d time.Duration) { l.nowMs += d.Milliseconds() }

// KindNames returns the names of all kinds in alphabetical order.
func KindNames(l *Local) []string { return slices.Sorted(maps.Keys(l.kinds)) }

// Resume replaces the time and the states of kinds, as if the cluster had started again on stored data.
func Resume(l *Local, now time.Time, states map[string]replica.State) {
	l.nowMs = now.UnixMilli()
	l.random.Seed(2, 2) // another harness has drawn the ids in the states
	for name, k := range l.kinds {
		if state, ok := states[name]; ok {
			k.State = state
		}
		k.Caller.Incarnation++
		k.Jobs.Reset()
	}
}

// Deploy replaces the handler and the settings of a kind, as if a new version of the app had become its leader. It
// restarts the kind's background jobs.
func Deploy(l *Local, kind string, handler turn.Handler, s settings.Settings) {
	k := l.kinds[kind]
	k.Handler, k.Settings = handler, s.WithDefaults()
	k.beginTerm()
}

// Request evaluates a request, but leaves the messages, reminders and activities that it causes to [Local.Advance]. An
// empty key addresses the partition itself.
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
		k.Commit(func(*turn.Batch) {}) // applying an empty entry removes the request ids that have expired
	}
	for k.Settings.ExpireAfter > 0 && k.newBatch().Waiters.IsCatchingUp(key) {
		k.Commit(func(b *turn.Batch) { b.Waiters.Wake(&turn.Request{Key: key}) })
	}
	l.number++
	k.Caller.Answered = l.number - 1
	k.Caller.Passives.Forget(k.Caller.Answered)
	var reply *protocol.Reply
	k.Commit(func(b *turn.Batch) {
		reply = b.Run(&turn.Request{
			Caller: &k.Caller, Number: l.number, Key: key, Message: message, ID: id, OfRuntime: protocol.IsOfRuntime(key, message),
			Trace: l.from.trace, Principal: l.from.principal,
		})
	})
	return reply
}

// Advance moves the clock by d, and does all that is due until then, each at its time. Activities
// run one after the other, with ctx. It returns an error if the keys don't come to rest.
func (l *Local) Advance(ctx context.Context, d time.Duration) error {
	end := l.nowMs + max(d, 0).Milliseconds()
	for range maxSteps {
		at, step := l.next(ctx)
		if at > end {
			l.nowMs = max(l.nowMs, end) // an activity may have moved the clock
			return nil
		}
		l.nowMs = max(l.nowMs, at)
		step()
	}
	return fmt.Errorf("the keys have not come to rest after %d turns, at %v", maxSteps, l.Now().UTC())
}

// next returns the step that is due first. Messages come before all that is due at the same time.
func (l *Local) next(ctx context.Context) (atMs int64, step func()) {
	atMs = math.MaxInt64
	offer := func(k *Kind, due int64, fill func(*turn.Batch)) {
		if due < atMs {
			atMs, step = due, func() { k.Commit(fill) }
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		k := l.kinds[name]
		tx := k.State.Tx()
		for it := range messages.Outgoing(tx, 0) {
			if l.canSend(k, it) {
				return math.MinInt64, func() { l.send(k, it) }
			}
			break
		}
		if len(k.waking) > 0 {
			offer(k, l.nowMs, func(b *turn.Batch) {
				b.Waiters.Wake(&turn.Request{Key: k.waking[0]})
				k.waking = k.waking[1:]
			})
		}
		if it := messages.FirstScheduled(tx, messages.InboxLane); it != nil {
			offer(k, it.GetDueMs(), func(b *turn.Batch) { b.Inbox.RetryInbox(&turn.Request{Key: it.GetKey()}, it.GetNumber()) })
		}
		for deadlineMs, position := range messages.Deadlines(tx) {
			offer(k, deadlineMs, func(b *turn.Batch) { b.Work.Expire(&turn.Request{}, position) })
			break
		}
		for lane := range messages.ActivityLanes(tx) {
			if it := l.nextToStart(k, lane); it != nil && l.startMs(k, it) < atMs && l.running == nil && !messages.AwaitedFor(tx, it).IsOverdue(l.nowMs) {
				atMs, step = l.startMs(k, it), func() { l.runActivity(ctx, k, it) }
			}
		}
		for _, relative := range [...]bool{false, true} {
			if r := reminders.Next(tx, relative); r != nil && r.GetId().GetDueMs() < atMs {
				atMs, step = r.GetId().GetDueMs(), func() { k.run(&turn.Request{Key: r.GetKey(), Reminder: r.GetId()}) }
			}
		}
		for task, wait := range k.Planned() {
			if due := l.nowMs + (wait + time.Millisecond - 1).Milliseconds(); due < atMs {
				atMs, step = due, func() { k.Step(task) }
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

// canSend reports whether a message can leave the outbox. It can't if it would become a dead letter, and those have no room.
func (l *Local) canSend(from *Kind, it *messages.Pending) bool {
	return l.kinds[it.GetOtherKind()] != nil || it.GetCall() || messages.HasRoom(from.State.Tx(), messages.DeadLetters)
}

func (l *Local) send(from *Kind, it *messages.Pending) {
	to := l.kinds[it.GetOtherKind()]
	if to == nil {
		from.Commit(func(b *turn.Batch) { b.UnknownKinds.GiveUp(it.GetOtherKind(), directory{l}) })
		return
	}
	delivery := &messages.Deliver{Kind: from.Group.Kind, Epoch: epochs.Present(from.State.Tx()), Messages: []*messages.Pending{it}}
	to.Commit(func(b *turn.Batch) { b.Inbox.Deliver(&turn.Request{}, delivery) })
	from.Commit(func(b *turn.Batch) { b.Change(entry.Remove(it.GetNumber())) })
}

// Stuck describes the dead letters, and the messages, activities and reminders that have failed. The
// remarks of workflows follow.
func (l *Local) Stuck() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		state := l.kinds[name].State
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

// Serve answers a request that is addressed to a kind's partition and not to a key, such as an operator's command or a query.
func (l *Local) Serve(kind string, request proto.Message) (proto.Message, error) {
	reply := l.Request(kind, "", consensus.Pack(request), nil)
	if reply.GetFailed() != nil {
		return nil, reply.GetFailed().AsError()
	}
	return consensus.Unpack(reply.GetMessage())
}

// localCaller is the sender of the requests that a Local evaluates.
type localCaller struct {
	trace     actors.TraceContext
	principal string
}

// AsCaller calls send. The requests that it makes to the Local carry the baggage and the principal of ctx.
func AsCaller(ctx context.Context, l *Local, send func() (proto.Message, error)) (proto.Message, error) {
	principal, err := callctx.PrincipalOf(ctx)
	if err != nil {
		return nil, protocol.Invalid("%v", err)
	}
	l.from = localCaller{actors.TraceContext("").WithBaggage(callctx.BaggageOf(ctx)), principal}
	defer func() { l.from = localCaller{} }()
	return send()
}
