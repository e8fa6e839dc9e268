//go:build long

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// cluster is three simulated brokers with the topic "orders".
type cluster struct {
	*testkit.World
	keys []topic.Key
	// These describe the slow link, in bytes per second and in bytes.
	bandwidth, carried int
	busyUntil          time.Duration
	answers            []string
}

func runCluster(t *testing.T, partitions int, test func(*cluster)) {
	testkit.Run(t, testkit.Scenario{For: time.Millisecond, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		c := &cluster{}
		broker := eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return c.Node(int(h.Node)).AppDisk() }}
		s.Kinds = []ringactor.Kind{ringactor.Topics("*", func(r topic.Replica) *actor.Props {
			return broker.Props(r).Configure(actor.WithSenderMiddleware(c.slowLink))
		}, broker.Stored)}
		s.Setup = func(w *testkit.World) {
			c.World = w
			w.AwaitLeader(time.Minute)
			w.RunFor(5 * time.Second)
			c.insist(1, func(ctx context.Context, n *node.Node) error {
				return n.Topics().Create(ctx, "orders", topic.Config{Partitions: partitions})
			})
			c.insist(1, func(ctx context.Context, n *node.Node) (err error) {
				c.keys, err = eventlog.Partitions(ctx, n, "orders")
				return err
			})
			w.RunFor(5 * time.Second)
			test(c)
		}
	}})
}

// slowLink queues what the replicas send to node 3. The kit's own slow links would also hold up the membership's
// messages, which a real connection lets pass.
func (c *cluster) slowLink(next actor.SenderFunc) actor.SenderFunc {
	return func(ctx actor.SenderContext, to *actor.PID, envelope *actor.MessageEnvelope) {
		m, ok := envelope.Message.(proto.Message)
		if !ok || c.bandwidth == 0 || to.Address != c.Node(3).Address() {
			next(ctx, to, envelope)
			return
		}
		size, root := proto.Size(m)+1, ctx.ActorSystem().Root
		c.carried += size
		if f, ok := m.(*eventlog.Fetched); ok {
			answer := fmt.Sprint(to.Id, " in epoch ", f.Epoch, " after ", f.After.GetEpoch(), f.After.GetOffset())
			c.Require("no answer is sent twice", !slices.Contains(c.answers, answer), "%s", answer)
			c.answers = append(c.answers, answer)
		}
		c.busyUntil = max(c.busyUntil, c.Now()) + time.Duration(size)*time.Second/time.Duration(c.bandwidth)
		c.After(c.busyUntil-c.Now(), func() { root.Send(to, m) })
	}
}

// insist repeats a call on a node until it succeeds.
func (c *cluster) insist(on int, call func(context.Context, *node.Node) error) {
	result := errors.New("no attempt has ended")
	c.Node(on).Go("call", func(ctx context.Context, n *node.Node) error {
		for result = call(ctx, n); result != nil && testkit.Sleep(ctx, 100*time.Millisecond) == nil; {
			result = call(ctx, n)
		}
		return nil
	})
	c.Await("the call succeeds", 150*time.Second, func(testkit.View) error { return result })
}

// A node copies 48 partitions over a link that needs 30 s for them.
func TestWhatIsOnItsWayIsNotSentAgain(t *testing.T) {
	const partitions, events, size = 48, 3, 32 << 10
	const total = partitions * events * size
	runCluster(t, partitions, func(c *cluster) {
		c.Node(3).Crash(testkit.LoseUnsynced)
		c.RunFor(20 * time.Second)
		for _, key := range slices.Repeat(c.keys, events) {
			c.insist(1, func(ctx context.Context, n *node.Node) error {
				_, err := eventlog.Produce(ctx, n, key, make([]byte, size))
				return err
			})
		}
		c.bandwidth = total / 30
		c.Node(3).Restart()
		c.RunFor(45 * time.Second)
		inSync := 0
		for p := range c.View().Table().PartitionsOf("orders") {
			inSync += len(p.Isr) / 3
		}
		t.Logf("%d bytes were sent for %d", c.carried, total) // a new leader begins again
		c.Require("the copy is complete", inSync == partitions && c.carried >= total, "%d partitions are in sync", inSync)
	})
}

func TestRepeatedBatchIsStoredOnce(t *testing.T) {
	runCluster(t, 1, func(c *cluster) {
		key := c.keys[0]
		produce := func(on int, sequence, want uint64) {
			c.insist(on, func(ctx context.Context, n *node.Node) error {
				offset, err := eventlog.ProduceOnce(ctx, n, key, &eventlog.Origin{Writer: 7, Sequence: sequence}, fmt.Append(nil, sequence), nil)
				c.Require("a batch has one offset", err != nil || offset == want, "batch %d is at %d, want %d", sequence, offset, want)
				return err
			})
		}
		leader := func() *testkit.Node { return c.Node(int(c.View().Table().Partition("orders", 0).Leader)) }
		produce(1, 1, 0)
		produce(2, 2, 2)
		produce(3, 1, 0)

		// Only the leader has batch 3, so its repeats get no answer either. It then loses the batch, and must forget it.
		old := leader()
		others := c.NodesWithout(old)
		c.Net().Isolate(old.ID())
		for range 3 {
			old.Go("repeat", func(ctx context.Context, n *node.Node) error {
				_, err := eventlog.ProduceOnce(ctx, n, key, &eventlog.Origin{Writer: 7, Sequence: 3}, []byte("3"), nil)
				c.Require("a repeat waits for the followers", err != nil, "it has succeeded")
				return nil
			})
		}
		c.RunFor(20 * time.Second)
		produce(others[0].ID(), 2, 2)
		produce(others[1].ID(), 4, 4)
		c.Net().ClearFaults()
		c.RunFor(20 * time.Second)
		c.insist(old.ID(), func(ctx context.Context, n *node.Node) error {
			return n.Topics().Elect(ctx, "orders", 0, topic.Election{Node: old.NodeID()})
		})
		produce(old.ID(), 3, 6)

		for _, n := range c.Nodes() {
			n.Crash(testkit.LoseUnsynced)
			n.Restart()
		}
		c.RunFor(20 * time.Second)
		produce(1, 4, 4)
		c.insist(1, func(ctx context.Context, n *node.Node) error {
			events, _, err := eventlog.Consume(ctx, n, key, 0)
			c.Require("each batch is stored once", err != nil || fmt.Sprintf("%s", events) == "[1  2  4  3 ]", "the log has %q", events)
			return err
		})
	})
}

func TestProduceRepeatsABatchUnderItsOrigin(t *testing.T) {
	stored := map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lines, _ := io.ReadAll(r.Body)
		origin, err := originOf(r)
		if name := fmt.Sprint(origin.GetWriter(), origin.GetSequence()); r.Method == http.MethodPost && stored[name] != string(lines) {
			if stored[name] = string(lines); origin == nil || err != nil {
				t.Errorf("%s has no origin; error %v", r.URL, err)
			}
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		fmt.Fprint(w, 1)
	}))
	defer server.Close()
	for range 2 {
		c := &client{brokers: []string{server.Listener.Addr().String()}, topic: "orders", timeout: time.Minute, out: bufio.NewWriter(io.Discard)}
		if err := c.produce(t.Context(), bufio.NewReader(iotest.OneByteReader(strings.NewReader("a\nb\n")))); err != nil {
			t.Fatal(err)
		}
	}
	if len(stored) != 4 {
		t.Errorf("two runs with two batches each have stored %q", stored)
	}
	if _, err := originOf(httptest.NewRequest(http.MethodPost, "/topics/orders/0?writer=1&sequence=x", nil)); err == nil {
		t.Error("a sequence that is no number was accepted")
	}
}
