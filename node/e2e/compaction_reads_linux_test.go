//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var tableMB = flag.Int("e2e.table-mb", 200, "the size of the table in TestCleaningLeavesATableThatIsCheapToUse")

// writeKilobytes writes records of 1 KB to the topic "table". Number n has the key n modulo keys, and the time n+1.
// It returns how many were refused.
func (k recordedKafka) writeKilobytes(records, keys int, options ...kgo.Opt) (refused int64) {
	producer := k.client(append(options, kgo.DefaultProduceTopic("table"))...)
	ctx, cancel := context.WithTimeout(k.t.Context(), 3*patience) // a producer waits for a full disk for ever
	defer cancel()
	var failed atomic.Int64
	for n := 0; n < records && failed.Load() == 0; n++ {
		r := &kgo.Record{Key: fmt.Appendf(nil, "%08d", n%keys), Value: make([]byte, 992), Timestamp: time.UnixMilli(int64(n + 1))}
		rand.Read(r.Value)
		producer.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil && failed.Add(1) == 1 {
				k.t.Logf("a record is refused: %v", err)
			}
		})
	}
	k.must(producer.Flush(ctx))
	return failed.Load()
}

// readMB returns what the present processes of some nodes have got from read calls.
func readMB(members ...*member) (sum float64) {
	for _, m := range members {
		sum += m.procField("io", "rchar:", 0) / 1e6
	}
	return sum
}

// awaitRest returns once the cleaners have neither read nor written for longer than the pause between two checkpoints.
func (k recordedKafka) awaitRest() {
	work := func() float64 {
		return k.total("rivven_cleaner_read_bytes_total") + k.total("rivven_cleaner_written_bytes_total")
	}
	k.until("the cleaners rest", 5*patience, func(context.Context) error {
		before := work()
		<-time.After(12 * time.Second)
		if work() != before {
			return errors.New("one is at work")
		}
		return nil
	})
}

// restartAll restarts the nodes one by one. It returns the MB that they read until the cleaners rest.
func (k recordedKafka) restartAll() float64 {
	sum := -readMB(k.members...)
	for _, m := range k.members {
		sum += readMB(m)
		k.stop(m)
		k.startAndWait(m)
	}
	k.awaitRest()
	return sum + readMB(k.members...)
}

// tableOffsetAt asks for the first record of the topic "table" with a time.
func (k recordedKafka) tableOffsetAt(millis int64) (offset int64) {
	asker := k.client()
	k.until("the search by time", patience, func(ctx context.Context) error {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Timestamp = millis
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "table", Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
		answer, err := request.RequestWith(ctx, asker)
		if err != nil {
			return err
		}
		offset = answer.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
	})
	return offset
}

// recordAt returns the first record of the topic "table" from an offset on.
func (k recordedKafka) recordAt(offset int64) *kgo.Record {
	consumer := k.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"table": {0: kgo.NewOffset().At(offset)}}))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	fetches := consumer.PollRecords(ctx, 1)
	k.must(fetches.Err())
	return fetches.Records()[0]
}

// Each use follows a rolling restart, so no node knows anything of the table.
func TestCleaningLeavesATableThatIsCheapToUse(t *testing.T) {
	const limitMB, highestTime = 30, -3
	k, keys := startRewrittenTable(t, 1), *tableMB*1000
	emptyMB := k.restartAll() // each start reads the journal of the Raft groups
	k.create()
	if k.writeKilobytes(keys+1, keys) > 0 {
		t.FailNow()
	}
	k.command(k.members[0], "topics", "update", "table", "--set", "log.compact.max_lag=1s")
	k.awaitPasses(1)
	horizon := k.tableOffsetAt(-1)
	k.must(k.client().ProduceSync(t.Context(), &kgo.Record{Topic: "table", Key: []byte("late"), Value: []byte("1"), Timestamp: time.UnixMilli(1)}).FirstErr())
	k.awaitRest()

	var middle int64
	for _, use := range []struct {
		name string
		try  func() (got, want string)
	}{
		{"a seek by time", func() (_, _ string) {
			middle = k.tableOffsetAt(int64(keys/2 + 1))
			return fmt.Sprint(middle >= int64(keys/2) && middle < horizon), "true" // the next reader checks it exactly
		}},
		{"a reader in the middle", func() (_, _ string) { return string(k.recordAt(middle).Key), fmt.Sprintf("%08d", keys/2) }},
		{"a reader at the horizon", func() (_, _ string) { return string(k.recordAt(horizon).Key), "late" }},
		{"a search for the highest time", func() (_, _ string) { return fmt.Sprint(k.tableOffsetAt(highestTime)), fmt.Sprint(horizon - 1) }},
	} {
		restartMB := k.restartAll() - emptyMB
		before := readMB(k.members...)
		got, want := use.try()
		useMB := readMB(k.members...) - before
		t.Logf("a table of %d MB adds %.1f MB to the %.0f that a rolling restart reads, and then %s reads %.1f MB", *tableMB, restartMB, emptyMB, use.name, useMB)
		if got != want || useMB > limitMB || restartMB > float64(*tableMB)/10 {
			t.Errorf("%s has found %s, want %s; it may read %d MB, and a restart a tenth of the table", use.name, got, want, limitMB)
		}
	}
	k.noPanics()
}

func TestCleaningReadsATableWithoutRepeatsAtMostOnceAfterARestart(t *testing.T) {
	const sizeMB = 62
	k := startRewrittenTable(t, 1)
	emptyMB := k.restartAll()
	k.create()
	if k.writeKilobytes(sizeMB*1000, sizeMB*1000) > 0 {
		t.FailNow()
	}
	// If the producer was faster than the first leader's cleaner, the table has yet to get its first scan.
	for _, limitMB := range []float64{1.5 * sizeMB, sizeMB / 10} {
		restartMB := k.restartAll() - emptyMB
		t.Logf("the table adds %.1f MB to the %.0f that a rolling restart reads", restartMB, emptyMB)
		if restartMB > limitMB {
			t.Errorf("want at most %.0f MB", limitMB)
		}
	}
}

// The producer doesn't pause for the cleaner, so its batches lie between the carriers.
func TestCleaningUnderHeavyWritesLeavesATableThatIsCheapToSearch(t *testing.T) {
	const keys, limitMB = 100_000, 25
	k := startRewrittenTable(t, 1)
	k.create()
	setMinLag := func(lag string) {
		k.command(k.members[0], "topics", "update", "table", "--set", "log.compact.min_lag="+lag)
	}
	setMinLag("1h")
	if k.writeKilobytes(keys, keys)+k.writeKilobytes(keys/2, 1) > 0 {
		t.FailNow()
	}
	stop := repeatUntilStopped(t, time.Millisecond, func() { k.writeKilobytes(keys/2, 1) })
	setMinLag("0s")
	k.until("the cleaner writes", 5*patience, func(context.Context) error {
		if k.total("rivven_cleaner_written_bytes_total") < 1e6 {
			return errors.New("it hasn't begun")
		}
		return nil
	})
	setMinLag("1h") // so this pass is the last
	k.awaitPasses(1)
	stop()
	k.awaitRest()
	k.restartAll()

	const wanted = keys / 10 * 9
	before := readMB(k.members...)
	offset := k.tableOffsetAt(wanted + 1)
	seekMB := readMB(k.members...) - before
	t.Logf("the seek reads %.1f MB", seekMB)
	if got, want := string(k.recordAt(offset).Key), fmt.Sprintf("%08d", wanted); got != want || seekMB > limitMB {
		t.Errorf("it has found %s, want %s; it may read %d MB", got, want, limitMB)
	}
}

// A producer writes 900 MB over 0.2 MB of live data, as fast as it can, onto disks of 400 MiB.
func TestCleaningKeepsASmallDiskWritable(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		const keys = 200
		n.programs = programs{node: n.programs.app} // the namespace gets only one program
		k := recordedKafka{n.appCluster, "127.0.0.1:9092"}
		for i, m := range k.members {
			m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: 127.0.0.1:%d\n", 9092+i)
			k.mountDisk(logsOf(m), 400)
		}
		k.startAndWait(k.members...)
		rewrittenTable{k, 1}.create()
		var peak float64
		stop := repeatUntilStopped(t, 50*time.Millisecond, func() {
			for _, m := range k.members {
				peak = max(peak, diskBytes(logsOf(m)))
			}
		})
		began := time.Now()
		refused := k.writeKilobytes(900_000, keys)
		stop()
		t.Logf("after %v and %.0f passes, the fullest disk has peaked at %.0f MB", time.Since(began), k.total("rivven_cleaner_passes_total"), peak/1e6)
		if refused > 0 {
			t.Fatalf("%d records were refused", refused)
		}

		// The minimum lag stands for a cleaner that is outrun until the disks are full.
		k.command(k.members[0], "topics", "update", "table", "--set", "log.compact.min_lag=1h")
		if k.writeKilobytes(900_000, keys, kgo.RecordDeliveryTimeout(15*time.Second), kgo.DisableIdempotentWrite()) == 0 {
			t.Fatal("the disks haven't become full")
		}
		k.command(k.members[0], "topics", "update", "table", "--set", "log.compact.min_lag=0s")
		if k.writeKilobytes(100_000, keys, kgo.RecordDeliveryTimeout(patience), kgo.DisableIdempotentWrite()) > 0 {
			t.Error("the log takes no writes")
		}
		k.noPanics()
	})
}
