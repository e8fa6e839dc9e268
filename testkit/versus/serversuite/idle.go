package serversuite

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	cpu    = "cpu"
	memory = "memory"

	settleTime  = 5 * time.Second // until the nodes have done what follows a start
	measureTime = 5 * time.Second // at least
)

// Idle returns the suite "idle": what a node of an idle cluster of three costs.
func Idle() runner.Suite {
	measures := map[string]runner.Measure{rivven: measureIdle, etcd: measureIdle, hashicorp: measureIdle}
	return runner.Suite{Name: "idle", Systems: systems(rivven, etcd, hashicorp), Cases: []runner.Case{
		{Name: cpu, Unit: "% of a core", Measure: measures, Limits: []runner.Limit{{AtMost: 1}, {Against: etcd, AtMost: 1}}},
		{Name: memory, Unit: "MB", Measure: measures, Limits: []runner.Limit{{AtMost: 32}, {Against: etcd, AtMost: 1}}},
	}}
}

func measureIdle(ctx context.Context, r runner.Round) (sample runner.Sample, err error) {
	s, err := start(ctx, r)
	if err != nil {
		return sample, err
	}
	defer s.stop()
	time.Sleep(settleTime)
	if r.Case == memory {
		sample.Value, err = s.mean(runner.ResidentMB)
		return sample, err
	}
	before, err := s.mean(runner.CPUSeconds)
	if err != nil {
		return sample, err
	}
	began := time.Now()
	time.Sleep(max(r.For, measureTime))
	after, err := s.mean(runner.CPUSeconds)
	sample.Value = 100 * (after - before) / time.Since(began).Seconds()
	return sample, err
}

// mean returns the mean of a figure over the servers.
func (s *servers) mean(of func(process int) (float64, error)) (float64, error) {
	sum := 0.0
	for _, c := range s.commands {
		v, err := of(c.Process.Pid)
		if err != nil {
			return 0, err
		}
		sum += v
	}
	return sum / float64(len(s.commands)), nil
}
