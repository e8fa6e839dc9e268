//go:build long

package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	kafkaPartitions = 3
	// A producer gets one record for each key in every tick. The keys reach all partitions with the hash of each client.
	kafkaKeys, kafkaTick = 10, 250 * time.Millisecond
)

// kafkaTraffic is a topic with one client's producer and consumer. The values of its records count up from 0.
type kafkaTraffic struct {
	t            *testing.T
	client       kafkaClient
	topic        string
	isIdempotent bool

	sent                     atomic.Int64
	hasCrashed               atomic.Bool
	reports, consumed        output
	producerLog, consumerLog output
	stopFeeding              context.CancelFunc
	produced                 chan struct{} // closed when the producer has ended
}

// kafkaRecord is a value, and the place in the log where somebody has seen it.
type kafkaRecord struct{ value, partition, offset int64 }

func startKafkaTraffic(t *testing.T, client kafkaClient, role kafkaRole, brokers, topic string) *kafkaTraffic {
	k := &kafkaTraffic{t: t, client: client, topic: topic, produced: make(chan struct{})}
	k.isIdempotent = role == idempotentProducer || role == defaultProducer && client.isIdempotentByDefault
	in, feed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	feeding, stop := context.WithCancel(ctx)
	k.stopFeeding = stop
	var running sync.WaitGroup
	running.Go(func() {
		defer feed.Close()
		k.feed(feeding, feed)
	})
	running.Go(func() {
		defer close(k.produced)
		defer in.Close()
		err := client.run(ctx, kafkaJob{role: role, brokers: brokers, topic: topic, in: in, out: &k.reports, log: &k.producerLog})
		if ctx.Err() == nil && (err != nil || feeding.Err() == nil) {
			t.Errorf("%s: the producer has ended: %v\n%s", topic, err, k.producerLog.tail(1000))
			k.hasCrashed.Store(true)
		}
	})
	running.Go(func() {
		err := client.run(ctx, kafkaJob{role: groupConsumer, brokers: brokers, topic: topic, out: &k.consumed, log: &k.consumerLog})
		if ctx.Err() == nil {
			t.Errorf("%s: the consumer has ended: %v\n%s", topic, err, k.consumerLog.tail(1000))
			k.hasCrashed.Store(true)
		}
	})
	t.Cleanup(func() {
		running.Wait()
		if t.Failed() {
			t.Logf("%s, the producer:\n%s\nthe consumer:\n%s", topic, k.producerLog.tail(6000), k.consumerLog.tail(6000))
		}
	})
	return k
}

func (k *kafkaTraffic) feed(ctx context.Context, to io.Writer) {
	pace := time.NewTicker(kafkaTick)
	defer pace.Stop()
	for {
		var lines []byte
		for key := range kafkaKeys {
			lines = fmt.Appendf(lines, "key%d:%d\n", key, k.sent.Add(1)-1)
		}
		if _, err := to.Write(lines); err != nil {
			return // the producer has ended, which is reported
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
	}
}

// records parses the complete lines that begin with a prefix.
func (k *kafkaTraffic) records(text, prefix string) (records []kafkaRecord) {
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, prefix)
		if !ok || !strings.HasSuffix(line, "\n") {
			continue
		}
		var r kafkaRecord
		if _, err := fmt.Sscan(rest, &r.value, &r.partition, &r.offset); err != nil {
			k.t.Fatalf("%s: the client has printed %q: %v", k.topic, line, err)
		}
		records = append(records, r)
	}
	return records
}

// flows returns a check that the consumer gets new records, which have yet to be sent, from all partitions.
func (k *kafkaTraffic) flows() func(context.Context) error {
	parsed := strings.LastIndexByte(k.consumed.String(), '\n') + 1
	from := k.sent.Load()
	partitions := map[int64]bool{}
	return func(context.Context) error {
		if k.hasCrashed.Load() {
			k.t.FailNow()
		}
		text := k.consumed.String()
		text = text[parsed : strings.LastIndexByte(text, '\n')+1]
		parsed += len(text)
		for _, r := range k.records(text, "") {
			if r.value >= from {
				partitions[r.partition] = true
			}
		}
		if len(partitions) < kafkaPartitions {
			return fmt.Errorf("the consumer has records from %d on only of the partitions %v", from, partitions)
		}
		return nil
	}
}

func (k *kafkaTraffic) failures() []string {
	if k.client.isSilent {
		return k.producerLog.lines("Delivery failed")
	}
	return k.reports.lines("failed ")
}

// kafkaLog has the values in each partition of a topic, by their offsets.
type kafkaLog [kafkaPartitions][]int64

func (l *kafkaLog) has(r kafkaRecord) bool {
	values := l[r.partition]
	return r.offset >= 0 && r.offset < int64(len(values)) && values[r.offset] == r.value
}

// readKafkaLog reads a topic up to its present end.
func readKafkaLog(ctx context.Context, brokers, topic string) (*kafkaLog, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.ConsumeTopics(topic))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for p := range int32(kafkaPartitions) {
		asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	ends, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{asked}}).RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var log kafkaLog
	for _, end := range ends.Topics[0].Partitions {
		if end.ErrorCode != 0 {
			return nil, fmt.Errorf("the end of partition %d: error code %d", end.Partition, end.ErrorCode)
		}
		for int64(len(log[end.Partition])) < end.Offset {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return nil, err
			}
			for _, r := range fetches.Records() {
				var value int64
				if _, err := fmt.Sscan(string(r.Value), &value); err != nil || r.Offset != int64(len(log[r.Partition])) || string(r.Key) != fmt.Sprint("key", value%kafkaKeys) {
					return nil, fmt.Errorf("partition %d has %q:%q at offset %d, after %d records", r.Partition, r.Key, r.Value, r.Offset, len(log[r.Partition]))
				}
				log[r.Partition] = append(log[r.Partition], value)
			}
		}
	}
	return &log, nil
}

// checkProducer compares the log with what the producer was told, once that has ended.
func (k *kafkaTraffic) checkProducer(log *kafkaLog) {
	stored := map[int64]bool{}
	var repeated, late []kafkaRecord
	for p, values := range log {
		highest := int64(-1)
		for offset, value := range values {
			r := kafkaRecord{value, int64(p), int64(offset)}
			switch {
			case stored[value]:
				repeated = append(repeated, r)
			case value < highest:
				late = append(late, r)
			}
			stored[value] = true
			highest = max(highest, value)
		}
	}
	sent, failures := int(k.sent.Load()), k.failures()
	k.t.Logf("%s: %d records sent, %d failed, %d stored twice, %d out of order", k.topic, sent, len(failures), len(repeated), len(late))
	if len(failures) > 0 {
		k.t.Logf("%s: the first: %s", k.topic, failures[0])
	}
	if k.isIdempotent && len(repeated)+len(late) > 0 {
		k.t.Errorf("%s: stored twice: %+v, out of order: %+v", k.topic, repeated[:min(len(repeated), 10)], late[:min(len(late), 10)])
	}
	if k.client.isSilent {
		if len(stored) != sent {
			k.t.Errorf("%s: the log has %d of %d records", k.topic, len(stored), sent)
		}
		return
	}
	acknowledged := k.records(k.reports.String(), "ok ")
	if len(acknowledged)+len(failures) != sent {
		k.t.Errorf("%s: of %d records, %d were acknowledged and %d failed", k.topic, sent, len(acknowledged), len(failures))
	}
	for _, r := range acknowledged {
		if !log.has(r) {
			k.t.Errorf("%s: %+v was acknowledged, but isn't there; stored elsewhere: %v", k.topic, r, stored[r.value])
			return
		}
	}
}

// checkConsumer returns an error unless the group has got all records of the log, and no others.
func (k *kafkaTraffic) checkConsumer(log *kafkaLog) error {
	got := map[kafkaRecord]bool{}
	for _, r := range k.records(k.consumed.String(), "") {
		if !log.has(r) {
			return fmt.Errorf("it has got %+v, which the log lacks", r)
		}
		got[r] = true
	}
	for p, values := range log {
		for offset, value := range values {
			if r := (kafkaRecord{value, int64(p), int64(offset)}); !got[r] {
				return fmt.Errorf("it lacks %+v", r)
			}
		}
	}
	return nil
}
