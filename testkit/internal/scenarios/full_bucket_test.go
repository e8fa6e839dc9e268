//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

// fullBucket refuses all writes while Full is set.
type fullBucket struct {
	memory.Bucket
	Full bool
}

// addFullBucket gives a world a schedule of backups to a bucket that is full.
func addFullBucket(w *testkit.World) *fullBucket {
	b := &fullBucket{Bucket: memory.Bucket{}, Full: true}
	settings := config.Backup{To: "s3://simulated", Every: 5 * time.Second, Keep: time.Hour}
	inside.Of(w).ScheduleBackups(func(int) config.Backup { return settings }, map[string]node.Bucket{settings.To: b})
	return b
}

func (b *fullBucket) Put(ctx context.Context, name string, data []byte) error {
	if b.Full {
		return errors.New("the bucket is full")
	}
	return b.Bucket.Put(ctx, name, bytes.Clone(data))
}

// HasPoint returns an error until the bucket lists a point.
func (b *fullBucket) HasPoint(testkit.View) error {
	if all, err := points.List(context.Background(), b); err != nil || len(all) > 0 {
		return err
	}
	return errors.New("there is no point")
}
