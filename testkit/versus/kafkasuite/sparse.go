package kafkasuite

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	// sparseInterval is the time between two records of a sparse load.
	sparseInterval = time.Second / 1000
	burstRecords   = 24_000
	// idleBeforeBurst is long enough for a server to put idle partitions to rest.
	idleBeforeBurst = 12 * time.Second
)

var (
	sparseFew  = workload{name: "sparse/30", partitions: 30, open: 16_000, isCold: true}
	sparseMany = workload{name: "sparse/3k", partitions: 3000, open: 16_000, isCold: true}
	idleMany   = workload{name: "burst/3k", partitions: 3000, linger: defaultLinger, open: burstRecords, isCold: true}
)

// drip sends to one partition after the other, at a steady rate. A record's latency runs from when it was due until
// it is acknowledged, so a producer that is held up hides nothing. A round reaches each partition at least once.
func (s *session) drip(length time.Duration) (runner.Sample, error) {
	latencies := make([]time.Duration, max(int(length/sparseInterval), s.partitions))
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) {
		began := time.Now()
		for i := range latencies {
			due := began.Add(time.Duration(i) * sparseInterval)
			time.Sleep(time.Until(due))
			s.sendThen(int32(s.sent%int64(s.partitions)), func(r *kgo.Record, err error) {
				latencies[i] = time.Since(due)
				s.checkAnswer(r, err)
			})
		}
		return int64(len(latencies)), s.drain()
	})
	if err != nil {
		return runner.Sample{}, err
	}
	sample := spent.sample()
	sample.P50 = runner.Quantile(latencies, 0.5)
	sample.P99 = runner.Quantile(latencies, 0.99)
	sample.Value = 1000 * sample.P50.Seconds()
	return sample, s.checkEnds()
}

// burst sends all its records at once, to one partition after the other, and returns the time until the last is
// acknowledged. It first waits until the topic has been idle for idleBeforeBurst.
func (s *session) burst(time.Duration) (runner.Sample, error) {
	time.Sleep(time.Until(s.idleSince.Add(idleBeforeBurst)))
	var spent cost
	err := spent.add(s.cluster, func() (int64, error) {
		for range burstRecords {
			s.send(int32(s.sent % int64(s.partitions)))
		}
		return burstRecords, s.drain()
	})
	s.idleSince = time.Now()
	sample := spent.sample()
	sample.Value = 1000 * spent.elapsed.Seconds()
	return sample, cmp.Or(err, s.checkEnds())
}
