//go:build long

package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// In an undecidedArchive, recordedOutput has a plain record, and then one of the open transaction recordedOpenID, which also
// has an offset for recordedGroup. The plain records after that are large enough for the log to store its table of
// undecided transactions. Each of manyRecordsTopics has manyRecords, all but the first in one batch.
// The kind "scanner" was resized from one partition, and the kind "stock" has accepted its types.
const (
	undecidedOffset, undecidedEnd = 1, 8
	undecidedCommit               = 2
	manyRecords                   = 70_000
	resizedPartitions             = 3
)

var (
	// manyRecordsTopics has the magic of each topic's log, and its value of log.records.
	manyRecordsTopics = map[string]struct{ magic, hasRecords string }{
		"clicks": {"RVTLOG5", "true"},
		"ticks":  {"RVTLOG6", "false"},
	}
	recordedScanner = item{key: "scanner.recorded"}
	recordedStock   = item{key: "tea", value: 12}
)

// undecidedArchive has the data directories "killed" and "stopped", the file "backup" and the destination "points".
func (r release) undecidedArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-undecided.zip")
}

// TestReleasedUndecidedLogsAndKindsGoOn ends a transaction that a release has left undecided, and reads batches of more than
// 65,536 records. A resized kind must keep its partitions and tokens, and a kind's accepted types must keep out a program
// with a renamed field.
func TestReleasedUndecidedLogsAndKindsGoOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasUndecidedTables() {
			continue
		}
		if _, err := os.Stat(r.undecidedArchive()); err != nil && *recordReleases {
			r.recordUndecided(t)
		}
		t.Run(r.commit+"/formats", r.hasUndecidedFormats)
		for _, source := range []string{"stopped", "killed", "backup", "points"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				k, m := newArchivedTopics(t)
				k.unpack(r.undecidedArchive(), source)
				environment := m.environment
				m.environment = append([]string{"APP_STOCK=renamed"}, environment...)
				k.startAfter(2 * time.Minute)
				k.refusesKind("stock")
				m.kill()

				m.environment = append([]string{"APP_STOCK=recorded"}, environment...)
				k.startAfter(3 * time.Minute)
				k.hasKinds()
				k.hasStableEnd(undecidedOffset)
				if source == "backup" || source == "points" {
					k.discardLost(m)
					k.hasCommit(undecidedCommit - 1)
				} else {
					k.commitOpen()
					k.hasCommit(undecidedCommit)
				}
				k.hasStableEnd(undecidedEnd)
				for name := range manyRecordsTopics {
					k.hasManyRecords(name)
				}
				k.noPanics()
			})
		}
	}
}

// hasUndecidedFormats requires that the archive contains the formats for which it was recorded.
func (r release) hasUndecidedFormats(t *testing.T) {
	files, err := zip.OpenReader(r.undecidedArchive())
	if err != nil {
		t.Fatalf("%v: a new release writes its data with -e2e.record", err)
	}
	defer func() { _ = files.Close() }()
	magics := map[string]string{"backup": "RVBACK05", "points/": "RVPOIN05"} // by the beginning of a path
	for _, source := range []string{"stopped", "killed"} {
		magics[source+"/records/"+recordedOutput] = "RVTTXN01"
		for name, topic := range manyRecordsTopics {
			magics[source+"/records/"+name] = topic.magic
		}
	}
	for prefix, magic := range magics {
		hasMagic := func(file *zip.File) bool {
			if !strings.HasPrefix(file.Name, prefix) {
				return false
			}
			content, _ := fs.ReadFile(files, file.Name) // a folder has none
			return bytes.HasPrefix(content, []byte(magic))
		}
		if !slices.ContainsFunc(files.File, hasMagic) {
			t.Errorf("no file in %s has the format %s", prefix, magic)
		}
	}
}

func (r release) recordUndecided(t *testing.T) {
	out, points := t.TempDir(), t.TempDir()
	k, m := newArchivedTopics(t)
	k.programs = r.build(t)
	environment := append(m.environment, "APP_STOCK=recorded")
	m.environment = append([]string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}, environment...)
	k.startAfter(0)
	k.wait(m, 1)
	k.must(addTo("stock")(t.Context(), k.appCluster, recordedStock))
	k.must(writeToken("scanner")(t.Context(), k.appCluster, recordedScanner))
	k.command(m, "kinds", "update", "scanner", "--partitions", fmt.Sprint(resizedPartitions))
	k.hasKinds()
	for name, topic := range manyRecordsTopics {
		k.createTopicWith(name, map[string]string{"log.records": topic.hasRecords})
		k.produceManyRecords(name)
	}
	k.leaveUndecided()
	k.hasStableEnd(undecidedOffset)

	k.awaitNextPoint() // it may have begun before the last write
	k.awaitNextPoint()
	m.kill()
	m.environment = environment
	replace(t, filepath.Join(out, "points"), points)
	m.keepDataDir(filepath.Join(out, "killed"))

	k.startAfter(time.Minute)
	k.wait(m, 1)
	k.command(m, "backup", "save", filepath.Join(out, "backup"))
	k.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))
	pack(t, out, r.undecidedArchive())
}

func (k recordedKafka) leaveUndecided() {
	k.createTopic()
	k.produce(0)
	k.commit(undecidedCommit - 1)
	k.createTopicWith(recordedOutput, map[string]string{"compression.type": "uncompressed"})
	plain := k.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	k.writeOne(plain, recordedOutput, []byte("plain"))

	open := k.client(kgo.TransactionalID(recordedOpenID), kgo.TransactionTimeout(15*time.Minute))
	k.must(open.BeginTransaction())
	k.writeOne(open, recordedOutput, []byte("open"))
	producer, epoch, err := open.ProducerID(k.t.Context())
	k.must(err)
	offset := kmsg.TxnOffsetCommitRequestTopicPartition{Offset: undecidedCommit, LeaderEpoch: -1, Metadata: new(fmt.Sprint("at ", undecidedCommit))}
	answer, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: recordedOpenID, ProducerID: producer, ProducerEpoch: epoch, Group: recordedGroup, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: recordedKafkaTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{offset}}},
	}).RequestWith(k.t.Context(), open)
	k.must(err)
	k.must(kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode))

	for range undecidedEnd - undecidedOffset - 1 {
		k.writeOne(plain, recordedOutput, make([]byte, 800<<10))
	}
}

// commitOpen commits the recorded transaction in the name of its producer.
func (k recordedKafka) commitOpen() {
	k.t.Helper()
	asker := k.client()
	k.until("the open transaction commits", patience, func(ctx context.Context) error {
		described, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{recordedOpenID}}).RequestWith(ctx, asker)
		if err != nil {
			return err
		}
		open := described.TransactionStates[0]
		end := kmsg.EndTxnRequest{TransactionalID: recordedOpenID, ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch, Commit: true}
		answer, err := end.RequestWith(ctx, asker)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.ErrorCode)
	})
}

// hasStableEnd waits until recordedOutput has this last stable offset.
func (k recordedKafka) hasStableEnd(want int64) {
	k.t.Helper()
	const latest, readCommitted = -1, 1
	asker := k.client()
	k.until(fmt.Sprint("the stable end is ", want), patience, func(ctx context.Context) error {
		answer, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: readCommitted, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: recordedOutput, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: latest, CurrentLeaderEpoch: -1}},
		}}}).RequestWith(ctx, asker)
		if err != nil {
			return err
		}
		if got := answer.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != want {
			return fmt.Errorf("it is %+v", got)
		}
		return nil
	})
}

// manyRecordsValue is short, so that all records fit into one batch.
func manyRecordsValue(offset int64) []byte { return []byte{byte(offset / 1000)} }

func (k recordedKafka) produceManyRecords(topic string) {
	producer := k.client(kgo.ManualFlushing(), kgo.MaxBufferedRecords(manyRecords))
	produced := kgo.AbortingFirstErrPromise(producer)
	for offset := range int64(manyRecords) {
		producer.Produce(k.t.Context(), &kgo.Record{Topic: topic, Value: manyRecordsValue(offset), Timestamp: recordedAt}, produced.Promise())
		if offset == 0 { // the client splits what it has buffered before it knows the topic
			k.must(producer.Flush(k.t.Context()))
		}
	}
	k.must(errors.Join(producer.Flush(k.t.Context()), produced.Err()))
}

func (k recordedKafka) hasManyRecords(topic string) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	reader := k.client(kgo.ConsumeTopics(topic))
	for offset := int64(0); offset < manyRecords; {
		fetches := reader.PollFetches(ctx)
		k.must(fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != offset || !bytes.Equal(r.Value, manyRecordsValue(offset)) {
				k.t.Fatalf("%s has %v at offset %d, want %v at %d", topic, r.Value, r.Offset, manyRecordsValue(offset), offset)
			}
			offset++
		}
	}
}

// refusesKind requires that the node's program conflicts with the types that a kind has accepted.
func (c *appCluster) refusesKind(kind string) {
	c.t.Helper()
	c.until("the types of "+kind+" conflict", patience, func(ctx context.Context) error {
		status, err := c.api.Status(ctx)
		if err != nil {
			return err
		}
		isConflict := func(f client.Finding) bool {
			return f.Cause == client.CauseProgramsConflict && strings.Contains(f.Message, kind)
		}
		if !slices.ContainsFunc(status.Diagnosis.Findings, isConflict) {
			return fmt.Errorf("the findings are %+v", status.Diagnosis.Findings)
		}
		return nil
	})
}

// hasKinds requires the recorded stock, and that the resized kind serves with a token that hasn't fallen.
func (k recordedKafka) hasKinds() {
	k.t.Helper()
	k.until("the kinds serve", patience, func(ctx context.Context) error {
		scanners, err := k.api.Kind(ctx, "scanner")
		if err == nil && len(scanners.PartitionList) != resizedPartitions {
			err = fmt.Errorf("the scanners are %+v, want %d partitions", scanners, resizedPartitions)
		}
		return errors.Join(err, checkToken("scanner")(ctx, k.appCluster, recordedScanner), readFrom("stock")(ctx, k.appCluster, recordedStock))
	})
}
