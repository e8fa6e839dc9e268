//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// A kafkaArchive has one topic and one group. The topic's first batch is deleted, and each batch has another codec.
const (
	recordedKafkaTopic, recordedGroup = "payments", "billing"
	recordedBatch                     = 20
	recordedEnd, recordedCommit       = 6 * recordedBatch, 47
)

var recordedKafkaSettings = map[string]string{"compression.type": "zstd", "max.message.bytes": "500000", "min.insync.replicas": "1"}

// kafkaArchive has the data directories "killed" and "stopped", the file "backup" and the destination "points".
func (r release) kafkaArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-kafka.zip")
}

// TestReleasedRecordsAndGroupsStay runs this version on what Kafka's clients have stored in a release. The restores
// begin without any log, so all records must come from the backups.
func TestReleasedRecordsAndGroupsStay(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasKafka() {
			continue
		}
		if _, err := os.Stat(r.kafkaArchive()); err != nil && *recordReleases {
			r.recordKafka(t)
		}
		for _, source := range []string{"stopped", "killed", "backup", "points"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				k, m := newRecordedKafka(t)
				k.unpack(r.kafkaArchive(), source)
				for round := range int64(2) {
					k.startAfter(time.Duration(2+round) * time.Minute)
					k.hasCommit(recordedCommit + round)
					end := recordedEnd + round*recordedBatch
					k.produce(end)
					k.hasRecords(recordedBatch, end+recordedBatch)
					k.commit(recordedCommit + round + 1)
					m.kill()
				}
				k.noPanics()
			})
		}
	}
}

func (r release) recordKafka(t *testing.T) {
	out, points := t.TempDir(), t.TempDir()
	k, m := newRecordedKafka(t)
	k.programs = r.build(t)
	environment := m.environment
	m.environment = append([]string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}, environment...)
	k.startAfter(0)
	k.wait(m, 1)
	k.createTopic()
	k.command(m, "topics", "update", recordedKafkaTopic, "--set", "log.backup=true")
	for offset := int64(0); offset < recordedEnd; offset += recordedBatch {
		k.produce(offset)
	}
	trim := kmsg.DeleteRecordsRequestTopic{Topic: recordedKafkaTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: recordedBatch}}}
	_, err := (&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{trim}, TimeoutMillis: 30_000}).RequestWith(t.Context(), k.client())
	k.must(err)
	k.hasRecords(recordedBatch, recordedEnd)
	k.commit(recordedCommit)
	k.awaitNextPoint() // it may have begun before the last write
	k.awaitNextPoint()
	m.kill()
	m.environment = environment
	replace(t, filepath.Join(out, "points"), points)
	m.keepDataDir(filepath.Join(out, "killed"))

	k.startAfter(30 * time.Second)
	k.wait(m, 1)
	k.command(m, "backup", "save", filepath.Join(out, "backup"))
	k.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))
	pack(t, out, r.kafkaArchive())
}

// recordedKafka is one node that serves Kafka's clients. Its shifted clock keeps the group's offsets from expiring.
type recordedKafka struct {
	*appCluster
	address string
}

func newRecordedKafka(t *testing.T) (recordedKafka, *member) {
	c, m := newRecordedCluster(t)
	k := recordedKafka{c, freeport.Address(t)}
	c.flags = []string{"-partitions", "1"}
	m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: %q\n  logs:\n    dir: records\n    topics: %s\n", k.address, recordedKafkaTopic)
	return k, m
}

func (k recordedKafka) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(k.address))...)
	k.must(err)
	k.t.Cleanup(client.Close)
	return client
}

func (k recordedKafka) createTopic() { k.createTopicWith(recordedKafkaTopic, recordedKafkaSettings) }

func (k recordedKafka) createTopicWith(name string, settings map[string]string) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
	for name, value := range settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	answer, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000}).RequestWith(k.t.Context(), k.client())
	k.must(err)
	k.must(kerr.ErrorForCode(answer.Topics[0].ErrorCode))
}

// recordAt returns the record for an offset. Some lack a key or a value, and their times go backwards.
func recordAt(offset int64) *kgo.Record {
	r := &kgo.Record{Topic: recordedKafkaTopic, Offset: offset, Timestamp: recordedAt.Add(-time.Duration(offset) * time.Hour)}
	if offset%3 > 0 {
		r.Key = fmt.Append(nil, "key", offset%7)
	}
	if offset%5 > 0 {
		r.Value = fmt.Append(nil, strings.Repeat("tea ", 30), offset)
		r.Headers = []kgo.RecordHeader{{Key: "trace", Value: fmt.Append(nil, offset)}, {Key: "null"}}
	}
	return r
}

func recordText(r *kgo.Record) string {
	return fmt.Sprintf("%d at %d: %#v %#v %#v", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, append([]kgo.RecordHeader{}, r.Headers...))
}

// produce writes the batch that begins at an offset.
func (k recordedKafka) produce(offset int64) {
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	var records []*kgo.Record
	for i := range int64(recordedBatch) {
		records = append(records, recordAt(offset+i))
	}
	k.must(k.client(kgo.ProducerBatchCompression(codecs[int(offset/recordedBatch)%len(codecs)])).ProduceSync(ctx, records...).FirstErr())
}

func (k recordedKafka) hasRecords(start, end int64) {
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	client := k.client(kgo.ConsumeTopics(recordedKafkaTopic))
	for offset := start; offset < end; {
		fetches := client.PollFetches(ctx)
		k.must(fetches.Err())
		for _, r := range fetches.Records() {
			if got, want := recordText(r), recordText(recordAt(offset)); got != want {
				k.t.Fatalf("got the record %s, want %s", got, want)
			}
			offset++
		}
	}
}

// groupClient names topics by their names, which the newest versions of the requests no longer do.
func (k recordedKafka) groupClient() *kgo.Client { return k.client(kgo.MaxVersions(kversion.V2_8_0())) }

func (k recordedKafka) commit(offset int64) {
	client := k.groupClient()
	request := kmsg.OffsetCommitRequest{Group: recordedGroup, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: recordedKafkaTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1, Metadata: new(fmt.Sprint("at ", offset))}},
	}}}
	k.until("the group commits", patience, func(ctx context.Context) error {
		answer, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
	})
}

func (k recordedKafka) hasCommit(offset int64) {
	client := k.groupClient()
	request := kmsg.OffsetFetchRequest{Group: recordedGroup, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: recordedKafkaTopic, Partitions: []int32{0}}}}
	var got kmsg.OffsetFetchResponseTopicPartition
	k.until("the group answers", patience, func(ctx context.Context) error {
		answer, err := request.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(answer.ErrorCode)
		}
		if err != nil {
			return err
		}
		got = answer.Topics[0].Partitions[0]
		return kerr.ErrorForCode(got.ErrorCode)
	})
	if got.Offset != offset || *got.Metadata != fmt.Sprint("at ", offset) {
		k.t.Fatalf("the group has committed %d with %q, want %d", got.Offset, *got.Metadata, offset)
	}
}
