//go:build long

package e2e

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkRecordCommands times "topics write" and "topics read" beside franz-go, and then a search of 250 MB of text.
func BenchmarkRecordCommands(b *testing.B) {
	const records, valueBytes = 200_000, 160
	c, brokers := startLargeKafka(b)
	for _, name := range []string{"commands", "client", "large"} {
		c.ask("topics", "create", name, "--partitions", "12")
	}
	c.ask("topics", "create", "live", "--partitions", "16")
	c.ask("wait")
	report := func(unit string, amount float64, work func()) {
		began := time.Now()
		work()
		b.ReportMetric(amount/time.Since(began).Seconds(), unit)
	}

	var lines strings.Builder
	keyed := make([]*kgo.Record, records)
	for i := range keyed {
		keyed[i] = kgo.KeyStringRecord(fmt.Sprint(i), fmt.Sprintf("%0*d", valueBytes, i))
		fmt.Fprintf(&lines, "%s:%s\n", keyed[i].Key, keyed[i].Value)
	}
	report("command-writes/s", records, func() {
		write := exec.Command(mustProgram(b), "topics", "write", "commands", "--key-separator", ":", "--server", c.server())
		write.Stdin = strings.NewReader(lines.String())
		_, err := write.Output()
		c.must(err)
	})
	report("command-reads/s", records, func() {
		values, _ := c.operate("topics", "read", "commands", "--from", "oldest", "--values", "--server", c.server())
		if got := strings.Count(values, "\n") + 1; got != records {
			b.Fatalf("read %d records, want %d", got, records)
		}
	})
	report("client-writes/s", records, func() {
		producer := c.kafkaClient(brokers, kgo.DefaultProduceTopic("client"))
		c.must(producer.ProduceSync(b.Context(), keyed...).FirstErr())
	})
	report("client-reads/s", records, func() {
		consumer := c.kafkaClient(brokers, kgo.ConsumeTopics("client"))
		defer consumer.Close()
		for got := 0; got < records; {
			fetches := consumer.PollFetches(b.Context())
			c.must(fetches.Err())
			got += fetches.NumRecords()
		}
	})

	const largeMB, needle = 250, "a needle in a haystack"
	c.producer = c.kafkaClient(brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range int32(largeMB) {
		megabyte := make([]*kgo.Record, 1000)
		for j := range megabyte {
			megabyte[j] = &kgo.Record{Topic: "large", Partition: i % 12, Value: []byte(strings.Repeat(rand.Text(), 40)[:1000])}
		}
		c.must(c.producer.ProduceSync(b.Context(), megabyte...).FirstErr())
	}
	c.ask("topics", "write", "large", needle)
	search := func() {
		said, _ := c.operate("topics", "read", "large", "--from", "oldest", "--search", needle, "--values", "--server", c.server())
		if !strings.Contains(said, needle) {
			b.Errorf("the search has missed the record:\n%s", said)
		}
	}
	report("searched-MB/s", largeMB, search)
	before := c.appendDuring(func() { <-time.After(5 * time.Second) })
	during := c.appendDuring(func() { report("searched-beside-appends-MB/s", largeMB, search) })
	b.Logf("appends: %s before, and %s during the search", before, during)
}
