package bucket_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

func TestPatientOutlastsAMissingVolume(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Error(err)
			}
		}
		ctx, waits := t.Context(), 0
		b := bucket.Patient(bucket.Directory("volume"), func(error, time.Duration) { waits++ })
		if _, err := b.List(ctx, "", ""); err == nil || waits > 0 {
			t.Errorf("a destination that was never there: %v after %d waits", err, waits)
		}
		must(os.Mkdir("volume", 0o700))
		must(b.Put(ctx, "a", []byte("data")))
		if _, err := b.Get(ctx, "b", 0, 4); !errors.Is(err, fs.ErrNotExist) || waits > 0 {
			t.Errorf("a missing object: %v after %d waits", err, waits)
		}

		must(os.Rename("volume", "away"))
		time.AfterFunc(15*time.Minute-time.Second, func() { must(os.Rename("away", "volume")) })
		if got, err := b.Get(ctx, "a", 0, 4); string(got) != "data" || waits == 0 {
			t.Errorf("an outage that ends in time: %q, %v after %d waits", got, err, waits)
		}

		must(os.Rename("volume", "away"))
		for limit, interrupted := range map[time.Duration]bool{time.Minute: true, 16 * time.Minute: false} {
			ctx, cancel := context.WithTimeout(ctx, limit)
			if _, err := b.List(ctx, "", ""); err == nil || errors.Is(err, context.DeadlineExceeded) != interrupted {
				t.Errorf("an outage that lasts, for a caller that waits %v: %v", limit, err)
			}
			cancel()
		}
	})
}
