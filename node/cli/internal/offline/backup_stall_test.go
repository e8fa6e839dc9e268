//go:build long

package offline

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyABackupWithoutProgressTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, watch := watchProgress(t.Context(), time.Hour)
		defer watch.stop()
		for step := range 6 {
			<-time.After(59 * time.Minute)
			if step < 3 {
				watch.noteReady(step + 1)
			} else {
				watch.Write([]byte("data"))
			}
		}
		if ctx.Err() != nil {
			t.Fatal("a backup that makes progress has timed out")
		}
		for range 61 {
			<-time.After(time.Minute)
			watch.noteReady(3)
		}
		if err := watch.explain(ctx, ctx.Err()); !errors.Is(err, errStalled) {
			t.Fatalf("an hour without progress gives %v", err)
		}
	})
}
