//go:build long

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// archivedTopic is a topic of a compactionArchive. Record i has the offset i, and the key i modulo keys.
type archivedTopic struct {
	name          string
	settings      map[string]string
	records, keys int
}

var (
	// The first 5,000 records are in batches that stay as the producer has compressed them, and need an index of their
	// times. The others came in one batch that was too large for that, so they are stored in parts.
	keptBatches = archivedTopic{name: "batches", records: 7500, keys: 7500}
	// The cleaner has finished with this log.
	cleanedLog = archivedTopic{name: "cleaned", records: 100, keys: 10, settings: map[string]string{"cleanup.policy": "compact"}}
	// The cleaner is in a pass over this log. See compactionArchive.
	logInAPass = archivedTopic{name: "cleaning", records: 2400, keys: 800, settings: map[string]string{"cleanup.policy": "compact"}}
	// This topic has a retention, and is never cleaned.
	expiringTable = archivedTopic{name: "expiring", records: 100, keys: 10, settings: map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "86400000"}}
)

var inSecondCarrier = killPoint{
	name: "second-carrier", file: "ringactor/topiclog/internal/compacted/write.go", function: "func (v *View) Append(", when: "h.Count > 0 && h.From > 0",
}

// record returns the i-th record. The last one of every seventh key is a tombstone.
func (topic archivedTopic) record(i int) *kgo.Record {
	r := &kgo.Record{Topic: topic.name, Offset: int64(i), Key: fmt.Append(nil, i%topic.keys), Timestamp: recordedAt.Add(time.Duration(i-topic.records) * time.Second)}
	if i < topic.records-topic.keys || i%topic.keys%7 > 0 {
		r.Value = fmt.Append(nil, strings.Repeat("tea ", 250), i)
	}
	return r
}

// compactionArchive has the recorded topics. In the data directory "killed", the cleaner has copied only a part of
// logInAPass. In "stopped", in the file "backup" and in the destination "points", a whole copy waits for its trim.
func (r release) compactionArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-compaction.zip")
}

// TestReleasedBatchesAndCompactedLogsGoOn reads all that a release has stored, seeks in it, and lets the cleaner continue.
func TestReleasedBatchesAndCompactedLogsGoOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasCompaction() {
			continue
		}
		if _, err := os.Stat(r.compactionArchive()); err != nil && *recordReleases {
			r.recordCompaction(t)
		}
		for _, source := range []string{"stopped", "killed", "backup", "points"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				k, m := newArchivedTopics(t)
				k.unpack(r.compactionArchive(), source)
				for round := range 2 {
					k.startAfter(time.Duration(2+round) * time.Minute)
					k.wait(m, 1)
					k.awaitCount(keptBatches, keptBatches.records)
					k.seeks(keptBatches, 0, 1234, 4999, 6000)
					k.awaitCount(expiringTable, expiringTable.records)
					k.awaitCount(cleanedLog, cleanedLog.keys)
					k.readTable(logInAPass)
					k.command(m, "topics", "update", logInAPass.name, "--set", "log.compact.max_lag=1s")
					k.awaitCount(logInAPass, logInAPass.keys)
					k.seeks(logInAPass, 1600, 2000, 2399)
					m.kill()
				}
				k.noPanics()
			})
		}
	}
}

func newArchivedTopics(t *testing.T) (recordedKafka, *member) {
	k, m := newRecordedKafka(t)
	m.moreYAML = strings.Replace(m.moreYAML, recordedKafkaTopic, `"*"`, 1)
	return k, m
}

func (r release) recordCompaction(t *testing.T) {
	out, points := t.TempDir(), t.TempDir()
	k, m := newArchivedTopics(t)
	k.programs = r.buildIn(t, t.TempDir(), inSecondCarrier)
	environment := append(m.environment, "RIVVEN_KAFKA_COMPACT_DELETE=expire") // for expiringTable
	m.environment = append([]string{killEnvironment + "=" + inSecondCarrier.name}, environment...)
	k.startAfter(0)
	k.wait(m, 1)
	for _, topic := range []archivedTopic{keptBatches, cleanedLog, logInAPass, expiringTable} {
		k.createTopicWith(topic.name, topic.settings)
		k.command(m, "topics", "update", topic.name, "--set", "log.backup=true")
		k.produceRange(topic, 0, min(topic.records, 5000))
	}
	k.produceRange(keptBatches, 5000, keptBatches.records, kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(4<<20))
	k.command(m, "topics", "update", cleanedLog.name, "--set", "log.compact.max_lag=1s")
	k.awaitCount(cleanedLog, cleanedLog.keys)
	k.try(m, "topics", "update", logInAPass.name, "--set", "log.kafka.segment.ms=30000") // it may be killed before it answers
	if code := m.wait(patience); code != -1 {
		t.Fatalf("the process exits with %d, and is not killed", code)
	}
	m.keepDataDir(filepath.Join(out, "killed"))

	m.environment = append([]string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}, environment...)
	k.startAfter(30 * time.Second)
	k.wait(m, 1)
	k.until("the next pass has copied the log, and waits for its trim", patience, func(ctx context.Context) error {
		const firstPass, opening, carriers = 2, 1, 3 // offsets that the cleaner uses
		log, err := k.api.TopicLog(ctx, logInAPass.name)
		if err == nil && log.Partitions[0].End < uint64(logInAPass.records+firstPass+opening+carriers) {
			return fmt.Errorf("the log is %+v", log.Partitions[0])
		}
		return err
	})
	k.awaitNextPoint() // it may have begun before the last carrier
	k.awaitNextPoint()
	k.command(m, "backup", "save", filepath.Join(out, "backup"))
	k.awaitCount(logInAPass, logInAPass.records)
	k.stop(m)
	replace(t, filepath.Join(out, "points"), points)
	m.keepDataDir(filepath.Join(out, "stopped"))
	if indexes, _ := filepath.Glob(filepath.Join(out, "stopped", "records", keptBatches.name, "*.times")); len(indexes) == 0 {
		t.Fatal("the release has written no index of times")
	}
	pack(t, out, r.compactionArchive())
}

// produceRange writes some of a topic's records, in batches that are as large as the options allow.
func (k recordedKafka) produceRange(topic archivedTopic, from, to int, options ...kgo.Opt) {
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		records = append(records, topic.record(i))
	}
	options = append(options, kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerLinger(time.Second))
	k.must(k.client(options...).ProduceSync(ctx, records...).FirstErr())
}

// readTable checks that a reader gets only records that were written, in order, and the last one of each key.
func (k recordedKafka) readTable(topic archivedTopic) (count int) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	client := k.client(kgo.ConsumeTopics(topic.name))
	defer client.Close()
	got, want := map[string]int{}, map[string]int{}
	for next := 0; next < topic.records; {
		fetches := client.PollFetches(ctx)
		k.must(fetches.Err())
		for _, r := range fetches.Records() {
			if i := int(r.Offset); i < next || recordText(r) != recordText(topic.record(i)) {
				k.t.Fatalf("%s has %.200s after offset %d, want %.200s", topic.name, recordText(r), next-1, recordText(topic.record(i)))
			}
			got[string(r.Key)], next = int(r.Offset), int(r.Offset)+1
			count++
		}
	}
	for i := range topic.records {
		want[string(topic.record(i).Key)] = i
	}
	if !maps.Equal(got, want) {
		k.t.Fatalf("the keys of %s end at the offsets %v, want %v", topic.name, got, want)
	}
	return count
}

func (k recordedKafka) awaitCount(topic archivedTopic, want int) {
	k.t.Helper()
	k.until(fmt.Sprintf("%s has %d records", topic.name, want), patience, func(context.Context) error {
		if count := k.readTable(topic); count != want {
			return fmt.Errorf("it has %d", count)
		}
		return nil
	})
}

// seeks looks for records by their timestamps.
func (k recordedKafka) seeks(topic archivedTopic, offsets ...int) {
	k.t.Helper()
	client := k.client()
	for _, offset := range offsets {
		request := kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 30_000, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: topic.record(offset).Timestamp.UnixMilli()}},
		}}}
		answer, err := request.RequestWith(k.t.Context(), client)
		k.must(err)
		if got := answer.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != int64(offset) {
			k.t.Fatalf("a seek in %s finds offset %d with the error %v, want %d", topic.name, got.Offset, kerr.ErrorForCode(got.ErrorCode), offset)
		}
	}
}
