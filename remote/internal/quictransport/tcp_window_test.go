package quictransport

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestWindowOfBulkFillsTheLinkButNotItsQueue(t *testing.T) {
	for _, link := range []struct {
		rate      float64 // in bytes per second
		roundTrip time.Duration
	}{{12.5e6, time.Millisecond}, {12.5e6, 80 * time.Millisecond}, {50e6, 60 * time.Millisecond}, {1e9, 100 * time.Microsecond}} {
		now := time.Now()
		w := newTCPWindow(actors.Bulk, link.roundTrip, now)
		var acked uint64
		var queue time.Duration
		// Each step is one round trip, in which one window is acknowledged.
		transfer := func(rate float64) {
			for end := now.Add(3 * time.Second); now.Before(end); {
				queue = max(time.Duration(float64(w.size)/rate*float64(time.Second))-link.roundTrip, 0)
				now = now.Add(link.roundTrip + queue)
				acked += uint64(w.size)
				w.onAck(acked, now)
			}
		}
		transfer(link.rate)
		if queue == 0 || queue > link.roundTrip/2+bulkQueueTime+time.Millisecond {
			t.Errorf("%+v: a window of %d bytes queues for %v", link, w.size, queue)
		}
		size := w.size
		if transfer(link.rate / 10); w.size != size {
			t.Errorf("%+v: other traffic has changed the window from %d to %d", link, size, w.size)
		}
	}
}
