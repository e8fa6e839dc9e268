package groups

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// departures sends a heartbeat at each interval, and returns how many leave at each time, and the longest wait.
func departures(count int, interval time.Duration) (byTime map[time.Time]int, longest time.Duration) {
	var w waves
	var mu sync.Mutex
	var all sync.WaitGroup
	byTime = map[time.Time]int{}
	for range count {
		all.Go(func() {
			came := time.Now()
			w.await()
			mu.Lock()
			defer mu.Unlock()
			byTime[time.Now()]++
			longest = max(longest, time.Since(came))
		})
		synctest.Sleep(interval)
	}
	all.Wait()
	return byTime, longest
}

func TestHeartbeatsOfABusyNodeLeaveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		byTime, longest := departures(1000, 3*time.Millisecond)
		if len(byTime) > 62 || longest > waveInterval {
			t.Errorf("the heartbeats of 3 s leave in %d waves, and wait for up to %v", len(byTime), longest)
		}
	})
}

func TestHeartbeatsOfAQuietNodeDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, longest := departures(100, 100*time.Millisecond); longest > 0 {
			t.Errorf("a heartbeat waits for %v", longest)
		}
	})
}

func TestClientThatSendsOneHeartbeatAfterTheOtherHardlyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w waves
		began := time.Now()
		for range 10_000 {
			w.await()
			synctest.Sleep(time.Millisecond)
		}
		if took := time.Since(began); took > 11*time.Second {
			t.Errorf("heartbeats that need 10 s take %v", took)
		}
	})
}
