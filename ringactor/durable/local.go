package durable

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// maxLocalSteps ends a [Local] whose keys never come to rest.
const maxLocalSteps = 1_000_000

// Local runs kinds on the caller's goroutine, with one partition each and without replicas. It
// evaluates the same batches as a server. ringactor.Harness is its API.
type Local struct {
	kinds   map[string]*localKind
	cluster effects.Cluster
	nowMs   int64
	random  *rand.Rand
	number  uint64 // of the last request
}

type localKind struct {
	cfg    Config
	around surroundings
	state  State
	router router
}

// NewLocal returns kinds without keys, whose clock is at a time. It reads Group.Kind, Handler,
// IDRetention and Settings of each configuration.
func NewLocal(now time.Time, kinds []Config) *Local {
	l := &Local{kinds: map[string]*localKind{}, nowMs: now.UnixMilli(), random: rand.New(rand.NewPCG(1, 1))} //nolint:gosec // tests replay
	for _, cfg := range kinds {
		around := surroundings{settings: cfg.Settings.WithDefaults(), cluster: &l.cluster, runner: l}
		l.kinds[cfg.Group.Kind] = &localKind{cfg: cfg, around: around, router: router{node: 1, incarnation: 1}}
	}
	l.cluster.SetDirectory(localDirectory{l})
	return l
}

type localDirectory struct{ l *Local }

func (d localDirectory) Kind(name string) effects.Kind {
	if d.l.kinds[name] == nil {
		return effects.Kind{}
	}
	return effects.Kind{ID: 1, Partitions: 1}
}

func (d localDirectory) Absent(name string, _ uint64) bool { return d.l.kinds[name] == nil }

func (localDirectory) Partition(string, uint32) effects.Partition { return effects.Partition{} }

func (localDirectory) Index() uint64 { return 0 }

func (l *Local) randomNumber() uint64 { return l.random.Uint64() }
func (l *Local) beginTurn(*request)   {}
func (l *Local) timeIsUp() bool       { return false }

func (l *Local) newActivityID() string {
	return fmt.Sprintf("%016x%016x", l.random.Uint64(), l.random.Uint64())
}

// Now returns the time of the clock.
func (l *Local) Now() time.Time { return time.UnixMilli(l.nowMs) }

// commit evaluates one batch of a kind, and applies its entry.
func (l *Local) commit(k *localKind, fill func(*batch)) {
	b := newBatch(k.state, k.cfg.Handler, l.Now())
	b.entry.Id, b.entry.Clock = k.state.last+1, &Clock{ElapsedMs: l.nowMs, WallMs: l.nowMs}
	b.around = &k.around
	if k.cfg.IDRetention != 0 {
		b.retention = k.cfg.IDRetention
	}
	b.dropOldEvents()
	fill(b)
	k.state, _ = k.state.Apply(0, b.entry) // it was made for this state
}

// Request evaluates a request, but nothing that follows from it. An empty key means the runtime's.
func (l *Local) Request(kind, key string, message *anypb.Any, id []byte) *Reply {
	k := l.kinds[kind]
	q := &Request{Key: key, Message: message, Id: id}
	switch {
	case k == nil:
		return &Reply{Failed: failedf(partition.CodeNotFound, "there is no durable kind %q, the request had no effect", kind)}
	case key != "" && (len(message.GetValue()) > MaxMessage || len(id) > MaxRequestID):
		return &Reply{Failed: tooLong(q)}
	}
	if len(id) > 0 {
		l.commit(k, func(*batch) {}) // it forgets the ids that are too old
	}
	l.number++
	k.router.answered = l.number - 1
	k.router.passives.forget(k.router.answered)
	var reply *Reply
	l.commit(k, func(b *batch) {
		reply = b.evaluate(&request{router: &k.router, number: l.number, key: key, message: message, id: id, ofRuntime: isOfRuntime(key, message)})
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
			l.nowMs = end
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
	offer := func(k *localKind, due int64, fill func(*batch)) {
		if due < atMs {
			atMs, step = due, func() { l.commit(k, fill) }
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		k := l.kinds[name]
		state := k.state.effectState()
		for it := range state.Outgoing(0) {
			if l.canSend(k, it) {
				return math.MinInt64, func() { l.send(k, it) }
			}
			break
		}
		if it := firstItem(state, effects.InboxLane); it != nil {
			offer(k, it.GetDueMs(), func(b *batch) { b.retryInbox(&request{key: it.GetKey()}, it.GetNumber()) })
		}
		for lane := range state.ActivityLanes() {
			it := firstItem(state, lane)
			offer(k, it.GetDueMs(), func(b *batch) { b.conclude(&request{}, it, runActivity(ctx, &k.around.settings, it)) })
		}
		for _, relative := range [...]bool{false, true} {
			if r := k.state.nextDue(relative); r != nil {
				offer(k, r.GetId().GetDueMs(), func(b *batch) { b.remind(&request{key: r.GetKey(), reminder: r.GetId()}) })
			}
		}
	}
	return atMs, step
}

func firstItem(state *effects.State, lane string) *effects.Item {
	for number := range state.Scheduled(lane) {
		return state.Item(number)
	}
	return nil
}

// canSend reports whether a message will leave the outbox.
func (l *Local) canSend(from *localKind, it *effects.Item) bool {
	if to := l.kinds[it.GetOtherKind()]; to != nil {
		return hasRoom(to.state.effectState(), effects.Inbox)
	}
	return hasRoom(from.state.effectState(), effects.Inbox) && hasRoom(from.state.effectState(), effects.DeadLetters)
}

func (l *Local) send(from *localKind, it *effects.Item) {
	to := l.kinds[it.GetOtherKind()]
	if to == nil {
		l.commit(from, func(b *batch) { b.giveUp(it.GetOtherKind(), localDirectory{l}) })
		return
	}
	delivery := &effects.Deliver{Kind: from.cfg.Group.Kind, Epoch: from.state.effectState().Epoch(), Messages: []*effects.Item{it}}
	l.commit(to, func(b *batch) { b.deliver(&request{}, delivery) })
	l.commit(from, func(b *batch) { b.change(effects.Remove(it.GetNumber())) })
}

// Stuck describes the dead letters, and the messages, activities and reminders that have failed.
func (l *Local) Stuck() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(l.kinds)) {
		state := l.kinds[name].state
		for it := range state.effectState().Items(0) {
			what := map[effects.Place]string{effects.Inbox: "message", effects.Activities: "activity", effects.DeadLetters: "dead letter"}[it.GetPlace()]
			if it.GetError() != "" {
				lines = append(lines, fmt.Sprintf("%s %q: %s %s: %s", name, it.GetKey(), what, it.GetMessage().MessageName(), it.GetError()))
			}
		}
		for r := range state.remindersFrom(firstDue) {
			if r.GetFailures() > 0 {
				lines = append(lines, fmt.Sprintf("%s %q: reminder %s has failed %d times", name, r.GetKey(), r.GetMessage().MessageName(), r.GetFailures()))
			}
		}
	}
	return lines
}

// Serve answers a request of the runtime.
func (l *Local) Serve(kind string, request proto.Message) (proto.Message, error) {
	reply := l.Request(kind, "", consensus.Pack(request), nil)
	if reply.GetFailed() != nil {
		return nil, reply.GetFailed().AsError()
	}
	return consensus.Unpack(reply.GetMessage())
}
