package kafkasuite

import (
	"context"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	// A starved server gets starvedQuota of processor time in each starvedPeriod, as a container with a limit of 100m
	// does.
	starvedQuota, starvedPeriod = 10 * time.Millisecond, 100 * time.Millisecond
	// starvedRounds is how many times longer than other rounds the servers starve.
	starvedRounds = 30
	// starvedPatience is how long Kafka's tools wait for a new topic by default.
	starvedPatience = 30 * time.Second
)

// starve lets a crowd gather on starved servers, and creates one topic after the other meanwhile. It returns the
// seconds that the slowest takes until it has a leader. That needs a commit of the controller, and not only of the
// metadata's leader.
func (p protocol) starve(s *session, length time.Duration) (runner.Sample, error) {
	admin, err := s.cluster.connectAny()
	if err != nil {
		return runner.Sample{}, err
	}
	defer admin.Close()
	c := s.gather(p)
	defer c.disperse()
	ctx, feed := context.WithCancel(s.ctx)
	var throttles sync.WaitGroup
	defer throttles.Wait()
	defer feed()
	for i := range s.cluster.servers {
		throttles.Go(func() { throttle(ctx, s.cluster.servers[i].running.Process) })
	}
	var times []time.Duration
	for end := time.Now().Add(starvedRounds * length); len(times) == 0 || time.Now().Before(end); {
		side := s.sideTopic()
		began := time.Now()
		if err := side.requestTopic(admin); err != nil {
			return runner.Sample{}, err
		}
		if _, err := side.awaitLeaders(admin.SeedBrokers()[0], 1); err != nil {
			return runner.Sample{}, err
		}
		times = append(times, time.Since(began))
		time.Sleep(length)
	}
	return runner.Sample{Value: runner.Quantile(times, 1).Seconds(), P50: runner.Quantile(times, 0.5)}, nil
}

// throttle stops a process whenever it has used its quota, until ctx ends. Unlike a control group, that needs no
// privileges. What the process uses beyond its quota is taken from the next periods.
func throttle(ctx context.Context, process *os.Process) {
	const checksPerQuota = 5
	used := func() time.Duration { return processorTime([]int{process.Pid}) }
	periods := time.NewTicker(starvedPeriod)
	defer periods.Stop()
	checks := time.NewTicker(starvedQuota / checksPerQuota)
	defer checks.Stop()
	// A signal fails only if the process has ended, which its clients notice.
	defer func() { _ = process.Signal(syscall.SIGCONT) }()
	for allowed := used() + starvedQuota; ; {
		select {
		case <-ctx.Done():
			return
		case <-periods.C:
			allowed = min(allowed, used()) + starvedQuota
			if used() < allowed {
				_ = process.Signal(syscall.SIGCONT)
			}
		case <-checks.C:
			if used() >= allowed {
				_ = runner.Freeze(process)
			}
		}
	}
}
