package actors

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"
)

// onGoroutine is Go outside of simulations. It is not part of package live, because an app may
// install an Env of its own.
func onGoroutine(log *zap.Logger, timeout time.Duration, work func(context.Context)) func() {
	var ctx context.Context
	var cancel context.CancelFunc
	if timeout == 0 {
		ctx, cancel = context.WithCancel(context.Background())
	} else {
		ctx, cancel = context.WithTimeout(context.Background(), timeout)
	}
	go func() {
		defer cancel()
		defer func() {
			if reason := recover(); reason != nil {
				log.Error("work outside of actors panicked",
					zap.String("reason", fmt.Sprint(reason)), zap.Stack("stack"))
			}
		}()
		work(ctx)
	}()
	return cancel
}
