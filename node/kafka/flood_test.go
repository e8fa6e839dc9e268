//go:build long

package kafka_test

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"net"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var floodConnections = flag.Int("kafka.connections", 150, "the size of TestFlood, whose full size is 2000")

// outsideTheBudget is what the manual allows for the pages on their way from the log, and for the codecs.
// forUnpacking is what it adds for large batches that have to be cut into pages.
const outsideTheBudget, forUnpacking = 192 << 20, 128 << 20

// liveMemory takes what a collection has marked. The heap's size would include the garbage that the flood has made
// while that collection was sweeping, which can be as much again.
func liveMemory() uint64 {
	runtime.GC()
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() + samples[1].Value.Uint64()
}

// All three nodes share the process, so the followers' memory counts too.
func TestFlood(t *testing.T) {
	c := startCluster(t, nil)
	c.create("large", 8)
	c.create("flooded", 1)
	c.create("quiet", 1)
	quiet := c.dial(0)
	for i := range int32(8) {
		wantCode(t, "produce", quiet.produce("large", i, kafka.Batch(nil, strings.Repeat("x", 900<<10))).ErrorCode, nil)
	}
	var bomb bytes.Buffer
	packer := gzip.NewWriter(&bomb)
	packer.Write(make([]byte, 64<<20))
	packer.Close()
	produce := kafka.Frames(kafka.Produce("flooded", 0, kafka.Batch(nil, strings.Repeat("x", 500<<10))))
	compact := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, 60_000)} // one byte for each element
	sorts := []struct {
		frame         []byte
		repeats, read bool
	}{
		{frame: produce, repeats: true, read: true},
		{frame: produce[:len(produce)/2], read: true}, // it stops within a request
		{frame: kafka.Frames(fetchRequest("large", make([]int64, 8)...)), repeats: true},
		{frame: kafka.Frames(kafka.Produce("flooded", 0, kafka.Batch(func(b *kmsg.RecordBatch) { b.Attributes, b.Records = 1, bomb.Bytes() }, "x"))), repeats: true, read: true},
		{frame: kafka.Frames(fetchRequest("missing", make([]int64, 60_000)...)), repeats: true},
		{frame: kafka.Frames(compact), repeats: true},
	}

	before := liveMemory()
	var flood sync.WaitGroup
	evicted := make(chan struct{})
	noteEviction := sync.OnceFunc(func() { close(evicted) })
	var sockets []net.Conn
	for range *floodConnections { // all connect first, because that takes long on processors that a flood keeps busy
		sockets = append(sockets, c.dial(0).Conn)
	}
	for i, w := range sockets {
		sort := sorts[i%len(sorts)]
		// Small buffers spare the kernel's memory, and let a client that doesn't read block the server at once.
		w.(*net.TCPConn).SetReadBuffer(16 << 10)
		w.(*net.TCPConn).SetWriteBuffer(64 << 10)
		flood.Go(func() {
			for _, err := w.Write(sort.frame); err == nil && sort.repeats; {
				_, err = w.Write(sort.frame)
			}
		})
		if sort.read {
			flood.Go(func() {
				io.Copy(io.Discard, w)
				noteEviction()
			})
		}
	}
	for i := range *floodConnections / 10 {
		c.client(kgo.ConsumerGroup(fmt.Sprint("group-", i)), kgo.ConsumeTopics("ready"))
	}

	defer func() {
		for _, socket := range sockets {
			socket.Close()
		}
		flood.Wait()
	}()
	await.Value(t, evicted) // so the budget is used up

	var peak uint64
	var slowest time.Duration
	for i := range int64(min(*floodConnections/50, 5)) {
		began := time.Now()
		if got := quiet.produce("quiet", 0, kafka.Batch(nil, strings.Repeat("q", 20<<10))); got.ErrorCode != 0 || got.BaseOffset != i {
			t.Fatalf("the quiet client's record %d: %+v", i, got)
		}
		r := fetchRequest("quiet", i)
		r.MaxWaitMillis = 30_000
		if got := quiet.fetch(r)[0]; len(got.RecordBatches) < 20<<10 {
			t.Fatalf("the quiet client's fetch %d: %+v", i, got)
		}
		t.Logf("round %d took %v", i, time.Since(began))
		slowest = max(slowest, time.Since(began))
		peak = max(peak, liveMemory())
	}
	limit := uint64(kafka.MemoryBudget + outsideTheBudget + *floodConnections*64<<10)
	t.Logf("%d connections took %d MiB of at most %d, and the quiet client waited for up to %v", *floodConnections, (peak-before)>>20, limit>>20, slowest)
	if peak > before+limit {
		t.Error("that is too much memory")
	}
}

// The flood has the largest batches as sent, those that expand the most, and consumers for whom such batches must be unpacked.
// There is only one node, because each node that leads such a log has its own memory for unpacking.
func TestFloodOfLargeBatches(t *testing.T) {
	await.Long(t) // under the race detector, the reads of such a flood run into their timeouts
	const partitions = 8
	c := startNodes(t, 1, nil)
	quiet := c.dial(0)
	wantCode(t, "quiet", quiet.createTopic("quiet", 1), nil)
	for name, setting := range map[string]string{"kept": "compression.type=producer", "unpacked": "compression.type=uncompressed", "events": "message.timestamp.type=LogAppendTime"} {
		wantCode(t, name, codeFor(creationRequest(name, partitions, 1, tenMiB, "retention.bytes=20000000", setting))(quiet), nil)
	}
	largest := kafka.Batch(nil, noise(kafka.MaxBatchBytes-1000))
	expanding := kafka.Batch(allCodecs[4], slices.Repeat([]string{strings.Repeat("x", 245)}, storage.MaxEvents)...)
	hugeRecords := kafka.Batch(allCodecs[4], slices.Repeat([]string{strings.Repeat("x", kafka.MaxBatchBytes-100)}, 4)...)
	tooLarge := kafka.Batch(allCodecs[4], strings.Repeat("x", 64<<20))
	for name, batch := range map[string][]byte{"read-largest": largest, "read-expanding": expanding, "read-huge": hugeRecords} {
		wantCode(t, name, codeFor(creationRequest(name, partitions, 1, tenMiB, "compression.type=uncompressed"))(quiet), nil)
		for p := range int32(partitions) {
			wantCode(t, name, quiet.produce(name, p, batch).ErrorCode, nil)
		}
	}
	var frames [][]byte
	for p := range int32(partitions) {
		frames = append(frames, kafka.Frames(kafka.Produce("kept", p, largest)), kafka.Frames(kafka.Produce("kept", p, tooLarge)))
		for _, name := range []string{"kept", "unpacked", "events"} {
			frames = append(frames, kafka.Frames(kafka.Produce(name, p, expanding)), kafka.Frames(kafka.Produce(name, p, hugeRecords)))
		}
		for _, name := range []string{"read-largest", "read-expanding", "read-huge"} {
			frames = append(frames, kafka.Frames(fetchRequest(name, make([]int64, partitions)...)))
		}
	}

	before := liveMemory()
	var sockets []net.Conn
	for range *floodConnections {
		sockets = append(sockets, c.dial(0).Conn)
	}
	var flood sync.WaitGroup
	defer func() {
		for _, socket := range sockets {
			socket.Close()
		}
		flood.Wait()
	}()
	for i, w := range sockets {
		w.(*net.TCPConn).SetWriteBuffer(64 << 10) // filling the kernel's buffers with gigabytes would stall the process
		flood.Go(func() {
			for err := error(nil); err == nil; {
				_, err = w.Write(frames[i%len(frames)])
			}
		})
		flood.Go(func() { io.Copy(io.Discard, w) })
	}

	var peak uint64
	var slowest time.Duration
	stored := func(name string) bool { return quiet.listOffset(name, -1).Offset > 0 }
	for i := int64(0); i < 10 || !stored("kept") || !stored("unpacked") || !stored("events"); i++ {
		began := time.Now()
		if got := quiet.produce("quiet", 0, kafka.Batch(allCodecs[3], strings.Repeat("q", 20<<10))); got.ErrorCode != 0 || got.BaseOffset != i {
			t.Fatalf("the quiet client's record %d: %+v", i, got)
		}
		if got := quiet.records(edited(fetchRequest("quiet", i), func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 30_000 })); len(got) != 1 {
			t.Fatalf("the quiet client's fetch %d has %d records", i, len(got))
		}
		slowest = max(slowest, time.Since(began))
		// A collection also marks what is allocated while it runs. Here that is hundreds of megabytes if one is held up.
		peak = max(peak, min(liveMemory(), liveMemory()))
	}
	limit := uint64(kafka.MemoryBudget + outsideTheBudget + forUnpacking + *floodConnections*64<<10)
	t.Logf("%d connections took %d MiB of at most %d, and the quiet client waited for up to %v", *floodConnections, (peak-before)>>20, limit>>20, slowest)
	if peak > before+limit {
		t.Error("that is too much memory")
	}
}
