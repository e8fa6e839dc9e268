package leader

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

func TestALeaderThatCommitsNothingIsStalled(t *testing.T) {
	w, pulses := newWorking(t, settings.Activity{}, func(context.Context, string) error { return nil }), vitals.NewPulses()
	pulses.Add("g", &w.actor.pulse)
	expect := func(when string, want bool) {
		t.Helper()
		if got := pulses.StalledFor("g", w.actor.env.Boot()); (got >= vitals.Patience) != want {
			t.Fatalf("%s, it has been stalled for %v", when, got)
		}
	}
	for range 30 {
		w.stalled = true
		w.send(w.request("a", "", wrapperspb.Int64(1)))
		w.RunFor(time.Second)
		expect("while it is always busy", false)
		w.commit()
	}
	w.stalled = true
	w.send(w.request("a", "", wrapperspb.Int64(1)))
	w.RunFor(2*proposeTimeout + time.Second)
	expect("after it has proposed its entry again", true)
	w.commit()
	w.RunFor(time.Minute)
	expect("once it is idle", false)
}
