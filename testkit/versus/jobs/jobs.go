// Package jobs has what the suites "kafka" and "queue" have in common when they measure queues.
package jobs

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// The sizes of the cases.
const (
	Workers = 12
	// The case "slow" has SlowJobs that take SlowTime each, and "kill" has KillJobs of KillTime.
	SlowJobs, SlowTime = 240, 200 * time.Millisecond
	KillJobs, KillTime = 2400, 20 * time.Millisecond
	// In the case "held", the first of HeldJobs is held for up to HoldTime.
	HeldJobs, HoldTime = 10_000, time.Minute
	// Crowd is the number of workers and of partitions in the case "idle".
	Crowd = 1000
)

// The limits of the cases.
var (
	SlowLimit = runner.Limit{AtMost: 4.6}
	HeldLimit = runner.Limit{AtLeast: HeldJobs - 1}
	KillLimit = runner.Limit{AtMost: 1000}
)

// Tally counts the runs of jobs. It is safe for concurrent use.
type Tally struct {
	mu   sync.Mutex
	runs map[uint64]int
	// lastAt is when a job last ended for the first time. lastOf has the last end in each partition.
	lastAt       time.Time
	lastOf       map[int32]time.Time
	longestPause time.Duration
}

// Reset begins a round.
func (t *Tally) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs, t.lastOf, t.longestPause = map[uint64]int{}, map[int32]time.Time{}, 0
}

// Add notes that a job has ended.
func (t *Tally) Add(id uint64, partition int32, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs[id]++
	if t.runs[id] > 1 {
		return
	}
	if last, has := t.lastOf[partition]; has {
		t.longestPause = max(t.longestPause, at.Sub(last))
	}
	t.lastOf[partition], t.lastAt = at, at
}

// Count returns how many different jobs have ended.
func (t *Tally) Count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.runs)
}

// Await returns when the last of so many different jobs has ended.
func (t *Tally) Await(ctx context.Context, count int) (time.Time, error) {
	for t.Count() < count {
		select {
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("%d of %d jobs have ended: %w", t.Count(), count, context.Cause(ctx))
		case <-time.After(5 * time.Millisecond):
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastAt, nil
}

// Pause returns the longest time in which no new job of some partition has ended. It prints how many jobs were repeated.
func (t *Tally) Pause(system string) runner.Sample {
	t.mu.Lock()
	defer t.mu.Unlock()
	repeated, most := 0, 0
	for _, runs := range t.runs {
		repeated += min(runs-1, 1)
		most = max(most, runs)
	}
	fmt.Fprintf(os.Stderr, "%s has repeated %d jobs, and has run none more than %d times\n", system, repeated, most)
	return runner.Sample{Value: 1000 * t.longestPause.Seconds()}
}

// Idle returns the percent of a core that some processes use while nothing happens. It prints how much they have written.
// It first waits as long as it measures, so that the servers have finished with the last jobs.
func Idle(system string, processes []int, round time.Duration, cpu func([]int) time.Duration) runner.Sample {
	const rounds = 20 // with rounds of a second, that spans whole periods of heartbeats, long polls and reviews
	length := rounds * round
	time.Sleep(length)
	used, written := cpu(processes), bytesWritten(processes)
	time.Sleep(length)
	fmt.Fprintf(os.Stderr, "%s has written %d bytes in %v\n", system, bytesWritten(processes)-written, length)
	return runner.Sample{Value: 100 * (cpu(processes) - used).Seconds() / length.Seconds()}
}

// bytesWritten counts what processes have written to files. It is 0 except on Linux.
func bytesWritten(processes []int) (sum int64) {
	for _, id := range processes {
		var other, written int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", id))
		_, _ = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %d\nsyscw: %d\nread_bytes: %d\nwrite_bytes: %d",
			&other, &other, &other, &other, &other, &written)
		sum += written
	}
	return sum
}
