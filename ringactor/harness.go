package ringactor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// Harness runs durable kinds in a test, without a cluster and with a clock that stands still until
// [Harness.Advance]. It is a [Node] for [Request], [Scan], queries, [Watch] and [Handler]:
//
//	h := ringactor.NewHarness(t, orders.With(ringactor.Activity(fakeCharge)), stock)
//	_, err := ringactor.Request[*pb.Placed](ctx, h, orders, "o-1", &pb.Place{})
//	h.Advance(time.Hour)
//
// A request returns when all messages and activities that follow from it are done, except for those
// that fail: they are tried again as the clock advances. Activities run one after the other on the
// caller's goroutine, without a timeout. An activity may call the harness, but from another goroutine
// only with its own context. The activities that follow from such a call run after it has returned.
//
// An activity that exceeds the [Rate] of its limit runs when the clock has advanced far enough.
//
// Nothing waits in a harness. A request whose deferred reply has not come by then fails with
// [ErrUnknownOutcome], and gets the reply when you repeat it with its id later.
//
// A watch ends after the last event so far. [NewHarnessWith] adds faults, and activities that take time. The
// harness has no actors or machine kinds; package testkit has. Safe for concurrent use.
type Harness struct {
	t      TestingT
	driver sync.Mutex // held by the call that runs activities
	mu     sync.Mutex // guards local, and is released while an activity runs
	local  *durable.Local
	test   boundary.Test
	system func() *actor.ActorSystem
}

// TestingT is what a [Harness] needs of a *testing.T.
type TestingT interface {
	Helper()
	Errorf(format string, args ...any)
	Context() context.Context
}

// NewHarness returns a harness whose kinds have no keys yet. Its clock is at the start of the year
// 2000, in UTC. It fails the test if a kind is invalid, if keys never come to rest, or if a workflow
// is not deterministic.
func NewHarness(t TestingT, kinds ...Kind) *Harness {
	t.Helper()
	return newHarness(t, time.Time{}, kinds)
}

func newHarness(t TestingT, start time.Time, kinds []Kind) *Harness {
	t.Helper()
	cfg := Config{NodeID: 1, Kinds: kinds}
	cfg.EnsureDefaults()
	faults := []error{cfg.Validate()}
	var configs []durable.Config
	for _, k := range withValues(kinds) {
		if k.handler == nil {
			faults = append(faults, fmt.Errorf("kind %q was not made by Durable", k.Name))
			continue
		}
		configs = append(configs, durable.Config{Group: partition.Group{Kind: k.Name}, Handler: k.handler, IDRetention: k.idRetention, Settings: k.settings})
	}
	if err := errors.Join(faults...); err != nil {
		t.Errorf("NewHarness: %v", err)
	}
	if start.IsZero() {
		start = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	system := sync.OnceValue(func() *actor.ActorSystem { return actor.NewActorSystem() })
	h := &Harness{t: t, local: durable.NewLocal(start, configs), system: system}
	h.test = boundary.Test{Fail: func(text string) { t.Errorf("%s", text) }, Remark: h.log}
	harness.ReportTo(h.local, h.test)
	return h
}

func (h *Harness) log(text string) {
	if t, ok := h.t.(interface{ Logf(string, ...any) }); ok {
		t.Logf("%s", text)
	}
}

// Now returns the time of the clock.
func (h *Harness) Now() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.local.Now()
}

// Advance moves the clock forward. Reminders and further attempts happen on the way, each at its
// time.
func (h *Harness) Advance(d time.Duration) {
	h.t.Helper()
	defer h.drive(h.t.Context())()
	h.advance(d)
}

// drive waits until the other calls and their activities are done, unless the caller is one of those
// activities.
func (h *Harness) drive(ctx context.Context) (release func()) {
	if harness.IsFromActivity(ctx, &h.mu) {
		h.mu.Lock()
		return h.mu.Unlock
	}
	h.driver.Lock()
	h.mu.Lock()
	return func() {
		h.mu.Unlock()
		h.driver.Unlock()
	}
}

func (h *Harness) advance(d time.Duration) {
	h.t.Helper()
	ctx := context.WithValue(h.t.Context(), harnessKey{}, h)
	if err := h.local.Advance(harness.WithLock(ctx, &h.mu), d); err != nil {
		h.t.Errorf("the harness gave up: %v", err)
	}
}

// Stuck describes what an operator would have to look at, one line each: dead letters, and the
// messages, activities and reminders whose last attempt has failed. It also names the likely mistakes of
// workflows, such as a step that has got the result of an earlier step's child.
func (h *Harness) Stuck() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.local.Stuck()
}

// System makes the harness a [Node]. The system has no actors, and doesn't reach the kinds.
func (h *Harness) System() *actor.ActorSystem { return h.system() }

func (h *Harness) request(ctx context.Context, k Kind, key string, message proto.Message, options []RequestOption) (proto.Message, error) {
	kind := k.Name
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: the request to %s/%s was not sent: %w", ErrUnavailable, kind, key, err)
	}
	defer h.drive(ctx)()
	return h.withFaults(ctx, boundary.Actor{Kind: kind, Key: key}, message, func() (proto.Message, error) { return h.send(ctx, kind, key, message, options) })
}

func (h *Harness) send(ctx context.Context, kind, key string, message proto.Message, options []RequestOption) (proto.Message, error) {
	answer, err := harness.AsCaller(ctx, h.local, func() (proto.Message, error) { return router.RequestLocal(h.local, kind, key, message, options...) })
	h.advance(0)
	if deferred, ok := answer.(*protocol.Deferred); ok {
		answer, err = router.RequestLocal(h.local, kind, key, &protocol.AwaitReply{Token: deferred.GetToken()})
	}
	if _, open := answer.(*protocol.Deferred); open {
		return nil, fmt.Errorf("%w: %s: repeat it with the same request id", ErrUnknownOutcome, protocol.StillDeferred(kind, key))
	}
	return answer, err
}
