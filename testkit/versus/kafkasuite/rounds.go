package kafkasuite

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// steadyInterval is the time between two keyed records.
const steadyInterval = time.Second / 2000

// flood sends as fast as the system allows. The time runs until the last record is acknowledged, and the groups have read it.
func (s *session) flood(length time.Duration) (runner.Sample, error) {
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) {
		var isOver atomic.Bool
		time.AfterFunc(length, func() { isOver.Store(true) })
		first := s.sent
		for s.sent == first || !isOver.Load() {
			s.send(int32(s.sent / int64(s.run) % int64(s.partitions)))
		}
		return s.sent - first, s.drain()
	})
	if err == nil && s.groups == 0 {
		err = s.checkEnds()
	}
	return spent.sample(), err
}

// trickle sends at a steady rate. A record's delay counts from when it was due, so a producer that is held up hides nothing.
func (s *session) trickle(length time.Duration) (runner.Sample, error) {
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) {
		records := max(int64(length/steadyInterval), 1)
		due := time.Now()
		for range records {
			due = due.Add(steadyInterval)
			time.Sleep(time.Until(due))
			partition := rand.Int32N(int32(s.partitions))
			s.mu.Lock()
			s.dueAt[place{partition, s.ends[partition]}] = due
			s.mu.Unlock()
			s.send(partition)
		}
		return records, s.drain()
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	sample := spent.sample()
	sample.P50 = runner.Quantile(s.delays, 0.5)
	sample.P99 = runner.Quantile(s.delays, 0.99)
	sample.Value = 1000 * sample.P50.Seconds()
	s.delays = nil
	return sample, err
}

// readBacklog reads the whole topic again and again, and stops at the pass that ends closest to the round's length.
func (s *session) readBacklog(length time.Duration) (runner.Sample, error) {
	var spent cost
	for end := time.Now().Add(length); ; {
		began := time.Now()
		if err := s.readAll(&spent); err != nil {
			return runner.Sample{}, err
		}
		if time.Until(end) < time.Since(began)/2 {
			return spent.sample(), nil
		}
	}
}

// compareBytes returns the bytes that a consumer gets for each byte that the producer has sent.
func (s *session) compareBytes(time.Duration) (runner.Sample, error) {
	s.traffic.fetched.Store(0)
	err := s.readAll(&cost{})
	return runner.Sample{Value: float64(s.traffic.fetched.Load()) / float64(s.traffic.produced.Load())}, err
}

// kill leaves it to the next session to start the server again.
func (s *session) kill(length time.Duration) (runner.Sample, error) {
	victim, err := s.victim()
	if err != nil {
		return runner.Sample{}, err
	}
	if err := victim.running.Process.Kill(); err != nil {
		return runner.Sample{}, err
	}
	sample, err := s.longestPause(length)
	victim.kill()
	return sample, cmp.Or(err, s.readAll(&cost{}))
}

func (s *session) cut(length time.Duration) (runner.Sample, error) {
	victim, err := s.victim()
	if err != nil {
		return runner.Sample{}, err
	}
	if err := runner.Freeze(victim.running.Process); err != nil {
		return runner.Sample{}, err
	}
	sample, err := s.longestPause(length)
	return sample, cmp.Or(err, victim.running.Process.Signal(syscall.SIGCONT), s.readAll(&cost{}))
}

// victim returns the server whose loss is worst: it leads both the metadata and some of the partitions.
func (s *session) victim() (victim *server, _ error) {
	err := runner.Until(s.ctx, func() error {
		leaders, err := s.awaitLeaders(s.producer, replicas)
		if err != nil {
			return err
		}
		id, err := s.cluster.controller(s.ctx)
		if err != nil {
			return err
		}
		if !slices.Contains(leaders, id) {
			return fmt.Errorf("server %d leads the metadata, but no partition", id)
		}
		victim = &s.cluster.servers[id-1]
		return nil
	})
	return victim, err
}

// longestPause returns the longest time that one record for each partition takes. It goes on for length after the
// first answers, in case the system stalls again.
func (s *session) longestPause(length time.Duration) (runner.Sample, error) {
	var longest time.Duration
	for first := time.Now(); longest == 0 || time.Since(first) < longest+length; {
		began := time.Now()
		if err := s.sendToAll(1); err != nil {
			return runner.Sample{}, err
		}
		longest = max(longest, time.Since(began))
	}
	return runner.Sample{Value: 1000 * longest.Seconds()}, nil
}
