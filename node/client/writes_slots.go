package client

import (
	"context"
	"fmt"
	"sync/atomic"
)

const (
	// maxRunningWrites is how many writes a client sends to one address at a time. A node serves 256 requests, and the
	// rest is left for reads.
	maxRunningWrites = 224
	// maxWaitingWrites is how many further writes wait in the client.
	maxWaitingWrites = 16 << 10
)

// writeSlots keeps the puts, deletions and transactions for one address below the node's limit.
type writeSlots struct {
	running chan struct{}
	callers atomic.Int64 // running or waiting
}

// take waits for a slot. Unless it fails, the caller must call release.
func (s *writeSlots) take(ctx context.Context) *Error {
	if s.callers.Add(1) > maxRunningWrites+maxWaitingWrites {
		s.callers.Add(-1)
		return &Error{Code: CodeBusy, Message: fmt.Sprintf("%d writes are waiting in this client, so this one was not sent: try again later", maxWaitingWrites)}
	}
	select {
	case s.running <- struct{}{}: // also if ctx has ended, because the client isn't busy
		return nil
	default:
	}
	select {
	case s.running <- struct{}{}:
		return nil
	case <-ctx.Done():
		s.callers.Add(-1)
		return &Error{Code: CodeBusy, Message: "the write was not sent, because it was still waiting for earlier writes of this client", Cause: context.Cause(ctx)}
	}
}

func (s *writeSlots) release() {
	<-s.running
	s.callers.Add(-1)
}
