package node_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// BenchmarkSustainedIDs offers three nodes 2,000 requests with ids a second, for a kind with the
// defaults. With -benchtime 1320000x it runs for a minute longer than ids are kept.
func BenchmarkSustainedIDs(b *testing.B) {
	const perSecond, callers = 2000, 2000
	counters := ringactor.Durable("counter", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		n.Value++
		return n, nil
	})
	f := newFleet(b, 3)
	for i := range f.nodes {
		f.start(i, node.WithKinds(counters))
	}
	f.ready(f.nodes...)
	var running sync.WaitGroup
	var failed atomic.Int64
	slots := make(chan struct{}, callers)
	pace := time.NewTicker(100 * time.Millisecond)
	defer pace.Stop()
	began := time.Now()
	for i := 0; b.Loop(); i++ {
		for time.Since(began) < time.Duration(i)*time.Second/perSecond {
			<-pace.C
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			id := ringactor.WithRequestID(fmt.Sprint("payment-", i))
			_, err := ringactor.Request[*wrapperspb.Int64Value](b.Context(), f.nodes[i%3], counters, fmt.Sprint(i%10_000), wrapperspb.Int64(1), id)
			if err != nil && failed.Add(1) == 1 {
				b.Logf("request %d: %v", i, err)
			}
		})
	}
	running.Wait()
	b.ReportMetric(float64(b.N)/time.Since(began).Seconds(), "ids/s")
	b.ReportMetric(float64(failed.Load()), "failed")
}
