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
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/testkit/await"
)

var floodConnections = flag.Int("kafka.connections", 150, "the size of TestFlood, whose full size is 2000")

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
	// The pages on their way from the log, the codecs and the connections are outside the budget.
	limit := uint64(kafka.MemoryBudget + 192<<20 + *floodConnections*64<<10)
	t.Logf("%d connections took %d MiB of at most %d, and the quiet client waited for up to %v", *floodConnections, (peak-before)>>20, limit>>20, slowest)
	if peak > before+limit {
		t.Error("that is too much memory")
	}
}
