//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	tableKeys     = flag.Int("e2e.table-keys", 100_000, "the keys of the compacted topic in TestCleaning...")
	tableRewrites = flag.Int("e2e.rewrites", 20, "how often TestCleaningBoundsDiskAndMemory writes each key again")
	tableRate     = flag.Int("e2e.rate", 0, "the records a second in TestCleaningBoundsDiskAndMemory, which needs an idle machine; 0 waits for the cleaner")
)

const (
	tableKeyBytes   = 8
	tableValueBytes = 100
)

// rewrittenTable is three nodes with the compacted topic "table". Record number n has the key n modulo the number of keys.
type rewrittenTable struct {
	recordedKafka
	partitions int
}

func startRewrittenTable(t *testing.T, partitions int) rewrittenTable {
	k := rewrittenTable{newStockKafka(t, 3), partitions}
	k.startAndWait(k.members...)
	return k
}

func (k rewrittenTable) create() {
	k.command(k.members[0], "topics", "create", "table", "--partitions", fmt.Sprint(k.partitions), "--set", "log.compact=true", "--set", "log.compression=producer")
	k.wait(k.members[0], len(k.members))
}

// write writes every key in each round, and returns the last values' first bytes. It calls pace before each thousand records.
func (k rewrittenTable) write(rounds int, pace func(written int)) []uint64 {
	producer := k.client(kgo.DefaultProduceTopic("table"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(50_000))
	last := make([]uint64, *tableKeys)
	var failed atomic.Int64
	onAnswer := func(_ *kgo.Record, err error) {
		if err != nil && failed.Add(1) == 1 {
			k.t.Error(err)
		}
	}
	for n := range rounds * len(last) {
		if n%1000 == 0 {
			pace(n)
		}
		key := n % len(last)
		data := make([]byte, tableKeyBytes+tableValueBytes)
		r := &kgo.Record{Partition: int32(key % k.partitions), Key: data[:tableKeyBytes], Value: data[tableKeyBytes:]}
		binary.BigEndian.PutUint64(r.Key, uint64(key))
		rand.Read(r.Value)
		last[key] = binary.BigEndian.Uint64(r.Value)
		producer.Produce(k.t.Context(), r, onAnswer)
	}
	k.must(producer.Flush(k.t.Context()))
	return last
}

// hasValues reads the topic until it has seen the last value of each key.
func (k rewrittenTable) hasValues(last []uint64) {
	consumer := k.client(kgo.ConsumeTopics("table"))
	defer consumer.Close()
	for missing := len(last); missing > 0; {
		ctx, cancel := context.WithTimeout(k.t.Context(), patience)
		fetches := consumer.PollFetches(ctx)
		cancel()
		if err := fetches.Err(); err != nil {
			k.t.Fatalf("%d keys lack their last value: %v", missing, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if last[binary.BigEndian.Uint64(r.Key)] == binary.BigEndian.Uint64(r.Value) {
				missing--
			}
		})
	}
}

// repeatUntilStopped calls do at each interval. Its last call has ended when stop returns.
func repeatUntilStopped(t testing.TB, interval time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			do()
		}
	})
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// A single partition is the worst case, because the peaks of several don't coincide.
func TestCleaningBoundsDiskAndMemory(t *testing.T) {
	k := startRewrittenTable(t, 1)
	k.create()
	rounds := 1 + *tableRewrites
	records := rounds * *tableKeys
	live := float64(*tableKeys * (tableKeyBytes + tableValueBytes))

	var quarter atomic.Int64
	var disk [4]float64
	var cleanerMemory, nodeMemory float64
	stopDisk := repeatUntilStopped(t, 100*time.Millisecond, func() {
		peak := &disk[quarter.Load()]
		for _, m := range k.members {
			*peak = max(*peak, diskBytes(logsOf(m))/live)
			nodeMemory = max(nodeMemory, 1024*m.procField("status", "RssAnon:", 0))
		}
	})
	stopCleaner := repeatUntilStopped(t, 500*time.Millisecond, func() {
		cleanerMemory = max(cleanerMemory, k.total("rivven_cleaner_memory_bytes"))
	})
	began := time.Now()
	last := k.write(rounds, func(written int) {
		quarter.Store(int64(len(disk) * written / records))
		if *tableRate > 0 {
			<-time.After(time.Until(began.Add(time.Duration(written) * time.Second / time.Duration(*tableRate))))
		} else if written%20_000 == 0 {
			k.awaitCleaner()
		}
	})
	rate := float64(records) / time.Since(began).Seconds()
	k.awaitPasses(1)
	stopDisk()
	stopCleaner()

	t.Logf("%d records at %.0f a second took %.0f passes", records, rate, k.total("rivven_cleaner_passes_total"))
	t.Logf("the fullest disk had %.2f times the live %.0f MB in each quarter of the run", disk, live/1e6)
	t.Logf("the cleaner had at most %.0f MiB, and a node %.0f MiB", cleanerMemory/(1<<20), nodeMemory/(1<<20))
	// A small log is mostly its segments and the growth for which the cleaner waits.
	if peak, limit := slices.Max(disk[:])*live, max(5*live, 160e6); peak >= limit {
		t.Errorf("a disk had %.0f MB, want less than %.0f", peak/1e6, limit/1e6)
	}
	if limit := float64(96<<20 + records/4); cleanerMemory > limit {
		t.Errorf("the cleaner had %.0f bytes, want at most %.0f", cleanerMemory, limit)
	}
	k.hasValues(last)
	k.noPanics()
}

// awaitCleaner makes the size of the log independent of the machine's speed.
func (k rewrittenTable) awaitCleaner() {
	k.until("the cleaner ends its turn", 5*patience, func(context.Context) error {
		if bytes := k.total("rivven_cleaner_memory_bytes"); bytes > 0 {
			return fmt.Errorf("it still uses %.0f bytes", bytes)
		}
		return nil
	})
}

func (k rewrittenTable) awaitPasses(count int) {
	tick := time.Tick(time.Second) // asking more often would disturb the measurements
	k.until("the logs are cleaned", 5*patience, func(context.Context) error {
		<-tick
		if passes := k.total("rivven_cleaner_passes_total"); int(passes) < count {
			return fmt.Errorf("%.0f of %d passes have ended", passes, count)
		}
		return nil
	})
}

// The times are only logged, because they need an idle machine.
func TestCleaningBesideAQuietTopic(t *testing.T) {
	const window = 10 * time.Second
	k := startRewrittenTable(t, 200)
	k.command(k.members[0], "topics", "create", "quiet", "--partitions", "1")
	k.wait(k.members[0], len(k.members))
	withoutTable := k.processorShare(window)
	k.create()
	last := k.write(2, func(int) {})

	var passes float64
	before := k.quietPercentile(func() { // it reads the metrics as often as awaitPasses, because that costs time too
		tick := time.Tick(time.Second)
		for range window / time.Second {
			<-tick
			passes = k.total("rivven_cleaner_passes_total")
		}
	})
	if passes > 0 {
		t.Fatalf("%.0f logs were cleaned too early: use fewer keys", passes)
	}
	k.command(k.members[0], "topics", "update", "table", "--set", "log.compact.max_lag=1s")
	during := k.quietPercentile(func() { k.awaitPasses(k.partitions) })
	t.Logf("the quiet topic's p99 is %v before the cleaning, and %v during it: %.2f times as much", before, during, float64(during)/float64(before))

	var withTable float64
	k.until("the cleaner rests, although its period is a second", patience, func(context.Context) error {
		work := func() float64 {
			return k.total("rivven_cleaner_read_bytes_total") + k.total("rivven_topiclog_appended_bytes_total")
		}
		earlier := work()
		withTable = k.processorShare(window)
		if bytes := work() - earlier; bytes != 0 {
			return fmt.Errorf("it has read or written %.0f bytes", bytes)
		}
		return nil
	})
	t.Logf("the idle nodes use %.1f %% of a core without the compacted topic, and %.1f %% with it", 100*withoutTable, 100*withTable)
	k.hasValues(last)
	k.noPanics()
}

// processorShare returns how much of one core all nodes use for some time.
func (k rewrittenTable) processorShare(window time.Duration) float64 {
	_, before := k.cost()
	<-time.After(window)
	_, after := k.cost()
	return (after - before) / float64(window.Microseconds())
}

// quietPercentile sends 200 records a second without waiting for answers, and returns the 99th percentile of their times.
func (k rewrittenTable) quietPercentile(wait func()) time.Duration {
	producer := k.client(kgo.DefaultProduceTopic("quiet"), kgo.ProducerLinger(0))
	defer producer.Close()
	k.must(producer.ProduceSync(k.t.Context(), kgo.StringRecord("first")).FirstErr())
	var times []time.Duration // the client calls one promise at a time
	stop := repeatUntilStopped(k.t, 5*time.Millisecond, func() {
		sent := time.Now()
		producer.Produce(k.t.Context(), kgo.StringRecord("tea"), func(_ *kgo.Record, err error) {
			if err != nil {
				k.t.Error(err)
			}
			times = append(times, time.Since(sent))
		})
	})
	wait()
	stop()
	k.must(producer.Flush(k.t.Context()))
	slices.Sort(times)
	k.t.Logf("%d quiet records have a median of %v", len(times), times[len(times)/2])
	return times[len(times)*99/100]
}
