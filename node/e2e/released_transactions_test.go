//go:build long

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// In a transactionsArchive, a processor has read recordedKafkaTopic up to recordedCommit, as a member of recordedGroup with
// the newer protocol. It has written to recordedOutput in three transactions: committed, aborted, and committed again. Then
// another producer has left a transaction open, and a plain record follows that. recordedLiveGroup has the newer protocol
// too, and still has its member.
const (
	recordedOutput     = "invoices"
	recordedOpenID     = "left-open"
	recordedLargeTopic = "scans"
	recordedLiveGroup  = "shipping"
)

var (
	// cleanedAndExpiring has both a cleaner and a retention.
	cleanedAndExpiring = archivedTopic{
		name: "sessions", records: 100, keys: 10,
		settings: map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "86400000"},
	}
	recordedLargeValue = bytes.Repeat([]byte("tea "), 600_000)
	recordedTeller     = item{key: "teller.recorded"}
)

// transactionsArchive has the data directories "killed" and "stopped", the file "backup" and the destination "points".
func (r release) transactionsArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-transactions.zip")
}

// TestReleasedTransactionsGoOn reads the transactions that a release has stored, ends the open one, and adds more. It also
// checks a group of the newer protocol, a large batch, a cleaned topic with a retention, and a PerPartition kind.
func TestReleasedTransactionsGoOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasTransactions() {
			continue
		}
		if _, err := os.Stat(r.transactionsArchive()); err != nil && *recordReleases {
			r.recordTransactions(t)
		}
		for _, source := range []string{"stopped", "killed", "backup", "points"} {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				k, m := newArchivedTopics(t)
				k.unpack(r.transactionsArchive(), source)
				k.startAfter(2 * time.Minute)
				k.hasLiveGroup()
				k.hasCommit(recordedCommit)
				if source == "backup" || source == "points" {
					k.discardLost(m)
				} else {
					k.abortOpen(m)
				}
				k.reads(kgo.ReadUncommitted(), "first", "aborted", "second", "open", "plain")
				k.process("third", recordedCommit+1, kgo.TryCommit)
				m.kill()

				k.startAfter(3 * time.Minute)
				k.reads(kgo.ReadCommitted(), "first", "second", "plain", "third")
				k.hasCommit(recordedCommit + 1)
				k.hasLargeRecord()
				k.awaitCount(cleanedAndExpiring, cleanedAndExpiring.keys)
				k.must(checkToken("teller")(t.Context(), k.appCluster, recordedTeller))
				k.noPanics()
			})
		}
	}
}

func (r release) recordTransactions(t *testing.T) {
	out, points := t.TempDir(), t.TempDir()
	k, m := newArchivedTopics(t)
	k.programs = r.build(t)
	environment := append(m.environment, "RIVVEN_KAFKA_COMPACT_DELETE=clean")
	m.environment = append([]string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}, environment...)
	k.startAfter(0)
	k.wait(m, 1)
	for name, settings := range map[string]map[string]string{
		recordedKafkaTopic:      nil,
		recordedOutput:          nil,
		recordedLargeTopic:      {"max.message.bytes": "3000000"},
		cleanedAndExpiring.name: cleanedAndExpiring.settings,
	} {
		k.createTopicWith(name, settings)
		k.command(m, "topics", "update", name, "--set", "log.backup=true")
	}
	k.must(writeToken("teller")(t.Context(), k.appCluster, recordedTeller))
	large := k.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(3_000_000))
	k.writeOne(large, recordedLargeTopic, recordedLargeValue)
	k.produceRange(cleanedAndExpiring, 0, cleanedAndExpiring.records)
	k.command(m, "topics", "update", cleanedAndExpiring.name, "--set", "log.compact.max_lag=1s")
	k.awaitCount(cleanedAndExpiring, cleanedAndExpiring.keys)

	for offset := int64(0); offset < recordedEnd; offset += recordedBatch {
		k.produce(offset)
	}
	k.process("first", 10, kgo.TryCommit)
	k.process("aborted", 30, kgo.TryAbort)
	k.process("second", recordedCommit, kgo.TryCommit)
	k.hasCommit(recordedCommit)
	open := k.client(kgo.TransactionalID(recordedOpenID), kgo.TransactionTimeout(15*time.Minute))
	k.must(open.BeginTransaction())
	k.writeOne(open, recordedOutput, []byte("open"))
	k.writeOne(k.client(), recordedOutput, []byte("plain"))
	member := k.client(kgo.ConsumerGroup(recordedLiveGroup), kgo.ConsumeTopics(recordedKafkaTopic), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit())
	k.must(member.PollRecords(t.Context(), 1).Err())
	k.must(member.CommitUncommittedOffsets(t.Context()))

	k.awaitNextPoint() // it may have begun before the last write
	k.awaitNextPoint()
	m.kill()
	m.environment = environment
	replace(t, filepath.Join(out, "points"), points)
	m.keepDataDir(filepath.Join(out, "killed"))

	k.startAfter(time.Minute)
	k.wait(m, 1)
	k.hasLiveGroup()
	k.command(m, "backup", "save", filepath.Join(out, "backup"))
	k.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))
	pack(t, out, r.transactionsArchive())
	k.startAfter(time.Minute) // for the member, which leaves its group when the test ends
	member.Close()
}

func (k recordedKafka) writeOne(producer *kgo.Client, topic string, value []byte) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	k.must(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value, Timestamp: recordedAt}).FirstErr())
}

// process joins the group with the newer protocol, and reads up to an offset. It writes one value in the transaction
// that commits that offset.
func (k recordedKafka) process(value string, through int64, end kgo.TransactionEndTry) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(k.address), kgo.TransactionalID("processor"),
		kgo.ConsumerGroup(recordedGroup), kgo.ConsumeTopics(recordedKafkaTopic), kgo.ServerSideBalancer())
	k.must(err)
	defer session.Close()
	k.must(session.Begin())
	for next := int64(0); next < through; {
		fetches := session.PollRecords(ctx, 1)
		k.must(fetches.Err())
		for _, r := range fetches.Records() {
			next = r.Offset + 1
		}
	}
	k.writeOne(session.Client(), recordedOutput, []byte(value))
	ctx = kgo.PreTxnCommitFnContext(ctx, func(request *kmsg.TxnOffsetCommitRequest) error {
		request.Topics[0].Partitions[0].Metadata = new(fmt.Sprint("at ", through))
		return nil
	})
	isCommitted, err := session.End(ctx, end)
	k.must(err)
	if isCommitted != bool(end) {
		k.t.Fatalf("the transaction with %q has committed: %t, want %t", value, isCommitted, end)
	}
}

// reads requires that recordedOutput begins with these values.
func (k recordedKafka) reads(level kgo.IsolationLevel, want ...string) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	reader := k.client(kgo.ConsumeTopics(recordedOutput), kgo.FetchIsolationLevel(level))
	defer reader.Close()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		for _, r := range reader.PollFetches(ctx).Records() {
			got = append(got, string(r.Value))
		}
	}
	if !slices.Equal(got, want) {
		k.t.Fatalf("%s has %q, want %q", recordedOutput, got, want)
	}
}

// abortOpen requires that the recorded transaction is still open and holds readers back, and aborts it.
func (k recordedKafka) abortOpen(m *member) {
	k.t.Helper()
	k.until("the transaction is listed", patience, func(ctx context.Context) error {
		listed, err := k.api.TransactionalIDs(ctx, client.TransactionalIDOptions{})
		if err == nil && (len(listed.IDs) != 1 || listed.IDs[0].ID != recordedOpenID) {
			return fmt.Errorf("the open ones are %+v", listed.IDs)
		}
		return err
	})
	k.reads(kgo.ReadCommitted(), "first", "second")
	k.command(m, "transactions", "abort", recordedOpenID)
}

// discardLost requires that a restore has lost the open transaction, and discards its record.
func (k recordedKafka) discardLost(m *member) {
	k.t.Helper()
	if lost := k.awaitSearch(m); !strings.Contains(lost, recordedOutput) {
		k.t.Fatalf("the lost transactions are %q, want one in %s", lost, recordedOutput)
	}
	k.command(m, "transactions", "discard", recordedOutput, "--confirm")
}

// hasLiveGroup requires the member of recordedLiveGroup with its partition, and the group's offset.
func (k recordedKafka) hasLiveGroup() {
	k.t.Helper()
	asker := k.client()
	k.until("the group of the newer protocol has its member", patience, func(ctx context.Context) error {
		answer, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{recordedLiveGroup}}).RequestWith(ctx, asker)
		if err != nil {
			return err
		}
		if members := answer.Groups[0].Members; len(members) != 1 || len(members[0].Assignment.TopicPartitions) != 1 {
			return fmt.Errorf("it is %+v", answer.Groups[0])
		}
		group, err := k.api.KafkaGroup(ctx, recordedLiveGroup)
		if err == nil && group.Lag != recordedEnd-1 {
			return fmt.Errorf("it lags by %d, want %d", group.Lag, recordedEnd-1)
		}
		return err
	})
}

func (k recordedKafka) hasLargeRecord() {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	fetches := k.client(kgo.ConsumeTopics(recordedLargeTopic)).PollFetches(ctx)
	k.must(fetches.Err())
	if got := fetches.Records()[0].Value; !bytes.Equal(got, recordedLargeValue) {
		k.t.Fatalf("the large record has %d bytes that differ from the recorded %d", len(got), len(recordedLargeValue))
	}
}
