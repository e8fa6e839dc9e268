package kafkasuite

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

var allocatedMetric = regexp.MustCompile(`(?m)^go_memstats_alloc_bytes_total (\S+)$`)

// countAllocations returns the bytes that our nodes allocate together, for each byte that the clients send or fetch.
func (s *session) countAllocations(length time.Duration) (runner.Sample, error) {
	s.traffic.produced.Store(0)
	s.traffic.fetched.Store(0)
	before, err := s.cluster.allocatedBytes(s.ctx)
	if err != nil {
		return runner.Sample{}, err
	}
	if _, err := s.round()(s, length); err != nil {
		return runner.Sample{}, err
	}
	after, err := s.cluster.allocatedBytes(s.ctx)
	moved := s.traffic.produced.Load() + s.traffic.fetched.Load()
	return runner.Sample{Value: (after - before) / float64(moved)}, err
}

func (c *cluster) allocatedBytes(ctx context.Context) (sum float64, _ error) {
	for _, s := range c.servers {
		metrics, err := c.get(ctx, "http://"+s.adminAddress+"/metrics")
		if err != nil {
			return 0, err
		}
		found := allocatedMetric.FindSubmatch(metrics)
		if found == nil {
			return 0, fmt.Errorf("the metrics of %s don't say what it has allocated", s.adminAddress)
		}
		bytes, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}
