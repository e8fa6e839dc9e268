package offline

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

var errStalled = errors.New("the backup has stalled")

// progressWatch ends a backup that makes no progress for some time. One that does may take as long as it needs.
type progressWatch struct {
	patience time.Duration
	timer    *time.Timer
	cancel   context.CancelCauseFunc
	ready    atomic.Int64
}

func watchProgress(ctx context.Context, patience time.Duration) (context.Context, *progressWatch) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(patience, func() { cancel(errStalled) })
	return ctx, &progressWatch{patience: patience, timer: timer, cancel: cancel}
}

// Write counts downloaded bytes as progress.
func (w *progressWatch) Write(b []byte) (int, error) {
	w.timer.Reset(w.patience)
	return len(b), nil
}

// noteReady is told each second how many groups have taken their snapshot.
func (w *progressWatch) noteReady(groups int) {
	if w.ready.Swap(int64(groups)) != int64(groups) {
		w.timer.Reset(w.patience)
	}
}

func (w *progressWatch) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// explain names the stall, if that has caused an error.
func (w *progressWatch) explain(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), errStalled) {
		return fmt.Errorf("%w for %v, which is its --backup-timeout: %w", errStalled, w.patience, context.DeadlineExceeded)
	}
	return err
}
