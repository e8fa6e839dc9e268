package leader

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestStatsAreOfTheLastMinute(t *testing.T) {
	o := newOperated(t, settings.Settings{})
	for _, key := range []string{"a", "b", "a"} {
		o.run(o.request(key, "", wrapperspb.String("")))
	}
	o.stalled = true
	o.send(o.request("a", "", wrapperspb.String("remind")))
	o.RunFor(50 * ms)
	o.commit()
	o.RunFor(ms)
	o.run(o.request("c", "", wrapperspb.String("refuse")))
	stats := operate[*protocol.Stats](o, &protocol.GetStats{})
	if stats.Requests != 5 || stats.FailedRequests != 1 || stats.HotKeys[0].Key != "a" || stats.HotKeys[0].Turns != 3 || stats.Latencies[protocol.LatencyBucket(50*ms)] != 1 {
		t.Errorf("got %v", stats)
	}
	o.RunFor(2*loadPeriod + renewInterval)
	if stats = operate[*protocol.Stats](o, &protocol.GetStats{}); stats.Requests != 0 || stats.Reminders == 0 || stats.SpanMs < 30_000 || stats.SpanMs > 65_000 {
		t.Errorf("after a minute: %v", stats)
	}
}

func TestHotKeysAreFoundAmongManyWithFewSamples(t *testing.T) {
	const turns = 200_000
	var l counts
	for i := range turns {
		key := fmt.Sprint(i)
		if i%10 == 0 {
			key = "hot"
		}
		l.countMessage(key)
	}
	stats := &protocol.Stats{}
	l.describe(stats, time.Minute)
	if len(stats.HotKeys) != 1 || stats.HotKeys[0].Key != "hot" || stats.HotKeys[0].Turns < turns/10*0.8 || stats.HotKeys[0].Turns > turns/10*1.2 {
		t.Errorf("the hot keys are %v", stats.HotKeys)
	}
	if i := slices.IndexFunc(l.current.samples.keys[:], func(k hotKey) bool { return k.key == "hot" }); l.current.samples.keys[i].hits > turns/10/20 {
		t.Errorf("more than a twentieth of the turns was sampled: %+v", l.current.samples.keys[i])
	}
	if n := testing.AllocsPerRun(5000, func() { l.countMessage("other") }); n != 0 {
		t.Errorf("%v allocations for a turn", n)
	}
}
