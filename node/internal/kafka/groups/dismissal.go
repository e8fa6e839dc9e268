package groups

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// A producer of librdkafka remembers the coordinator to which it sends offsets. If that broker leaves the metadata meanwhile, its
// next send_offsets_to_transaction hangs for good (librdkafka's issue 5511). An error from the coordinator makes it forget.
// Kafka's orderly stop causes that error first, because the broker gives up its groups before it leaves. So we do the same.

const (
	// lastRememberingVersion is the version of TxnOffsetCommit that librdkafka sends. Clients with later ones need no dismissal.
	lastRememberingVersion = 3
	// rememberedFor is how long librdkafka remembers a coordinator.
	rememberedFor = 15 * time.Second
	// maxDismissal limits the wait for producers that send offsets rarely.
	maxDismissal = 3 * time.Second
)

// dismissal knows which producers may remember this node as their group's coordinator.
type dismissal struct {
	mu sync.Mutex
	// lastSeen has the time of each producer's last offsets, by its transactional id. It has at most ledger.MaxOpen entries.
	lastSeen map[string]time.Time
	hasBegun bool
}

// sendsAway notes a producer's offsets, and reports whether to refuse them.
func (d *dismissal) sendsAway(id string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hasBegun {
		delete(d.lastSeen, id)
		return true
	}
	if d.lastSeen == nil || len(d.lastSeen) >= ledger.MaxOpen { // those that are still at work come back at once
		d.lastSeen = map[string]time.Time{}
	}
	d.lastSeen[id] = time.Now()
	return false
}

// begin starts the refusals, and reports whether any producer still has to get one.
func (d *dismissal) begin() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hasBegun = true
	maps.DeleteFunc(d.lastSeen, func(_ string, at time.Time) bool { return time.Since(at) > rememberedFor })
	return len(d.lastSeen) > 0
}

// Dismiss precedes a drain. It returns once each producer that may remember this node has been told to look for another coordinator.
func (h *Handlers) Dismiss(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxDismissal)
	defer cancel()
	for h.dismissal.begin() {
		if !realtime.Sleep(ctx, 20*time.Millisecond) {
			return
		}
	}
}
