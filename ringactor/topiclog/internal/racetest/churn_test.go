//go:build long

package racetest

import (
	"context"
	"flag"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

var churnRounds = flag.Int("churn.rounds", 200, "how many topics TestTopicsComeAndGo creates, uses and deletes")

const (
	roundsAtOnce, churnPartitions = 10, 2
	// Memory is measured after each stage of at most stageRounds.
	stageRounds = 500
	// Within fillingRounds, the metadata's Raft log and its feed have reached their limits.
	fillingRounds = 2500
)

// TestTopicsComeAndGo checks that deleted topics leave nothing behind, by comparing the peaks of the two halves of its rounds.
// The whole heap can be compared only with -churn.rounds=5000 or more, because bounded caches fill up first.
func TestTopicsComeAndGo(t *testing.T) {
	await.Long(t)
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 8 << 10
	c := &churn{nodes: startNodes(t.Context(), t, 3)}
	createTopic(t.Context(), t, c.nodes[0])
	for _, n := range c.nodes {
		c.clients = append(c.clients, topiclog.NewClient(n))
	}
	first := c.peakUntil(t, *churnRounds/2)
	second := c.peakUntil(t, *churnRounds)
	const spareBytes, spareWorkers = 512 << 10, 50 // pools and maps keep the size of their busiest moment
	if second.topics > first.topics+spareBytes || second.goroutines > first.goroutines+spareWorkers || second.actors > first.actors+spareWorkers {
		t.Errorf("deleted topics have left something behind: first %+v, then %+v", first, second)
	}
	if *churnRounds >= 2*fillingRounds && second.heap > first.heap*5/4 { // the Raft log grows and shrinks between snapshots
		t.Errorf("the live heap has grown from %d to %d bytes", first.heap, second.heap)
	}
}

// usage is what the process holds. heap is in bytes, and topics is the part of it that topicBytes counts.
type usage struct{ heap, topics, goroutines, actors int }

// churn keeps its clients for all rounds, as an app does.
type churn struct {
	nodes   []*node.Node
	clients []*topiclog.Client
	rounds  int
}

func (c *churn) peakUntil(t *testing.T, rounds int) (peak usage) {
	for c.rounds < rounds {
		c.run(t, min(stageRounds, rounds-c.rounds))
		c.settle(t)
		u := c.measure()
		t.Logf("after %d rounds: %+v", c.rounds, u)
		peak = usage{max(peak.heap, u.heap), max(peak.topics, u.topics), max(peak.goroutines, u.goroutines), max(peak.actors, u.actors)}
	}
	return peak
}

func (c *churn) run(t *testing.T, rounds int) {
	var running sync.WaitGroup
	for first := range roundsAtOnce {
		running.Go(func() {
			for i := first; i < rounds && !t.Failed(); i += roundsAtOnce {
				if err := c.round(t.Context(), c.rounds+i); err != nil {
					t.Errorf("round %d: %v", c.rounds+i, err)
				}
			}
		})
	}
	running.Wait()
	if t.Failed() {
		t.FailNow()
	}
	c.rounds += rounds
}

// round creates a topic, writes to it and reads it, each through another node, and then deletes it.
func (c *churn) round(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	name := fmt.Sprint("topic-", number)
	topics := c.nodes[number%3].Topics()
	if err := topics.Create(ctx, name, topic.Config{Partitions: churnPartitions, ReplicationFactor: 3}); err != nil {
		return err
	}
	writer := c.clients[(number+1)%3]
	reader := c.clients[(number+2)%3]
	producers := [churnPartitions]*topiclog.Producer{writer.Producer(name), topiclog.SharedProducer(c.nodes[number%3].System(), name)}
	for partition := range uint32(churnPartitions) {
		if _, err := writer.Append(ctx, name, partition, eventOf(number, 0)); err != nil {
			return err
		}
		if err := producers[partition].Send(partition, eventOf(number, 1), nil); err != nil {
			return err
		}
		if err := producers[partition].Flush(ctx); err != nil {
			return err
		}
		for event, err := range reader.Read(ctx, name, partition, topiclog.Cursor{}) {
			if err != nil {
				return err
			}
			if want := eventOf(number, int(event.Offset)); string(event.Data) != string(want) {
				return fmt.Errorf("partition %d has %q, want %q", partition, event.Data, want)
			}
			if event.Offset == 1 {
				break
			}
		}
	}
	return topics.Delete(ctx, name)
}

// settle waits until the metadata has forgotten the deleted topics, and the producers' actors have stopped.
func (c *churn) settle(t *testing.T) {
	isBusy := func(n *node.Node) bool {
		for range topicview.Of(n.System()).Table().State.DeletedTopics() {
			return true
		}
		return slices.ContainsFunc(actorsOf(n), func(name string) bool { return strings.Contains(name, "/producer-") })
	}
	deadline := time.Now().Add(2 * time.Minute)
	for pace := time.Tick(100 * time.Millisecond); slices.ContainsFunc(c.nodes, isBusy); <-pace {
		if time.Now().After(deadline) {
			t.Fatal("records of deleted topics or actors of idle producers remain")
		}
	}
}

func actorsOf(n *node.Node) (names []string) {
	for _, shard := range n.System().ProcessRegistry.LocalPIDs.LocalPIDs {
		names = append(names, shard.Keys()...)
	}
	return names
}

func (c *churn) measure() usage {
	runtime.GC()
	runtime.GC() // a sync.Pool survives one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	u := usage{heap: int(stats.HeapAlloc), topics: topicBytes(), goroutines: runtime.NumGoroutine()}
	for _, n := range c.nodes {
		u.actors += len(actorsOf(n))
	}
	return u
}

// topicBytes estimates from the heap profile how much of what logs, their hosts and the manager have allocated is still live.
func topicBytes() (total int) {
	var records []runtime.MemProfileRecord
	count, fits := runtime.MemProfile(nil, false)
	for !fits {
		records = make([]runtime.MemProfileRecord, 2*count)
		count, fits = runtime.MemProfile(records, false)
	}
	for _, r := range records[:count] {
		if slices.ContainsFunc(r.Stack(), isTopicCode) {
			size := float64(r.InUseBytes() / r.InUseObjects())
			chanceOfSample := 1 - math.Exp(-size/float64(runtime.MemProfileRate))
			total += int(float64(r.InUseBytes()) / chanceOfSample)
		}
	}
	return total
}

func isTopicCode(returnAddress uintptr) bool {
	name := runtime.FuncForPC(returnAddress - 1).Name()
	return strings.Contains(name, "/ringactor/topic") || strings.Contains(name, "/ringactor/internal/") || strings.Contains(name, "/logwatch")
}
