package outbox_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
)

func TestBatchWaitsForClientsOnlyWhileManyGroupsWrite(t *testing.T) {
	const began, ended = time.Second, time.Second + 8*time.Millisecond
	at := func(now time.Duration) func() time.Duration { return func() time.Duration { return now } }
	r := outbox.Rounds{}
	r.Appended(true, began)
	r.Answered(4)
	r.Ended(0, ended)
	if wait := r.Until() - ended; wait > 0 || r.Gathering(1, 3, at(ended)) {
		t.Errorf("a batch waits %v although no other group writes", wait)
	}
	r.Written(outbox.CrowdedCommit)
	r.Ended(2, ended)
	if wait := r.Until() - ended; wait != 4*time.Millisecond {
		t.Errorf("a batch waits %v after a round of 8ms, want 4ms", wait)
	}
	for _, c := range []struct {
		batch, inLog int
		now          time.Duration
		want         bool
	}{
		{5, 0, ended, true},
		{6, 0, ended, false}, // all clients have made a proposal
		{5, 0, ended + 4*time.Millisecond, false},
		{6, 1, ended + 4*time.Millisecond, true}, // the next round has begun
	} {
		if got := r.Gathering(c.batch, c.inLog, at(c.now)); got != c.want {
			t.Errorf("%d proposals with %d in the log wait at %v: %v", c.batch, c.inLog, c.now-ended, got)
		}
	}
}
