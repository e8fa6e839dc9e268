package kafkasuite

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// processorTime reads the processes' clocks, which only Linux allows. Unlike [runner.CPU], it includes threads that
// have ended, and doesn't have to open a file for each of Java's hundreds.
func processorTime(processes []int) (sum time.Duration) {
	for _, id := range processes {
		clock := int32(^id<<3 | 2) // as clock_getcpuclockid(3) computes it
		var used unix.Timespec
		if unix.ClockGettime(clock, &used) == nil {
			sum += time.Duration(used.Nano())
		}
	}
	return sum
}

// A cost adds up the measured parts of a round.
type cost struct {
	records                   int64
	elapsed, servers, clients time.Duration
}

// add measures work, which returns the number of its records.
func (c *cost) add(of *cluster, work func() (int64, error)) error {
	servers := processorTime(of.processes())
	clients := runner.OwnCPU()
	began := time.Now()
	records, err := work()
	c.elapsed += time.Since(began)
	c.clients += runner.OwnCPU() - clients
	c.servers += processorTime(of.processes()) - servers
	c.records += records
	return err
}

// sample has the records in a second, and the processor time for 1,000 of them.
func (c *cost) sample() runner.Sample {
	return runner.Sample{
		Value:     float64(c.records) / c.elapsed.Seconds(),
		CPU:       1000 * (c.servers + c.clients) / time.Duration(c.records),
		ServerCPU: 1000 * c.servers / time.Duration(c.records),
	}
}

// traffic counts the bytes of Produce requests, and of the answers to Fetch.
type traffic struct{ produced, fetched atomic.Int64 }

func (t *traffic) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, exchange kgo.BrokerE2E) {
	switch kmsg.Key(key) {
	case kmsg.Produce:
		t.produced.Add(int64(exchange.BytesWritten))
	case kmsg.Fetch:
		t.fetched.Add(int64(exchange.BytesRead))
	}
}
