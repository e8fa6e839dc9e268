//go:build long

package racetest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	topicName                       = "orders"
	partitions, sendersPerPartition = 3, 4
	eventsPerSender, eventsPerFlush = 1000, 50
)

// TestSharedProducer lets several goroutines for each partition use one producer, while readers follow and a leader
// stops. Each event must be stored once, in its sender's order, and at the offset that its sender was told.
func TestSharedProducer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	nodes := startNodes(ctx, t, 3)
	leader := createTopic(ctx, t, nodes[0])
	producer := topiclog.NewClient(nodes[(leader+1)%3]).Producer(topicName)
	readers := topiclog.NewClient(nodes[(leader+2)%3])

	var told, found [partitions]offsets
	var running sync.WaitGroup
	run := func(work func() error) {
		running.Go(func() {
			if err := work(); err != nil {
				t.Error(err)
				cancel()
			}
		})
	}
	stopLeader := sync.OnceFunc(func() { run(func() error { return nodes[leader].Shutdown(ctx) }) })
	for partition := range uint32(partitions) {
		run(func() error { return found[partition].read(ctx, readers, partition) })
		for sender := range sendersPerPartition {
			run(func() error { return told[partition].send(ctx, producer, partition, sender, stopLeader) })
		}
	}
	running.Wait()
	if !t.Failed() && told != found {
		t.Error("the senders were told other offsets than the readers have found")
	}
}

// offsets has the offset of each event in a partition, by its sender and its number.
type offsets [sendersPerPartition][eventsPerSender]uint64

func eventOf(sender, number int) []byte {
	return fmt.Appendln(nil, sender, number, strings.Repeat(".", number))
}

// send calls underWay after each flush. It needs no lock, because Flush must wait for the functions of earlier events.
func (o *offsets) send(ctx context.Context, p *topiclog.Producer, partition uint32, sender int, underWay func()) error {
	stored := 0
	for number := range eventsPerSender {
		err := p.SendWait(ctx, partition, eventOf(sender, number), func(at topiclog.Cursor, err error) {
			if err == nil {
				o[sender][number] = at.Offset
				stored++
			}
		})
		if err != nil {
			return err
		}
		if (number+1)%eventsPerFlush != 0 {
			continue
		}
		p.Resume(partition) // which must do nothing, since no event has failed
		if err := p.Flush(ctx); err != nil {
			return err
		}
		if stored != number+1 {
			return fmt.Errorf("a flush has returned after %d of %d events", stored, number+1)
		}
		underWay()
	}
	return nil
}

func (o *offsets) read(ctx context.Context, logs *topiclog.Client, partition uint32) error {
	var next [sendersPerPartition]int
	for event, err := range logs.Read(ctx, topicName, partition, topiclog.Cursor{}) {
		if err != nil {
			return err
		}
		sender := int(event.Data[0]-'0') % sendersPerPartition
		if want := eventOf(sender, next[sender]); string(event.Data) != string(want) {
			return fmt.Errorf("partition %d has %.20q at offset %d, want %.20q", partition, event.Data, event.Offset, want)
		}
		o[sender][next[sender]] = event.Offset
		next[sender]++
		if event.Next.Offset == sendersPerPartition*eventsPerSender {
			break
		}
	}
	return nil
}

// createTopic returns the index of the node that leads the first partition.
func createTopic(ctx context.Context, t *testing.T, n *node.Node) (leader int) {
	cfg := topic.Config{Partitions: partitions, ReplicationFactor: 3, Settings: &topic.Settings{"log.compression": "s2"}}
	var failure error
	for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
		described, err := n.Topics().Describe(ctx, topicName)
		if err != nil {
			failure = n.Topics().Create(ctx, topicName, cfg) // it is refused until all nodes have registered
		} else if id := described.Partitions[0].Leader; id != 0 {
			return int(id - 1)
		}
	}
	t.Fatalf("the topic has no leader: %v", failure)
	return 0
}
