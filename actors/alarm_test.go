package actors_test

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestAlarmKeepsTheEarliestTime(t *testing.T) {
	w, h := simulated()
	var alarm actors.Alarm
	var woken []time.Duration
	pid := h.System().Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case time.Duration:
			alarm.Set(c, actors.EnvOf(c).Boot()+m, "due")
		case string:
			if alarm.Stop(); m == "due" {
				woken = append(woken, w.Now())
			}
		}
	}))
	for _, messages := range [][]any{{2 * time.Second, time.Second, 3 * time.Second}, {time.Second, "stop"}, {time.Second}} {
		for _, m := range messages {
			h.Deliver(pid, m)
		}
		w.RunFor(time.Minute)
	}
	if want := []time.Duration{time.Second, 2*time.Minute + time.Second}; !slices.Equal(woken, want) {
		t.Fatalf("woken at %v, want %v", woken, want)
	}
}
