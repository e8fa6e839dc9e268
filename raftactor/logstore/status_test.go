package logstore

import (
	"testing"
	"time"
)

func TestSyncTimesAreThoseOfTheLastBatches(t *testing.T) {
	var s syncTimes
	for i := range 3 * maxSyncTimes {
		s.add(time.Duration(i+1) * time.Millisecond)
	}
	w := &persistenceActor{syncs: s, store: NewMemory(Identity{})}
	got, first := w.status(), time.Duration(2*maxSyncTimes+1)*time.Millisecond
	if got.Batches != 3*maxSyncTimes || got.Worst != 3*maxSyncTimes*time.Millisecond || got.Median < first || got.Median > got.P99 || got.P99 > got.Worst {
		t.Fatalf("%+v", got)
	}
}
