package backup

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// requestTries is how often a retryingBucket sends a request.
const requestTries = 5

// retryingBucket is for work with thousands of requests, which would never end if it began again after each failure.
type retryingBucket struct {
	bucket.Bucket
	c *cluster
}

// retrying returns the task's bucket.
func (t *task) retrying() bucket.Bucket { return retryingBucket{t.Bucket, t.c} }

func (b retryingBucket) try(ctx context.Context, request func() error) error {
	pauses := backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}
	for i := 0; ; i++ {
		err := request()
		if err == nil || errors.Is(err, fs.ErrNotExist) || i == requestTries-1 || b.c.sleep(ctx, pauses.At(i)) != nil {
			return err
		}
	}
}

func (b retryingBucket) Get(ctx context.Context, name string, offset, length int64) (data []byte, _ error) {
	err := b.try(ctx, func() (err error) {
		data, err = b.Bucket.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

func (b retryingBucket) List(ctx context.Context, folder, after string) (objects []bucket.Object, _ error) {
	err := b.try(ctx, func() (err error) {
		objects, err = b.Bucket.List(ctx, folder, after)
		return err
	})
	return objects, err
}

func (b retryingBucket) Delete(ctx context.Context, names []string) error {
	return b.try(ctx, func() error { return b.Bucket.Delete(ctx, names) })
}
