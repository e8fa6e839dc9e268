//go:build long && unix

package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// processorTime returns the processor time that the whole process has used, with its three nodes and their clients.
func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// The consumer asks twice a second, as those of Java and librdkafka do. Run it with -benchtime=1x.
func BenchmarkIdleConsumer(b *testing.B) {
	const partitions = 1000
	c := startCluster(b, nil)
	c.create("idle", partitions)
	w := c.dial(0)
	c.until("all partitions are online", func() bool {
		return !slices.ContainsFunc(w.metadata("idle", false).Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < 3 })
	})
	share := func(d time.Duration) float64 {
		before := processorTime(b)
		<-time.After(d)
		return 100 * float64(processorTime(b)-before) / float64(d)
	}
	share(20 * time.Second) // the new replicas settle
	b.ReportMetric(share(20*time.Second), "%core-without")
	client := c.client(kgo.ConsumeTopics("idle"), kgo.FetchMaxWait(500*time.Millisecond))
	go client.PollFetches(c.ctx)
	share(10 * time.Second)
	b.ReportMetric(share(30*time.Second), "%core-with")
}

func BenchmarkKeyedRecords(b *testing.B) {
	c := startCluster(b, nil)
	topics := 0
	for _, partitions := range []int{16, 256} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			topics++
			name := fmt.Sprint("keyed-", topics)
			c.create(name, partitions)
			producer, consumer := c.client(kgo.DefaultProduceTopic(name)), c.client(kgo.ConsumeTopics(name))
			defer consumer.Close()
			send := func(count int) {
				var all sync.WaitGroup
				all.Go(func() {
					for left := count; left > 0 && c.ctx.Err() == nil; {
						left -= consumer.PollFetches(c.ctx).NumRecords()
					}
				})
				for i := range count {
					value := fmt.Appendf(nil, `{"order":%d,"customer":"customer-%d","items":[{"name":"green tea","count":%d}],"currency":"EUR"}`, i, i%9973, i%7)
					producer.Produce(context.Background(), &kgo.Record{Key: value[:16], Value: value}, func(_ *kgo.Record, err error) {
						if err != nil {
							b.Error(err)
						}
					})
				}
				all.Wait()
			}
			send(20_000)
			before := processorTime(b)
			b.ResetTimer()
			send(b.N)
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "processor-ns/op")
		})
	}
}
