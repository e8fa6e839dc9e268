package leader

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// working is a server whose keys start as many activities as a request says. Each activity gets its key.
type working struct {
	*solo
	results map[string]int // by key
}

func newWorking(t *testing.T, a settings.Activity, run func(ctx context.Context, key string) error) *working {
	w := &working{results: map[string]int{}}
	a.Message = wrapperspb.String("").ProtoReflect().Type()
	a.Run = func(ctx context.Context, _ string, m proto.Message) (proto.Message, error) {
		return nil, run(ctx, m.(*wrapperspb.StringValue).GetValue())
	}
	w.solo = newSolo(t, options{Handler: w.handle, Settings: settings.Settings{Activities: []settings.Activity{a}}})
	return w
}

func (w *working) handle(t *turn.Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
	count, isRequest := message.(*wrapperspb.Int64Value)
	for range count.GetValue() {
		t.Run(wrapperspb.String(t.Key()))
	}
	if !isRequest {
		w.results[t.Key()]++
	}
	return state, nil, nil
}

func (w *working) start(key string, count int64) { w.run(w.request(key, "", wrapperspb.Int64(count))) }

func TestAKeyWithManyActivitiesDoesNotStarveAnother(t *testing.T) {
	var running, most int
	w := newWorking(t, settings.Activity{}, func(ctx context.Context, key string) error {
		running++
		defer func() { running-- }()
		most = max(most, running)
		if key != "quick" {
			return live.Sleep(ctx, nil, time.Hour)
		}
		return live.Sleep(ctx, nil, 10*ms)
	})
	w.start("hanging", 64)
	w.start("quick", 100)
	w.RunFor(2 * time.Second)
	if w.results["quick"] != 100 {
		t.Errorf("%d of 100 quick activities have ended", w.results["quick"])
	}
	for key := range 30 {
		w.start(fmt.Sprint("hanging", key), 2)
	}
	if most != 16 || running != 16 {
		t.Errorf("%d run, and at most %d did, want 16", running, most)
	}
}

func TestAReservedPlaceGoesToAnIdleKeyOfABusyTenant(t *testing.T) {
	l := &lane{limit: 4, reserved: 1, tenants: map[string]*laneTenant{}}
	l.count(&messages.Pending{Tenant: "small", Key: "a"}, 1)
	l.count(&messages.Pending{Tenant: "large", Key: "b"}, 2)
	l.later.Push(&scheduled{tenant: "small", key: "a", number: 1})
	l.later.Push(&scheduled{tenant: "large", key: "c", number: 2})
	l.promote(0)
	if first, second := l.next(), l.next(); first == nil || first.key != "c" || second != nil {
		t.Errorf("%+v and %+v start, want only the activity of key c", first, second)
	}
}

func TestAllActivitiesOfALongBacklogRunOnce(t *testing.T) {
	await.Medium(t)
	const keys, each = 2, scannedAtOnce + 10
	attempts := 0
	w := newWorking(t, settings.Activity{}, func(context.Context, string) error {
		attempts++
		return nil
	})
	for key := range keys {
		w.start(fmt.Sprint(key), each)
	}
	w.RunFor(time.Minute)
	for key := range keys {
		if got := w.results[fmt.Sprint(key)]; got != each || attempts != keys*each {
			t.Errorf("key %d has %d results after %d attempts of all keys", key, got, attempts)
		}
	}
	if lanes := w.actor.activities.lanes; len(lanes) > 0 {
		t.Errorf("the leader still has the lanes %v", lanes)
	}
}

func TestARetriedActivityRunsAtOnce(t *testing.T) {
	down := errors.New("down")
	w := newWorking(t, settings.Activity{}, func(context.Context, string) error { return down })
	w.start("a", 1)
	w.RunFor(10 * time.Minute) // until the pauses are long
	for w.actor.activities.lanes["type.googleapis.com/google.protobuf.StringValue"].later.First().dueMs-w.actor.clock.now().elapsedMs < 10_000 {
		w.RunFor(time.Second)
	}
	down = nil
	w.run(w.request("", "", &protocol.ResolvePending{From: &protocol.Bookmark{}}))
	if w.results["a"] != 1 {
		t.Errorf("it has %d results right after the retry", w.results["a"])
	}
	if w.RunFor(2 * time.Minute); w.results["a"] != 1 {
		t.Errorf("it has %d results in the end", w.results["a"])
	}
}

func TestAnActivityThatIsSetAsideFreesItsPlaceAtOnce(t *testing.T) {
	w := newWorking(t, settings.Activity{Concurrency: 1}, func(_ context.Context, key string) error {
		if key == "bad" {
			return errors.New("down")
		}
		return nil
	})
	w.start("bad", 1) // it waits for its second attempt
	for it := range messages.Kept(w.replica.State().Tx(), 0) {
		w.actor.activities.setAside(w.actor.activities.laneOf(it), it)
	}
	w.start("good", 1)
	if w.results["bad"] != 0 || w.results["good"] != 1 {
		t.Errorf("the keys have the results %v, want one for the good key alone", w.results)
	}
}

func TestActivitiesThatWaitForLongAreReported(t *testing.T) {
	run := func(ctx context.Context, _ string, _ proto.Message) (proto.Message, error) {
		return nil, live.Sleep(ctx, nil, 2*activityPatience)
	}
	slow := settings.Activity{Message: wrapperspb.Int64(0).ProtoReflect().Type(), Run: run, Concurrency: 1, Timeout: time.Hour}
	o := newOperated(t, settings.Settings{Activities: []settings.Activity{slow}})
	for _, key := range []string{"a", "b"} {
		o.run(o.request(key, "", wrapperspb.String("run")))
	}
	o.expectFinding(activityPatience-time.Second, causeActivitiesWaiting, "")
	o.expectFinding(2*renewInterval, causeActivitiesWaiting, "a google.protobuf.Int64Value has waited for over 5 minutes")
	o.expectFinding(activityPatience, causeActivitiesWaiting, "") // the second one runs

	o.run(o.request("c", "", wrapperspb.String("run")))
	o.expectFinding(activityPatience+2*renewInterval, causeActivitiesWaiting, "Concurrency is 1")
	o.system.Root.Send(o.server, &consensus.LeaderChanged{Term: 2, Leader: &consensus.Peer{NodeId: 2}})
	o.expectFinding(ms, causeActivitiesWaiting, "")
}
