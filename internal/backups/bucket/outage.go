package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// Patience is how long anybody waits for a store that is silent or down.
const Patience = 15 * time.Minute

type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

// Outage marks an error as one that may go away by itself, and keeps its text.
func Outage(err error) error { return outageError{err} }

// mountErrors are what a network file system returns while its server is away.
var mountErrors = []syscall.Errno{syscall.EIO, syscall.ESTALE, syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.EHOSTDOWN}

// IsOutage reports whether an error of a bucket may go away by itself.
func IsOutage(err error) bool {
	_, marked := errors.AsType[outageError](err)
	number, _ := errors.AsType[syscall.Errno](err)
	return marked || slices.Contains(mountErrors, number)
}

// Limited ends the context of each call after [Patience], because an app's own client may have no limit.
func Limited(b Bucket) Bucket {
	return wrapped{b, func(ctx context.Context, call func(context.Context) error) error {
		ctx, cancel := context.WithCancel(ctx) // a simulation refuses a deadline in real time
		defer cancel()
		timer := time.AfterFunc(Patience, cancel)
		err := call(ctx)
		inTime := timer.Stop()
		if err != nil && !inTime {
			return fmt.Errorf("the store has not answered within %v: %w", Patience, context.DeadlineExceeded)
		}
		return err
	}}
}

// Patient repeats each call during an outage, for up to [Patience], and passes the failures to waiting.
// It doesn't wait for a store that has never answered: that is more likely a wrong address, and no work is
// lost yet.
func Patient(b Bucket, waiting func(err error, left time.Duration)) Bucket {
	var answered atomic.Bool
	pauses := backoff.Policy{Min: 250 * time.Millisecond, Max: 15 * time.Second}
	return wrapped{b, func(ctx context.Context, call func(context.Context) error) error {
		err := call(ctx)
		end := time.Now().Add(Patience)
		for i := 0; IsOutage(err) && answered.Load() && ctx.Err() == nil && time.Now().Before(end); i++ {
			waiting(err, time.Until(end))
			if !realtime.Sleep(ctx, pauses.At(i)) {
				return ctx.Err()
			}
			err = call(ctx)
		}
		if err == nil {
			answered.Store(true)
		}
		return err
	}}
}

// wrapped makes all calls of a bucket through one function.
type wrapped struct {
	bucket Bucket
	do     func(ctx context.Context, call func(context.Context) error) error
}

func (w wrapped) Put(ctx context.Context, name string, data []byte) error {
	return w.do(ctx, func(ctx context.Context) error { return w.bucket.Put(ctx, name, data) })
}

func (w wrapped) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = w.do(ctx, func(ctx context.Context) (err error) {
		data, err = w.bucket.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

func (w wrapped) List(ctx context.Context, folder, after string) (objects []Object, err error) {
	err = w.do(ctx, func(ctx context.Context) (err error) {
		objects, err = w.bucket.List(ctx, folder, after)
		return err
	})
	return objects, err
}

func (w wrapped) Delete(ctx context.Context, names []string) error {
	return w.do(ctx, func(ctx context.Context) error { return w.bucket.Delete(ctx, names) })
}
