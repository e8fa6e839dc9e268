package world

import (
	"context"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

func TestGoroutineIDIsTheNumberThatTheRuntimePrints(t *testing.T) {
	defer func(before bool) { goidWorks = before }(goidWorks)
	for _, goidWorks = range []bool{goidWorks, false} {
		var running sync.WaitGroup
		for range 20 {
			running.Go(func() {
				if got, want := goroutineID(), thisGoroutine().id; got != want {
					t.Errorf("got %d, want %d (goid works: %t)", got, want, goidWorks)
				}
			})
		}
		running.Wait()
	}
}

func TestLabelsDoNotChangeAGoroutinesStateOrBubble(t *testing.T) {
	t.Setenv("GODEBUG", "tracebacklabels=1")
	synctest.Test(t, func(t *testing.T) {
		ids := make(chan uint64)
		release := make(chan struct{})
		defer close(release)
		go pprof.Do(t.Context(), pprof.Labels("job", "a, synctest bubble 99]"), func(context.Context) {
			ids <- goroutineID()
			<-release
		})
		id := <-ids
		synctest.Wait()

		labelled := findGoroutine(allGoroutines(), id)
		if !strings.Contains(labelled.text, "job") {
			t.Fatalf("the runtime printed no label: %s", labelled.text)
		}
		if want := "chan receive (durable)"; labelled.state != want {
			t.Errorf("state %q, want %q", labelled.state, want)
		}
		if want := thisGoroutine().bubble; labelled.bubble != want || want == "" {
			t.Errorf("bubble %q, want %q", labelled.bubble, want)
		}
	})
}
