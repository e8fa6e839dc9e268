//go:build long

package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// In a grownJournalArchive, the partitions of logTopic have taken turns with one record each. Between two writes of a log
// there were 384 KiB of others, so the ring has grown to 16 MiB, and the last commits lie beyond its first size.
const (
	grownLogs, grownRecords = 32, 28
	grownRecordBytes        = 12 << 10
	firstJournalSize        = 8 << 20
)

// grownJournalArchive has the data directories "1" and "2", whose nodes have lost their power. A log with only one copy
// wouldn't use the journal.
func (r release) grownJournalArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-grown-journal.zip")
}

// TestReleasedGrownJournalIsReplayed reads records that only the added part of a grown journal contains.
func TestReleasedGrownJournalIsReplayed(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasGrowingJournal() {
			continue
		}
		if _, err := os.Stat(r.grownJournalArchive()); err != nil && *recordReleases {
			t.Run(r.commit+"/record", r.recordGrownJournal) // a subtest gives the ports back
		}
		t.Run(r.commit, func(t *testing.T) {
			k := newBusyTopic(t)
			files, err := zip.OpenReader(r.grownJournalArchive())
			if err != nil {
				t.Fatalf("%v: a new release writes its data with -e2e.record", err)
			}
			defer func() { _ = files.Close() }()
			for _, m := range k.members {
				k.extract(files, fmt.Sprint(m.id), m.dataDir())
			}
			k.needsGrownJournals()
			k.startAfter(2 * time.Minute)
			k.produceToAll(k.busyProducer(), grownRecords)
			k.hasInAll(grownRecords + 1)
			k.noPanics()
		})
	}
}

func (r release) recordGrownJournal(t *testing.T) {
	out := t.TempDir()
	k := newBusyTopic(t)
	first := k.members[0]
	k.programs = r.build(t)
	k.startAfter(0)
	k.wait(first, len(k.members))
	k.command(first, "topics", "create", logTopic, "--partitions", fmt.Sprint(grownLogs), "--replication-factor", "2")
	k.wait(first, len(k.members))
	producer := k.busyProducer()
	for offset := range int64(grownRecords) {
		k.produceToAll(producer, offset)
	}
	for _, m := range k.members {
		m.kill()
	}
	for _, m := range k.members {
		m.dropUnsyncedFrames()
		m.keepDataDir(filepath.Join(out, fmt.Sprint(m.id)))
	}
	k.needsGrownJournals()
	pack(t, out, r.grownJournalArchive())
}

// newBusyTopic returns two nodes that serve Kafka's clients, and keep logTopic where the app's own log would be.
func newBusyTopic(t *testing.T) (k recordedKafka) {
	k.appCluster = newRecordedNodes(t, 2)
	k.useRecordedPorts(recordedGrownJournalPort)
	k.flags = []string{"-partitions", "1"}
	for _, m := range k.members {
		k.address = freeport.Address(t)
		m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: %q\n  logs:\n    dir: logs\n    topics: %s\n", k.address, logTopic)
	}
	return k
}

// needsGrownJournals requires a partition whose last record is in no node's segment, and only in the added part of the journals.
func (c *appCluster) needsGrownJournals() {
	c.t.Helper()
	isElsewhere := map[int]bool{}
	for _, m := range c.members {
		journal, err := os.ReadFile(filepath.Join(m.dataDir(), "logs", ".journal"))
		c.must(err)
		added := journal[min(firstJournalSize, len(journal)):]
		for partition := range grownLogs {
			last := grownValue(partition, grownRecords-1)
			if _, segment := m.logFile(partition, "head"); bytes.Contains(segment, last) || !bytes.Contains(added, last) {
				isElsewhere[partition] = true
			}
		}
	}
	count := grownLogs - len(isElsewhere)
	if c.t.Logf("only the grown journals contain the ends of %d partitions", count); count == 0 {
		c.t.Fatal("the release has left nothing to replay from a grown journal")
	}
}

func grownValue(partition int, offset int64) []byte {
	return fmt.Appendf(nil, "<%d/%d%s>", partition, offset, strings.Repeat(".", grownRecordBytes))
}

func (k recordedKafka) busyProducer() *kgo.Client {
	return k.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

// produceToAll writes the record for an offset to all partitions at once.
func (k recordedKafka) produceToAll(producer *kgo.Client, offset int64) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	var records []*kgo.Record
	for partition := range int32(grownLogs) {
		records = append(records, &kgo.Record{Topic: logTopic, Partition: partition, Value: grownValue(int(partition), offset), Timestamp: recordedAt})
	}
	k.must(producer.ProduceSync(ctx, records...).FirstErr())
}

// hasInAll requires that each partition has its records up to an end.
func (k recordedKafka) hasInAll(end int64) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	reader, next := k.client(kgo.ConsumeTopics(logTopic)), map[int32]int64{}
	for left := grownLogs * end; left > 0; {
		fetches := reader.PollFetches(ctx)
		k.must(fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, grownValue(int(r.Partition), r.Offset)) {
				k.t.Fatalf("partition %d has %.12q at offset %d, want offset %d", r.Partition, r.Value, r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			left--
		}
	}
}
