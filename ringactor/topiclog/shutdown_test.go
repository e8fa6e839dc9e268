package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// atOnce allows for the pause between two attempts, and for the turns of the actors.
const atOnce = 150 * time.Millisecond

// shutDown stops a node while its process goes on, and returns once it has.
func (c *cluster) shutDown(n *testkit.Node, drains bool) {
	running := n.Running()
	c.now(func() {
		if drains {
			n.System().Root.Send(n.PID(actors.NameNode), &node.Drain{})
		} else {
			n.System().Root.Stop(n.PID(actors.NameNode))
		}
	})
	c.await("the node stops", time.Minute, func() bool {
		select {
		case <-running.Done():
			return true
		default:
			return false
		}
	})
}

func hadNoEffect(err error) bool {
	return errors.Is(err, partition.ErrUnavailable) && !errors.Is(err, partition.ErrUnknownOutcome) && strings.Contains(err.Error(), "has stopped")
}

func lastError[T any](sequence func(func(T, error) bool)) (last error) {
	for _, last = range sequence {
		continue
	}
	return last
}

// logCall is one of the calls that take a context.
type logCall struct {
	name    string
	changes bool
	run     func(context.Context) error
}

// callsOf returns all of them for the first partition of "orders". The readers wait at its end.
func callsOf(n *node.Node, end topiclog.Cursor) []logCall {
	logs := topiclog.NewClient(n)
	second := func(_ topiclog.Cursor, err error) error { return err }
	return []logCall{
		{"Append", true, func(ctx context.Context) error { return second(logs.Append(ctx, "orders", 0, []byte("Append"))) }},
		{"AppendStamped", true, func(ctx context.Context) error {
			return second(logs.AppendStamped(ctx, "orders", 0, topiclog.Stamp{Writer: 7}, []byte("AppendStamped")))
		}},
		{"Produce", true, func(ctx context.Context) error {
			return logs.Producer("orders").Produce(ctx, topiclog.Record{Key: []byte("k"), Data: []byte("Produce")})
		}},
		{"Flush", true, func(ctx context.Context) error {
			p := logs.Producer("orders")
			_ = p.Send(0, []byte("Flush"), nil)
			return p.Flush(ctx)
		}},
		{"Trim", true, func(ctx context.Context) error { return second(logs.Trim(ctx, "orders", 0, topiclog.Cursor{})) }},
		{"AcceptGaps", true, func(ctx context.Context) error { return logs.AcceptGaps(ctx, "orders", 0) }},
		{"Seek", false, func(ctx context.Context) error { return second(logs.Seek(ctx, "orders", 0, time.Unix(1, 0))) }},
		{"Bounds", false, func(ctx context.Context) error {
			_, _, err := logs.Bounds(ctx, "orders", 0)
			return err
		}},
		{"Fetch", false, func(ctx context.Context) error {
			_, err := logs.Fetch(ctx, "orders", 0, end, 1<<10, time.Hour)
			return err
		}},
		{"Read", false, func(ctx context.Context) error { return lastError(logs.Read(ctx, "orders", 0, end)) }},
		{"Watch", false, func(ctx context.Context) error { return lastError(n.Topics().Watch(ctx, "*")) }},
	}
}

func TestCallsFailAtOnceAfterShutdown(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.follower("orders")
		running, producer := n.Running(), c.logs(n).Producer("orders")
		c.must(producer.Send(0, []byte("tea"), nil))
		c.must(producer.Flush(c.ctx))
		calls := append(callsOf(running, topiclog.Cursor{}),
			logCall{name: "Send", run: func(context.Context) error { return producer.Send(0, []byte("milk"), nil) }},
			logCall{name: "SendWait", run: func(ctx context.Context) error { return producer.SendWait(ctx, 0, []byte("milk"), nil) }},
			logCall{name: "a new client", run: func(context.Context) error {
				return topiclog.SharedProducer(running.System(), "orders").Send(0, []byte("milk"), nil)
			}},
			logCall{name: "Create", run: func(ctx context.Context) error {
				return running.Topics().Create(ctx, "others", topic.Config{Partitions: 1})
			}})
		c.shutDown(n, true)
		c.check(producer.Flush(c.ctx) == nil, "Flush fails although all events are stored")
		for _, call := range calls {
			began := c.Now()
			err := call.run(c.ctx)
			c.check(hadNoEffect(err) && c.Now()-began < time.Millisecond, "%s returns after %v: %v", call.name, c.Now()-began, err)
		}
		for _, id := range []string{"topiclog", "topiclog/dispatch"} {
			_, runs := running.System().ProcessRegistry.GetLocal(id)
			c.check(!runs, "the actor %s has outlived its node", id)
		}
		c.now(func() { n.Crash(testkit.KeepPageCache) })
		c.restart(n)
		c.expect(n, "orders", fromStart, "tea")
	})
}

func TestOpenCallsEndWithTheirNode(t *testing.T) {
	for name, wereSent := range map[string]bool{"sent": true, "waiting for a leader": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, testkit.Scenario{}, func(c *cluster) {
				c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
				leader, n := c.leader("orders"), c.follower("orders")
				c.append(n, "orders", "tea")
				end := c.expect(n, "orders", fromStart, "tea")
				if wereSent {
					c.now(func() { leader.Pause(time.Second) })
				} else {
					c.crash(leader)
					c.await("the partition is offline", time.Minute, func() bool { return c.View().Table().Partition("orders", 0).Leader == 0 })
					c.sleep(5 * time.Second)
				}
				calls, ended := callsOf(n.Running(), end), map[string]error{}
				for _, call := range calls {
					c.within(n, time.Hour, func(ctx context.Context, _ func()) { ended[call.name] = call.run(ctx) })
				}
				c.sleep(200 * time.Millisecond)
				c.check(len(ended) == 0, "calls have ended early: %v", ended)
				c.shutDown(n, false)
				c.sleep(atOnce)
				for _, call := range calls {
					err, isTrue := ended[call.name], hadNoEffect
					if wereSent && call.changes {
						isTrue = func(err error) bool {
							return errors.Is(err, partition.ErrUnknownOutcome) && !errors.Is(err, partition.ErrUnavailable)
						}
					}
					c.check(isTrue(err), "%s: %v", call.name, err)
				}
				c.now(func() { n.Crash(testkit.KeepPageCache) })
				c.restart(slices.DeleteFunc(slices.Clone(c.Nodes()), (*testkit.Node).Up)...)
			})
		})
	}
}

// The node stops at many moments of a burst, so that batches are acknowledged, in flight, and still waiting.
func TestProducersOutcomesAreTrueWhenItsNodeStops(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		var from topiclog.Cursor
		var stored, unknown, refused int
		for round := range 6 {
			const count = 60
			n := c.follower("orders")
			producer, outcomes := c.logs(n).Producer("orders"), []error{}
			for i := range count {
				c.must(producer.Send(0, []byte(numbered(i, 100<<10)), func(_ topiclog.Cursor, err error) { outcomes = append(outcomes, err) }))
			}
			for c.sleep(time.Duration(round) * time.Millisecond); round > 3 && len(outcomes) == 0; {
				c.sleep(100 * time.Microsecond)
			}
			c.shutDown(n, false)
			c.check(len(outcomes) == count, "%d of %d events have their outcomes", len(outcomes), count)
			flushed := producer.Flush(c.ctx)
			c.now(func() { n.Crash(testkit.KeepPageCache) })
			c.restart(n)
			c.awaitInSync("orders", time.Minute)
			c.append(n, "orders", "end")
			events, next, err := c.read(n, "orders", from)
			c.must(err)
			from = next
			for i, err := range outcomes {
				isStored := slices.Contains(events, numbered(i, 100<<10))
				switch {
				case err == nil:
					stored++
					c.check(isStored, "event %d is acknowledged, but missing", i)
				case errors.Is(err, partition.ErrUnknownOutcome):
					unknown++
					c.check(errors.Is(flushed, partition.ErrUnknownOutcome), "event %d may be stored, but Flush returns %v", i, flushed)
				default:
					refused++
					c.check(!isStored && flushed != nil, "event %d is stored: %v, after %v; Flush returns %v", i, isStored, err, flushed)
				}
			}
		}
		c.check(stored > 0 && unknown > 0 && refused > 0, "%d events were stored, %d unknown and %d refused, want some of each", stored, unknown, refused)
	})
}

func TestAppsActorNamedTopiclogIsAClash(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		n, received := c.Node(1), 0
		var pid *actor.PID
		c.now(func() {
			var err error
			pid, err = n.System().Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
				switch ctx.Message().(type) {
				case *actor.Started, *actor.Stopping, *actor.Stopped:
				default:
					received++
				}
			}), "topiclog")
			c.must(err) // a node that uses no log leaves the name alone
		})
		c.must(c.topics().Create(c.ctx, "orders", topic.Config{Partitions: 3}))
		c.sleep(20 * time.Second)
		for _, call := range callsOf(n.Running(), topiclog.Cursor{}) {
			if call.name != "Watch" {
				err := call.run(c.ctx)
				c.check(errors.Is(err, partition.ErrInvalid) && strings.Contains(err.Error(), `has the name "topiclog"`), "%s: %v", call.name, err)
			}
		}
		c.append(c.Node(2), "orders", "tea")
		c.check(received == 0, "the app's actor has received %d messages of the log", received)

		c.now(func() { n.System().Root.Stop(pid) })
		c.awaitInSync("orders", 5*time.Minute)
		c.expect(n, "orders", fromStart, "tea")
	})
}
