package wire

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/clock"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

type fetchedRecords = map[*kmsg.FetchResponseTopicPartition]Pieces

// fetchResponse has a partition for each list of sizes, in each of two topics. Its batches are there twice: as pieces
// for us, and in one for kmsg.
func fetchResponse(version int16, sizes ...[]int) (*kmsg.FetchResponse, fetchedRecords) {
	r := &kmsg.FetchResponse{Version: version, ThrottleMillis: 1, ErrorCode: 2, SessionID: 3}
	records := fetchedRecords{}
	for _, name := range []string{"orders", "payments"} {
		partitions := make([]kmsg.FetchResponseTopicPartition, len(sizes))
		for i := range partitions {
			p := &partitions[i]
			p.Default()
			p.Partition, p.ErrorCode, p.PreferredReadReplica = int32(i), 4, 5
			p.LogStartOffset, p.LastStableOffset, p.HighWatermark = 6, 7, 8
			p.RecordBatches = []byte{}
			for j, size := range sizes[i] {
				piece := append(buffers.Get(size), bytes.Repeat([]byte{byte(16*i + j)}, size)...)
				records[p] = append(records[p], piece)
				p.RecordBatches = append(p.RecordBatches, piece...)
			}
		}
		r.Topics = append(r.Topics, kmsg.FetchResponseTopic{Topic: name, Partitions: partitions})
	}
	return r, records
}

func TestFetchResponseIsEncodedAsByKmsg(t *testing.T) {
	for version := int16(4); version <= 12; version++ {
		for _, splices := range []bool{false, true} {
			r, records := fetchResponse(version, nil, []int{100}, []int{16, MinSpliced, 16, 200_000}, []int{9000, 9000})
			e := fetchEncoder{records: records, isFlexible: r.IsFlexible(), splicesPieces: splices}
			e.addResponse(r)
			if !bytes.Equal(bytes.Join(e.pieces(), nil), r.AppendTo(nil)) {
				t.Errorf("version %d differs with splices=%v", version, splices)
			}
			if want := map[bool]int{true: 8}[splices]; len(e.splices) != want {
				t.Errorf("version %d has %d splices, want %d", version, len(e.splices), want)
			}
		}
	}
}

// answerSlowReader begins to write a response that is larger than the buffers of a socket, and returns once its first
// four bytes have arrived. want is the rest.
func answerSlowReader(t *testing.T) (c *Call, client net.Conn, want []byte) {
	buffers.Poison()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	socket, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	socket.(*net.TCPConn).SetWriteBuffer(64 << 10)
	s := NewServer(t.Context(), Config{
		Metrics:  actors.NoMetrics,
		Meters:   meters.New(actors.NoMetrics, zap.NewNop()),
		Clock:    clock.New(),
		Requests: budget.NewPool("requests", 1<<20, actors.NoMetrics),
		Answers:  budget.NewPool("answers", 32<<20, actors.NoMetrics),
	})
	conn := newConn(s, nil, socket)
	t.Cleanup(func() { conn.close() })
	c = conn.newCall(header{key: kmsg.Fetch.Int16(), Version: 11})
	r, records := fetchResponse(11, []int{16, 4 << 20, 16, 4 << 20})
	c.Records = records
	for _, pieces := range records {
		c.AnswerParts = append(c.AnswerParts, pieces...)
	}
	want = r.AppendTo(make([]byte, 4)) // after the correlation id
	go c.run(func() kmsg.Response { return r })
	var size [4]byte
	if _, err := io.ReadFull(client, size[:]); err != nil || int(binary.BigEndian.Uint32(size[:])) != len(want) {
		t.Fatalf("the response has the size %v, want %d: %v", size, len(want), err)
	}
	return c, client, want
}

func TestSplicedBatchesStayClaimedUntilTheyAreRead(t *testing.T) {
	c, client, want := answerSlowReader(t)
	pool := c.server.Answers
	if used := pool.Used(); used < len(want) || used > buffers.Cost(len(want)) {
		t.Errorf("a response of %d bytes claims %d", len(want), used)
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the response has changed on its way: %v", err)
	}
	await.Next(t, c.done)
	if pool.Used() != 0 {
		t.Errorf("%d bytes are still claimed", pool.Used())
	}
}

func TestClientThatStallsOnSplicedBatchesGivesWay(t *testing.T) {
	c, _, _ := answerSlowReader(t)
	pool := c.server.Answers
	c.conn.checkTimeouts(c.server.Now() + 2*StallTimeout)
	if c.conn.isClosed.Load() {
		t.Fatal("the connection has ended although nobody needs its memory")
	}
	taken := make(chan error)
	go func() { taken <- pool.Take(t.Context(), pool.Capacity*3/4) }()
	for !c.conn.isClosed.Load() { // the sweep, until the other claim waits
		c.conn.checkTimeouts(c.server.Now() + 2*StallTimeout)
		runtime.Gosched()
	}
	if err := await.Value(t, taken); err != nil {
		t.Error(err)
	}
}
