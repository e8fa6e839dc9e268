//go:build long

package kafka_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func TestReaders(t *testing.T) {
	shared := startCluster(t, nil)
	for name, test := range map[string]func(*cluster){
		"MarkCoversAcknowledgedRecords": markCoversAcknowledgedRecords, "FullAnswerHasAllMarks": fullAnswerHasAllMarks, "SeveralShareATail": severalShareATail,
	} {
		t.Run(name, func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

func markCoversAcknowledgedRecords(c *cluster) {
	c.create("marked", 1)
	producer, first := c.dial(0), c.dial(1)
	for round := range int64(10) {
		r := fetchRequest("marked", 5*round)
		r.MaxWaitMillis = 10
		first.fetch(r) // it leaves a tail, which will get only the first of the five records
		for range 5 {
			wantCode(c.t, "produce", producer.produce("marked", 0, kafka.Batch(nil, "a")).ErrorCode, nil)
		}
		reader := first
		if round%2 == 0 {
			reader = c.dial(1)
		}
		r.MaxWaitMillis = 30_000
		if got := reader.fetch(r)[0].HighWatermark; got != 5*(round+1) {
			c.t.Errorf("the mark is %d after %d records", got, 5*(round+1))
		}
	}
}

func fullAnswerHasAllMarks(c *cluster) {
	const partitions = 40
	c.create("full", partitions)
	producer := c.dial(0)
	for end := int64(1); end <= 2; end++ {
		for p := range int32(partitions) {
			wantCode(c.t, "produce", producer.produce("full", p, kafka.Batch(nil, strings.Repeat("x", 20<<10))).ErrorCode, nil)
		}
		reader, r := c.dial(1), fetchRequest("full", make([]int64, partitions)...)
		r.MaxBytes, r.MaxWaitMillis = 30<<10, 30_000
		for range 2 {
			for _, p := range reader.fetch(r) {
				if p.HighWatermark != end || p.LastStableOffset != end || p.LogStartOffset != 0 {
					c.t.Fatalf("partition %d has the bounds %d and %d, want 0 and %d", p.Partition, p.LogStartOffset, p.HighWatermark, end)
				}
			}
		}
	}
}

// Records of this size are in recycled buffers, so a page that two requests both took for their own would be overwritten.
func severalShareATail(c *cluster) {
	const readers, count = 6, 300
	c.create("shared", 1)
	valueAt := func(offset int64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%05d", offset), 200) }
	var all sync.WaitGroup
	defer all.Wait()
	for range readers {
		w := c.dial(1)
		all.Go(func() {
			for offset := int64(0); offset < count; {
				r := fetchRequest("shared", offset)
				r.MaxWaitMillis = 30_000
				w.Write(kafka.Frames(r))
				answer, err := kafka.ReadAnswer(w, r)
				if err != nil {
					c.t.Error(err)
					return
				}
				got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &answer.(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
				if got.Err != nil || len(got.Records) == 0 {
					c.t.Errorf("at offset %d: %d records, error %v", offset, len(got.Records), got.Err)
					return
				}
				for _, record := range got.Records {
					if record.Offset != offset || !bytes.Equal(record.Value, valueAt(offset)) {
						c.t.Errorf("got %.20q at offset %d, want the record at %d", record.Value, record.Offset, offset)
						return
					}
					offset++
				}
			}
		})
	}
	producer := c.dial(1)
	for offset := range int64(count) {
		wantCode(c.t, "produce", producer.produce("shared", 0, kafka.Batch(nil, string(valueAt(offset)))).ErrorCode, nil)
	}
}
