//go:build long

package kafka_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const tenMiB = "max.message.bytes=10485760"

func TestLargeBatches(t *testing.T) {
	shared := startCluster(t, nil)
	for name, test := range map[string]func(*cluster){
		"AreCheckedFirst": largeAreCheckedFirst, "FitEverySortOfTopic": largeFitEverySortOfTopic, "KeepTheirOffsets": largeKeepTheirOffsets,
		"AreStoredOnce": largeAreStoredOnce, "AreCleaned": largeAreCleaned, "MoveAndAreSaved": largeMoveAndAreSaved,
		"HaveManyRecords": largeHaveManyRecords, "HaveTheMostRecords": largeHaveTheMostRecords,
	} {
		t.Run(name, func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

// orders returns records of 300 bytes, which begin with the name of their batch and their place in it.
func orders(name string, count int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf("%-300s", fmt.Sprint(name, " ", i)))
	}
	return values
}

// tiny returns records of a few bytes, which contain their place in the batch.
func tiny(count int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprint(i))
	}
	return values
}

// noise returns a value that no codec can shrink.
func noise(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}

// produceLargest stores the largest batches of each sort in a topic with tenMiB, and returns their values.
func (w wire) produceLargest(name string) (all []string) {
	w.t.Helper()
	for _, b := range []struct {
		codec  func(*kmsg.RecordBatch)
		values []string
	}{
		{nil, []string{"small"}},
		{allCodecs[3], []string{strings.Repeat("tea ", 500_000)}},
		{nil, []string{noise(3_000_000)}},
		{nil, []string{noise(kafka.MaxBatchBytes - 1000)}},
		{allCodecs[4], orders("a", 53_000)},
		{allCodecs[1], slices.Repeat([]string{strings.Repeat("x", kafka.MaxBatchBytes-100)}, 4)},
		{allCodecs[4], tiny(100_000)},
		{nil, []string{"last"}},
	} {
		if got := w.produce(name, 0, kafka.Batch(b.codec, b.values...)); got.ErrorCode != 0 || got.BaseOffset != int64(len(all)) {
			w.t.Fatalf("%s: %d records get %v at offset %d, want %d", name, len(b.values), kerr.ErrorForCode(got.ErrorCode), got.BaseOffset, len(all))
		}
		all = append(all, b.values...)
	}
	return all
}

// expectValues reads a whole topic through a node, with Go's client and with Kafka's.
func (c *cluster) expectValues(through int, name string, want []string) {
	c.t.Helper()
	logs := topiclog.NewClient(c.nodes[through])
	for at := (topiclog.Cursor{}); at.Offset < uint64(len(want)); {
		page, err := logs.Fetch(c.ctx, name, 0, at, storage.MaxBytes, time.Minute)
		must(c.t, err)
		size := 0
		for _, e := range page.Events {
			size += len(e.Data)
			if string(e.Data) != want[e.Offset] {
				c.t.Fatalf("%s: Go reads %d other bytes at offset %d", name, len(e.Data), e.Offset)
			}
		}
		if size > storage.MaxBytes && len(page.Events) > 1 || len(page.Events) > storage.MaxEvents {
			c.t.Fatalf("%s: a page has %d events with %d bytes", name, len(page.Events), size)
		}
		at = page.Next
	}
	consumer := c.client(kgo.ConsumeTopics(name))
	defer consumer.Close()
	for i, r := range c.poll(consumer, len(want)) {
		if r.Offset != int64(i) || string(r.Value) != want[i] {
			c.t.Fatalf("%s: Kafka's client reads %d other bytes at offset %d, after %d records", name, len(r.Value), r.Offset, i)
		}
	}
}

func largeAreCheckedFirst(c *cluster) {
	c.create("large", 1)
	w, zip := c.dial(0), allCodecs[1]
	cut := func(b *kmsg.RecordBatch) {
		b.Records = b.Records[:len(b.Records)-1]
		zip(b)
	}
	refuse := func(what string, batch []byte, want *kerr.Error) {
		wantCode(c.t, what, w.produce("large", 0, batch).ErrorCode, want)
	}
	refuse("a malformed last record", kafka.Batch(cut, orders("a", 5000)...), kerr.InvalidRecord)
	refuse("a huge last record", kafka.Batch(zip, append(orders("a", 5000), strings.Repeat("x", 4<<20))...), kerr.MessageTooLarge)
	refuse("more than 16 MiB", kafka.Batch(zip, orders("a", 55_000)...), kerr.MessageTooLarge)
	refuse("more than 1 MiB as sent, without the setting", kafka.Batch(nil, orders("a", 5000)...), kerr.MessageTooLarge)
	refuse("too many headers", kafka.BatchOf(zip, topiclog.Event{ProducedAt: time.Now(), Headers: make([]topiclog.Header, 600_000)}), kerr.MessageTooLarge)
	refuse("too many records", kafka.Batch(zip, make([]string, kafkabatch.MaxRecords+1)...), kerr.MessageTooLarge)
	wantCode(c.t, "alter", w.alter("large", tenMiB), nil)
	refuse("more than 4 MiB as sent", kafka.Batch(nil, noise(2<<20), noise(2<<20)), kerr.MessageTooLarge)
	end := int64(0)
	for _, values := range [][]string{orders("a", 5000), orders("a", 53_000), make([]string, 100_000), {"last"}} {
		if got := w.produce("large", 0, kafka.Batch(zip, values...)); got.ErrorCode != 0 || got.BaseOffset != end {
			c.t.Fatalf("%d records get %+v, want offset %d", len(values), got, end)
		}
		end += int64(len(values))
	}
}

func largeFitEverySortOfTopic(c *cluster) {
	for i, setting := range []string{"compression.type=producer", "compression.type=uncompressed", "compression.type=lz4", "message.timestamp.type=LogAppendTime", "log.records=false"} {
		name, w := fmt.Sprint("sort", i), c.dial(i%3)
		wantCode(c.t, setting, w.createTopic(name, 3, tenMiB, setting), nil)
		values := w.produceLargest(name)
		c.expectValues((i+1)%3, name, values)
		const within = 30_000
		if got := w.records(fetchRequest(name, within)); len(got) == 0 || got[0].Offset != within || string(got[0].Value) != values[within] {
			c.t.Errorf("%s: a fetch within a large batch gets %d records", setting, len(got))
		}
	}
}

// Clients count each record's offset from the answer, so nothing may land within a batch.
func largeKeepTheirOffsets(c *cluster) {
	const producers, batches, count = 3, 4, 4000
	c.create("mixed", 1)
	want := make([]string, producers*batches*count)
	var all sync.WaitGroup
	for p := range producers {
		w := c.dial(p)
		all.Go(func() {
			for i := range batches {
				values := orders(fmt.Sprintf("%d-%d", p, i), count)
				if got := w.produce("mixed", 0, kafka.Batch(allCodecs[2], values...)); got.ErrorCode != 0 || got.BaseOffset < 0 {
					c.t.Errorf("a batch gets the code %d and the offset %d", got.ErrorCode, got.BaseOffset)
				} else {
					copy(want[got.BaseOffset:], values)
				}
			}
		})
	}
	all.Wait()
	c.expectValues(0, "mixed", want)
}

func largeAreStoredOnce(c *cluster) {
	const count = 53_000
	c.create("once", 1)
	batch := func(name string) []byte {
		return kafka.Batch(func(b *kmsg.RecordBatch) { allCodecs[4](b); from(7, 0)(b) }, append(orders("a", count-1), name)...)
	}
	for i := range c.nodes {
		if got := c.dial(i).produce("once", 0, batch("tea")); got.ErrorCode != 0 || got.BaseOffset != 0 {
			c.t.Fatalf("through node %d, the batch gets %+v", i+1, got)
		}
	}
	if got := c.dial(0).produce("once", 0, batch("milk")); got.ErrorCode != 0 || got.BaseOffset != count {
		c.t.Errorf("a batch with the same sequences and another last record gets %+v", got)
	}

	values := orders("b", 150_000)
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: "franz", Value: []byte(value)})
	}
	wantCode(c.t, "create", c.dial(0).createTopic("franz", 3), nil)
	producer := c.client(kgo.ProducerBatchMaxBytes(16_000_000), kgo.MaxBufferedRecords(len(records)), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	must(c.t, producer.ProduceSync(c.ctx, records...).FirstErr())
	c.expectValues(1, "franz", values)
}

// Java's client before 4.2 doesn't split a batch that is refused only for the number of its records.
func largeHaveManyRecords(c *cluster) {
	const count = 100_000
	for i, setting := range []string{"compression.type=producer", "message.timestamp.type=LogAppendTime", "log.records=false"} {
		name, w := fmt.Sprint("many", i), c.dial(i)
		wantCode(c.t, setting, w.createTopic(name, 3, setting), nil)
		idempotent := kafka.Batch(func(b *kmsg.RecordBatch) { allCodecs[1](b); from(7, 0)(b) }, tiny(count)...)
		for _, step := range []struct {
			what   string
			batch  []byte
			offset int64
		}{
			{"without idempotence", kafka.Batch(nil, make([]string, count)...), 0},
			{"with idempotence", idempotent, count},
			{"its repeat", idempotent, count},
			{"its successor", kafka.Batch(from(7, count), "last"), 2 * count},
		} {
			if got := w.produce(name, 0, step.batch); got.ErrorCode != 0 || got.BaseOffset != step.offset {
				c.t.Fatalf("%s, %s: got %+v, want offset %d", setting, step.what, got, step.offset)
			}
		}
		c.expectValues((i+1)%3, name, slices.Concat(make([]string, count), tiny(count), []string{"last"}))
		if got := w.records(fetchRequest(name, count+70_000)); len(got) == 0 || string(got[0].Value) != "70000" {
			c.t.Errorf("%s: a fetch within the batch gets %d records", setting, len(got))
		}
	}
}

func largeHaveTheMostRecords(c *cluster) {
	await.Long(c.t) // a million records are too slow for the race detector, which sees the same code with 100,000
	values := make([]string, kafkabatch.MaxRecords)
	batch := kafka.Batch(allCodecs[4], values...)
	w := c.dial(0)
	w.ask(&kmsg.ApiVersionsRequest{}) // as a client does, which proves that its requests haven't waited through a pause
	wantCode(c.t, "create", w.createTopic("most", 3, tenMiB), nil)
	wantCode(c.t, "a batch that is kept", w.produce("most", 0, batch).ErrorCode, nil)
	c.expectValues(1, "most", values)

	wantCode(c.t, "create", w.createTopic("encoded", 3, tenMiB, "message.timestamp.type=LogAppendTime"), nil)
	wantCode(c.t, "a batch that must be encoded again", w.produce("encoded", 0, batch).ErrorCode, kerr.MessageTooLarge)
	if got := w.produce("encoded", 0, kafka.Batch(nil, "first")); got.ErrorCode != 0 || got.BaseOffset != 0 {
		c.t.Errorf("after the refusal, a record gets %+v", got)
	}
}

func largeAreCleaned(c *cluster) {
	const keys, rounds = 10_000, 14 // each of the two batches has more than 65,536 records
	w := c.dial(0)
	wantCode(c.t, "create", w.createTopic("table", 3, "cleanup.policy=compact", "max.compaction.lag.ms=1000"), nil)
	var events []topiclog.Event
	for i, value := range orders("a", keys*rounds) {
		events = append(events, topiclog.Event{Key: fmt.Append(nil, i%keys), Data: []byte(value[:150]), ProducedAt: time.UnixMilli(int64(1000 + i))})
	}
	var last int64
	for half := range slices.Chunk(events, len(events)/2) {
		got := w.produce("table", 0, kafka.BatchOf(allCodecs[4], half...))
		wantCode(c.t, "produce", got.ErrorCode, nil)
		last = got.BaseOffset + int64(len(half)-keys)
	}
	c.until("the log is cleaned", func() bool { return w.listOffset("table", 0).Offset == last })
	for i, r := range c.poll(c.client(kgo.ConsumeTopics("table")), keys) {
		if want := events[len(events)-keys+i]; r.Offset != last+int64(i) || !bytes.Equal(r.Value, want.Data) {
			c.t.Fatalf("survivor %d has the offset %d and the value %.20q", i, r.Offset, r.Value)
		}
	}
}

func largeMoveAndAreSaved(c *cluster) {
	w := c.dial(0)
	wantCode(c.t, "create", w.createTopic("moved", 1, tenMiB, "log.backup=true"), nil)
	values := w.produceLargest("moved")
	to := c.described("moved").Partitions[0].Leader%3 + 1
	must(c.t, c.nodes[0].Topics().Reassign(c.ctx, "moved", 0, []uint64{to}))
	c.until("the partition has moved", func() bool {
		p := c.described("moved").Partitions[0]
		return p.Move == nil && p.Leader == to
	})
	c.expectValues(int(to)%3, "moved", values)

	api, err := client.New(client.Config{Addresses: []string{c.nodes[to%3].AdminAddress()}})
	must(c.t, err)
	var file bytes.Buffer
	must(c.t, api.Backup(c.ctx, &file))
	if !bytes.HasPrefix(file.Bytes(), []byte("RVBACK05")) {
		c.t.Errorf("the backup has the format %.8s, which version 0.12 would begin to restore", file.Bytes())
	}
	files := topiclog.Files("events")
	target := recovery.Target{DataDir: c.t.TempDir(), ClusterName: "rivven", NodeID: 1, Address: "127.0.0.1:1", DirectoryID: actors.ID{9}, Now: time.Now()}
	target.Logs = recovery.LogOptions{Kinds: []ringactor.Kind{topiclog.Topics("*", files)}, Only: []string{"moved"}}
	_, err = recovery.Restore(&file, target)
	must(c.t, err)
	log, err := files.Open(c.ctx, topic.Host{Node: 1, DataDir: target.DataDir}, c.described("moved").Partitions[0].Key, 1)
	must(c.t, err)
	defer log.Close()
	var restored []string
	for len(restored) < len(values) {
		batches, err := log.Read(c.ctx, uint64(len(restored)), 0)
		must(c.t, err)
		for _, b := range batches {
			for _, event := range b.Events {
				restored = append(restored, string(event))
			}
		}
	}
	if !slices.EqualFunc(restored, values, strings.HasSuffix) { // a stored record begins with its time
		c.t.Error("the restored log has other events")
	}
}

// Each copy loses other batches, so a reader gets them all only if they are mended from each other.
func TestLargeBatchesAreMended(t *testing.T) {
	c := startCluster(t, nil)
	wantCode(t, "create", c.dial(0).createTopic("damaged", 3, tenMiB), nil)
	values := c.dial(0).produceLargest("damaged")
	c.until("all copies are complete", func() bool { return len(c.described("damaged").Partitions[0].InSync) == 3 })
	for i := range c.nodes {
		c.kill(i)
	}
	for i, at := range []int64{1 << 20, 5 << 20, 2 << 20} {
		heads, _ := filepath.Glob(filepath.Join(c.configs[i].DataDir, "events", "damaged", "*.head"))
		file, err := os.OpenFile(heads[0], os.O_WRONLY, 0)
		must(t, err)
		_, err = file.WriteAt(make([]byte, 100), at)
		must(t, err)
		must(t, file.Close())
		c.start(i)
	}
	for _, n := range c.nodes {
		must(t, n.WaitReady(c.ctx))
	}
	c.expectValues(0, "damaged", values)
}

// ownStorage is an app's own storage as far as the log can tell.
type ownStorage struct{ storage.Storage }

func (s ownStorage) Open(ctx context.Context, host topic.Host, key topic.Key, id topic.ID) (storage.Log, error) {
	log, err := s.Storage.Open(ctx, host, key, id)
	return struct{ storage.Log }{log}, err
}

func startWithOwnStorage(t *testing.T) *cluster {
	return startNodes(t, 3, nil, node.WithKinds(topiclog.Topics("*", ownStorage{topiclog.Files("events")})))
}

func TestOwnStorageRefusesLargeBatchesWhole(t *testing.T) {
	c := startWithOwnStorage(t)
	w, zip := c.dial(0), allCodecs[1]
	c.create("own", 1)
	for what, batch := range map[string][]byte{
		"a large record":         kafka.Batch(zip, strings.Repeat("x", 2<<20)),
		"a large last record":    kafka.Batch(zip, "a", strings.Repeat("x", 2<<20)),
		"small records":          kafka.Batch(zip, orders("a", 53_000)...),
		"many records":           kafka.Batch(zip, make([]string, storage.MaxEvents+1)...),
		"an idempotent producer": kafka.Batch(func(b *kmsg.RecordBatch) { zip(b); from(7, 0)(b) }, orders("a", 53_000)...),
	} {
		wantCode(t, what, w.produce("own", 0, batch).ErrorCode, kerr.MessageTooLarge)
	}
	values := orders("b", 3000)
	if got := w.produce("own", 0, kafka.Batch(zip, values...)); got.ErrorCode != 0 || got.BaseOffset != 0 {
		t.Fatalf("a batch that fits gets %+v", got)
	}
	c.expectValues(1, "own", values)
}

// Two producers' batches mix, and the leader dies after the first append. Every answer must be true, and both must get on.
func TestLargeBatchesMeetEachOtherAndAFailover(t *testing.T) {
	const successes, count = 3, 20_000
	c := startCluster(t, nil)
	wantCode(t, "the first record", c.dial(0).produce("ready", 0, kafka.Batch(nil, "first 0")).ErrorCode, nil)
	leader := int(c.described("ready").Partitions[0].Leader) - 1
	logs := topiclog.NewClient(c.nodes[(leader+1)%3])
	var answers [2][]kmsg.ProduceResponseTopicPartition
	var all sync.WaitGroup
	for p := range answers {
		w := c.dial((leader + 1 + p) % 3)
		all.Go(func() {
			for left := successes; left > 0; {
				if len(answers[p]) == 3*successes {
					t.Errorf("producer %d gets only %+v", p, answers[p])
					return
				}
				answer := w.produce("ready", 0, kafka.Batch(allCodecs[3], orders(fmt.Sprintf("%d-%d", p, len(answers[p])), count)...))
				answers[p] = append(answers[p], answer)
				if answer.ErrorCode == 0 {
					left--
				}
			}
		})
	}
	_, err := logs.Fetch(c.ctx, "ready", 0, topiclog.Cursor{Offset: 1}, 1, time.Minute)
	c.kill(leader)
	all.Wait()
	must(t, err)

	offsets := map[string][]int64{}
	for e, err := range logs.Read(c.ctx, "ready", 0, topiclog.Cursor{}) {
		must(t, err)
		name, place, _ := strings.Cut(strings.TrimSpace(string(e.Data)), " ")
		if place != fmt.Sprint(len(offsets[name])) {
			t.Fatalf("record %s of batch %s follows %d others", place, name, len(offsets[name]))
		}
		offsets[name] = append(offsets[name], int64(e.Offset))
		if e.Behind == 0 {
			break
		}
	}
	for p := range answers {
		for i, a := range answers[p] {
			stored := offsets[fmt.Sprintf("%d-%d", p, i)]
			isTrue := a.ErrorCode != 0 && len(stored) == 0 || a.ErrorCode == kerr.RequestTimedOut.Code && len(stored) == count
			if a.ErrorCode == 0 && len(stored) == count {
				isTrue = a.BaseOffset == stored[0] && stored[count-1] == stored[0]+count-1
			}
			if !isTrue {
				t.Errorf("batch %d-%d has code %d and offset %d, which isn't true of its %d stored records", p, i, a.ErrorCode, a.BaseOffset, len(stored))
			}
		}
	}
}
