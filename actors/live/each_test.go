package live_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
)

func TestEachKeepsItsLimitAndEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := live.NewSystem()
		defer system.Shutdown()
		for _, c := range []struct{ count, limit, wantCalls, wantSeconds int }{
			{0, 3, 0, 0},
			{4, 1, 4, 4},
			{10, 3, 10, 4},
			{100, 3, 18, 6},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
			var calls atomic.Int64
			began := time.Now()
			live.Each(ctx, system, c.count, c.limit, func(int) {
				<-time.After(time.Second)
				calls.Add(1)
			})
			cancel()
			if took := time.Since(began); calls.Load() != int64(c.wantCalls) || took.Seconds() != float64(c.wantSeconds) {
				t.Errorf("%+v: %d calls in %v", c, calls.Load(), took)
			}
		}
	})
}

func TestEachPassesAPanicOn(t *testing.T) {
	system := live.NewSystem()
	defer system.Shutdown()
	defer func() {
		if reason, _ := recover().(string); !strings.HasPrefix(reason, "call 2") {
			t.Errorf("the caller has got the panic %q", reason)
		}
	}()
	live.Each(t.Context(), system, 4, 2, func(i int) {
		if i == 2 {
			panic("call 2")
		}
	})
}
