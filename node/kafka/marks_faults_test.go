//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const markedPartitions = 100

// markedTable is a compacted topic with a producer, and with consumers that wait at its ends.
type markedTable struct {
	*cluster
	addresses []string
	// ends has, for each partition, the offset after the last acknowledged record.
	ends [markedPartitions]atomic.Int64
	// readers counts the new readers that were answered, and lowMarks their answers that lacked acknowledged records.
	readers, lowMarks atomic.Int64
}

// A program that loads a table reads up to the high-water mark, so that must cover all that was acknowledged before
// the program connected. Here the node has read ahead for a consumer that has left, and then the leader falls silent.
func TestNewReaderGetsNoMarkFromAnOldPage(t *testing.T) {
	c := startCluster(t, nil)
	leader, other := c.createMarked()
	producer, r := c.dial(leader), fetchRequest("marked", 0)
	r.MaxWaitMillis = 100
	c.dial(other).fetch(r) // it leaves a tail, which will get only the first record
	producer.produceFive()

	system := c.nodes[leader].System()
	logs, _ := system.ProcessRegistry.GetLocal("topiclog")
	logs.SendSystemMessage(system.NewLocalPID("topiclog"), &actor.SuspendMailbox{})
	c.dial(other).wantNoMarkBelow(5)
	logs.SendSystemMessage(system.NewLocalPID("topiclog"), &actor.ResumeMailbox{})
	c.until("the reader gets all records", func() bool { return c.dial(other).wantNoMarkBelow(5) })
}

// createMarked creates a compacted topic with one replica, and returns the indexes of its leader and of another node.
func (c *cluster) createMarked() (leader, other int) {
	config := topic.Config{Partitions: 1, ReplicationFactor: 1, Settings: &topic.Settings{"log.compact": "true"}}
	must(c.t, c.nodes[0].Topics().Create(c.ctx, "marked", config))
	leader = int(c.dial(0).metadata("marked", false).Partitions[0].Leader) - 1
	return leader, (leader + 1) % len(c.nodes)
}

func (w wire) produceFive() {
	for range 5 {
		batch := kafka.BatchOf(nil, topiclog.Event{Key: []byte("k"), Data: []byte("v")})
		wantCode(w.t, "produce", w.produce("marked", 0, batch).ErrorCode, nil)
	}
}

// wantNoMarkBelow fetches from the start, and reports whether it has got records.
func (w wire) wantNoMarkBelow(end int64) bool {
	w.t.Helper()
	defer w.Close()
	r := fetchRequest("marked", 0)
	r.MaxWaitMillis = 100
	p := w.fetch(r)[0]
	if p.HighWatermark < end && (p.HighWatermark >= 0 || len(p.RecordBatches) > 0) {
		w.t.Fatalf("the mark is %d after %d records", p.HighWatermark, end)
	}
	return len(p.RecordBatches) > 0
}

// The consumers at the ends leave tails and their pages behind, while one node is killed and another one drains.
func TestNewReadersGetCurrentMarksThroughRestarts(t *testing.T) {
	c := startCluster(t, nil)
	settings := &topic.Settings{"log.compact": "true"}
	config := topic.Config{Partitions: markedPartitions, ReplicationFactor: 3, Settings: settings}
	must(t, c.nodes[0].Topics().Create(c.ctx, "table", config))
	m := &markedTable{cluster: c, addresses: []string{c.address(0), c.address(1), c.address(2)}}

	ctx, stop := context.WithCancel(c.ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	producer := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	for range 16 {
		all.Go(func() { m.produce(ctx, producer) })
	}
	for _, address := range m.addresses {
		all.Go(func() { m.follow(ctx, address) })
		for range 2 {
			all.Go(func() { m.startReaders(ctx, address) })
		}
	}
	awaitReaders := func() {
		wanted := m.readers.Load() + 25
		c.until("new readers are answered", func() bool { return m.readers.Load() >= wanted || t.Failed() })
	}
	killed, kill := context.WithCancel(c.ctx)
	kill()
	for i, ending := range []context.Context{killed, c.ctx} {
		awaitReaders()
		_ = c.nodes[i].Shutdown(ending)
		awaitReaders()
		c.start(i)
		must(t, c.nodes[i].WaitReady(c.ctx))
	}
	awaitReaders()
	t.Logf("%d new readers got %d marks that were too low", m.readers.Load(), m.lowMarks.Load())
}

func (m *markedTable) produce(ctx context.Context, producer *kgo.Client) {
	for ctx.Err() == nil {
		// Most records go to a few partitions, so that some are always on their way to a tail.
		partition := rand.Int32N(1 + rand.Int32N(1+rand.Int32N(markedPartitions)))
		r := &kgo.Record{Topic: "table", Partition: partition, Key: fmt.Append(nil, rand.IntN(50)), Value: []byte("v")}
		acknowledged := make(chan error, 1)
		producer.Produce(ctx, r, func(_ *kgo.Record, err error) { acknowledged <- err })
		select {
		case err := <-acknowledged:
			end := &m.ends[partition]
			for old := end.Load(); err == nil && old <= r.Offset && !end.CompareAndSwap(old, r.Offset+1); {
				old = end.Load()
			}
		case <-ctx.Done():
		}
	}
}

func (m *markedTable) acknowledged() []int64 {
	ends := make([]int64, markedPartitions)
	for i := range ends {
		ends[i] = m.ends[i].Load()
	}
	return ends
}

// connect calls use with one new connection after the other, and with the ends that were acknowledged before it.
func (m *markedTable) connect(ctx context.Context, address string, use func(socket net.Conn, ends []int64)) {
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for ; ctx.Err() == nil; <-pause.C {
		ends := m.acknowledged()
		socket, err := net.Dial("tcp", address)
		if err != nil {
			continue
		}
		forget := context.AfterFunc(ctx, func() { socket.Close() })
		use(socket, ends)
		forget()
		socket.Close()
	}
}

func fetchTable(socket net.Conn, offsets []int64) []kmsg.FetchResponseTopicPartition {
	r := fetchRequest("table", offsets...)
	r.MaxWaitMillis = 100
	answer, err := exchange(socket, "reader", r)
	if err != nil {
		return nil
	}
	return answer.(*kmsg.FetchResponse).Topics[0].Partitions
}

// follow waits at the ends of all partitions, on one connection for as long as that lasts.
func (m *markedTable) follow(ctx context.Context, address string) {
	m.connect(ctx, address, func(socket net.Conn, offsets []int64) {
		polls := time.NewTicker(100 * time.Millisecond)
		defer polls.Stop()
		for answers := fetchTable(socket, offsets); answers != nil; answers = fetchTable(socket, offsets) {
			<-polls.C
			for _, p := range answers {
				offsets[p.Partition] = max(offsets[p.Partition], p.HighWatermark)
			}
		}
	})
}

// startReaders lets each new reader fetch the last few records of all partitions, or ask for their ends.
func (m *markedTable) startReaders(ctx context.Context, address string) {
	m.connect(ctx, address, func(socket net.Conn, ends []int64) {
		check := func(what string, partition int32, mark int64) {
			if mark >= 0 && mark < ends[partition] && m.lowMarks.Add(1) <= 5 {
				m.t.Errorf("%s gives partition %d the end %d, after %d was acknowledged", what, partition, mark, ends[partition]-1)
			}
		}
		if rand.IntN(4) == 0 {
			for _, p := range listEnds(socket) {
				check("ListOffsets", p.Partition, p.Offset)
			}
			return
		}
		offsets := make([]int64, markedPartitions)
		for i, end := range ends {
			offsets[i] = max(end-1-rand.Int64N(4), 0)
		}
		answers := fetchTable(socket, offsets)
		for _, p := range answers {
			check("Fetch", p.Partition, p.HighWatermark)
		}
		if len(answers) > 0 && answers[0].HighWatermark > 0 {
			m.readers.Add(1)
		}
	})
}

func listEnds(socket net.Conn) []kmsg.ListOffsetsResponseTopicPartition {
	asked := kmsg.ListOffsetsRequestTopic{Topic: "table"}
	for partition := range int32(markedPartitions) {
		asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: partition, Timestamp: -1})
	}
	r := &kmsg.ListOffsetsRequest{Version: 5, IsolationLevel: int8(rand.IntN(2)), Topics: []kmsg.ListOffsetsRequestTopic{asked}}
	answer, err := exchange(socket, "reader", r)
	if err != nil {
		return nil
	}
	return answer.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
}
