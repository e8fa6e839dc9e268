package logstore

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
)

const maxSyncTimes = 1024

// syncTimes keeps the durations of the last batches.
type syncTimes struct {
	times []time.Duration
	next  int
	count uint64
}

func (s *syncTimes) add(d time.Duration) {
	s.count++
	if len(s.times) < maxSyncTimes {
		s.times = append(s.times, d)
		return
	}
	s.times[s.next] = d
	s.next = (s.next + 1) % maxSyncTimes
}

func (a *persistenceActor) status() *StoreStatus {
	s := &StoreStatus{QueuedBytes: a.queued, Batches: a.syncs.count, Err: a.failed}
	if sized, ok := a.store.(Sized); ok {
		s.Size = sized.Size()
	}
	if a.inFlight != nil && len(a.inFlight.items) > 0 {
		s.InFlight = a.env.Boot() - a.inFlight.since
	}
	if n := len(a.syncs.times); n > 0 {
		sorted := slices.Sorted(slices.Values(a.syncs.times))
		s.Median, s.P99, s.Worst = sorted[n/2], sorted[n*99/100], sorted[n-1]
	}
	return s
}

// takeRecent also counts the batch in flight, because a disk that hangs completes none.
func (a *persistenceActor) takeRecent() *vitals.Disk {
	recent := a.recent
	a.recent = vitals.Disk{}
	if a.inFlight != nil && len(a.inFlight.items) > 0 {
		recent.AddSync(a.env.Boot() - a.inFlight.since)
	}
	return &recent
}

type writerMetrics struct {
	fsync, batchWrites, batchBytes actors.Histogram
	bytes                          actors.Counter
	queued                         actors.Gauge
	busy, noSpace, refused, fatal  actors.Counter
}

func newWriterMetrics(m actors.Metrics) writerMetrics {
	failures := func(reason string) actors.Counter {
		return m.Counter("rivven_store_errors_total", "Writes that the log store refused or failed, by reason.", "reason", reason)
	}
	return writerMetrics{
		fsync: m.Histogram("rivven_store_fsync_seconds", "From handing a batch to the log store until it is durable.",
			[]float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5}),
		batchWrites: m.Histogram("rivven_store_batch_writes", "Writes of all groups in one batch.", []float64{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024}),
		batchBytes:  m.Histogram("rivven_store_batch_bytes", "Bytes in one batch.", []float64{256, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}),
		bytes:       m.Counter("rivven_store_bytes_total", "Bytes handed to the log store."),
		queued:      m.Gauge("rivven_store_queued_bytes", "Bytes that wait for the batch in flight."),
		busy:        failures("busy"),
		noSpace:     failures("no_space"),
		refused:     failures("invalid"),
		fatal:       failures("fatal"),
	}
}
