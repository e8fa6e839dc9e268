package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/node/config"
)

// silentBucket is an app's own client, which has no time limit, for a store that never answers.
type silentBucket struct{}

func (silentBucket) Delete(ctx context.Context, _ []string) error {
	<-ctx.Done()
	return ctx.Err()
}

func (b silentBucket) Put(ctx context.Context, _ string, _ []byte) error { return b.Delete(ctx, nil) }

func (b silentBucket) Get(ctx context.Context, _ string, _, _ int64) ([]byte, error) {
	return nil, b.Delete(ctx, nil)
}

func (b silentBucket) List(ctx context.Context, _, _ string) ([]BucketObject, error) {
	return nil, b.Delete(ctx, nil)
}

func TestCallsOfAnAppsBucketEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options{buckets: func(string) (Bucket, error) { return silentBucket{}, nil }}
		o.components.raft, o.components.ring = true, true
		s, err := o.schedule(Config{Backup: config.Backup{To: "s3://silent"}})
		if err != nil {
			t.Fatal(err)
		}
		_, get := s.Bucket.Get(t.Context(), "a", 0, 1)
		_, list := s.Bucket.List(t.Context(), "", "")
		for i, err := range []error{get, list, s.Bucket.Put(t.Context(), "a", nil), s.Bucket.Delete(t.Context(), nil)} {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}
