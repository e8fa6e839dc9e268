package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var fromStart topiclog.Cursor

func TestEventsAreReadThroughAnyNode(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.must(c.topics().Create(c.ctx, "orders", topic.Config{Partitions: 2}))
		c.append(c.Node(1), "orders", "tea", "", "milk") // it waits for the first leader
		second := c.append(c.Node(2), "orders", "honey")
		for _, n := range c.Nodes() {
			c.expect(n, "orders", fromStart, "tea", "", "milk", "honey")
			first, _ := topiclog.ParseCursor("0")
			c.expect(n, "orders", first, "tea", "", "milk", "honey")
			c.expect(n, "orders", topiclog.Cursor{Offset: 2}, "milk", "honey")
			next := c.expect(n, "orders", second, "honey")
			start, end, err := c.logs(n).Bounds(c.ctx, "orders", 0)
			c.check(err == nil && start.Offset == 0 && end == next && end.Offset == 4, "the bounds are %v and %v; error %v", start, end, err)
		}
		c.expectLost(c.Node(1), "orders", topiclog.Cursor{Offset: 5}, 4)

		c.create("plains", withRecords("false"))
		for overhead, name := range []string{"plains", "orders"} { // a record takes one more byte
			n, largest := c.follower(name), strings.Repeat("x", storage.MaxBytes-overhead)
			c.expect(n, name, c.append(n, name, largest), largest)
			most := slices.Repeat([]string{"sixteen bytes .."[overhead:]}, storage.MaxEvents)
			c.expect(n, name, c.append(n, name, most...), most...)
		}
	})
}

func TestReaderWaitsAtTheEndThroughAFailover(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		var got []string
		requests, n := 0, c.follower("orders")
		c.On(testkit.Match{Kind: "turn", Actor: "topiclog", Message: (*logpb.Request)(nil)}, func(testkit.Event) { requests++ })
		c.Go("reader", func(ctx context.Context) {
			for event, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
				if got = append(got, string(event.Data)); err != nil || len(got) == 2 {
					return
				}
			}
		})
		c.sleep(9 * time.Second)
		c.check(requests == 1, "the reader has made %d requests", requests)
		c.append(n, "orders", "tea")
		c.await("the reader has the event", 20*time.Millisecond, func() bool { return len(got) == 1 })

		c.sleep(time.Minute)
		victim := c.leader("orders")
		c.now(func() { victim.Crash(testkit.KeepPageCache) })
		c.append(n, "orders", "milk")
		c.await("the reader has both", 200*time.Millisecond, func() bool { return slices.Equal(got, []string{"tea", "milk"}) })
	})
}

func TestReaderTellsAnIdleLogFromAnOfflineOne(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		leader, n := c.leader("orders"), c.follower("orders")
		for _, isOffline := range []bool{false, true} {
			var last error
			_, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
				actors.Go(ctx, 3*time.Second, func(ctx context.Context) {
					for _, last = range c.logs(n).Read(ctx, "orders", 0, fromStart) {
					}
				})
			}), fmt.Sprint("reader-", isOffline))
			c.must(err)
			c.sleep(4 * time.Second)
			c.check(errors.Is(last, context.DeadlineExceeded) && errors.Is(last, partition.ErrUnavailable) == isOffline, "offline is %t, and the error %v", isOffline, last)
			c.now(func() { leader.Crash(testkit.KeepPageCache) })
			c.sleep(10 * time.Second)
		}
	})
}

func TestBadRequestsAreRefusedAtOnce(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.must(c.topics().Create(c.ctx, "plain", topic.Config{Partitions: 1}))
		c.sleep(time.Second)
		began, logs := c.Now(), c.logs(c.follower("orders"))
		for _, bad := range []struct {
			topic     string
			partition uint32
			events    [][]byte
			want      error
		}{
			{"orders", 0, nil, partition.ErrInvalid},
			{"orders", 0, [][]byte{make([]byte, 5<<20)}, partition.ErrTooLarge},
			{"orders", 0, [][]byte{make([]byte, storage.MaxBytes), {0}}, partition.ErrTooLarge},
			{"orders", 0, make([][]byte, storage.MaxEvents+1), partition.ErrTooLarge},
			{"orders", 1, texts("tea"), partition.ErrNotFound},
			{"others", 0, texts("tea"), partition.ErrNotFound},
			{"a/b", 0, texts("tea"), partition.ErrInvalid},
			{"plain", 0, texts("tea"), partition.ErrInvalid},
		} {
			_, err := logs.Append(c.ctx, bad.topic, bad.partition, bad.events...)
			c.check(errors.Is(err, bad.want) && !errors.Is(err, partition.ErrUnknownOutcome), "%d events for %s/%d: %v, want %v", len(bad.events), bad.topic, bad.partition, err, bad.want)
		}
		c.check(c.Now()-began < time.Second, "the refusals took %v", c.Now()-began)
	})
}

func TestErrorsSayWhetherEventsMayBeStored(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("orders")
		c.append(leader, "orders", "tea")
		for _, n := range c.NodesWithout(leader) {
			n.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		}
		_, err := c.logs(leader).Append(c.ctx, "orders", 0, []byte("milk"))
		c.check(errors.Is(err, partition.ErrUnknownOutcome) && !errors.Is(err, partition.ErrUnavailable), "an append that the leader has stored: %v", err)
		_, err = c.logs(leader).Append(c.ctx, "orders", 0, []byte("honey"))
		c.check(errors.Is(err, partition.ErrUnavailable) && !errors.Is(err, partition.ErrUnknownOutcome), "an append that the leader has refused: %v", err)
		var got []string
		c.Go("reader", func(ctx context.Context) {
			for event := range c.logs(leader).Read(ctx, "orders", 0, fromStart) {
				got = append(got, string(event.Data))
			}
		})
		c.sleep(time.Second)
		c.check(slices.Equal(got, []string{"tea"}), "a reader has got %q", got)
		for _, n := range c.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{})
		}
		c.append(leader, "orders", "jam")
		c.expect(leader, "orders", fromStart, "tea", "milk", "jam")
	})
}

func TestFloodIsRefusedAndSparesOtherPartitions(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("floods", topic.Config{Partitions: 1, ReplicationFactor: 1})
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("floods")
		c.must(c.topics().Elect(c.ctx, "orders", 0, topic.Election{Node: leader.NodeID()}))
		c.await("one node leads both", time.Minute, func() bool { return c.leader("orders") == leader })
		c.append(leader, "orders", "tea")
		c.append(leader, "floods", "first")
		leader.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		stored, refused := 1, 0
		for i := range 300 {
			c.Go("flood", func(ctx context.Context) {
				began := c.Now()
				if _, err := c.logs(c.Node(1+i%3)).Append(ctx, "floods", 0, make([]byte, storage.MaxBytes-1)); err == nil {
					stored++
				} else {
					refused++
					c.check(errors.Is(err, partition.ErrBusy) && c.Now()-began < time.Second, "after %v: %v", c.Now()-began, err)
				}
			})
		}
		c.sleep(time.Second)
		c.After(time.Second, func() { leader.AppDisk().SetModel(testkit.AppDiskModel{}) })
		_, err := c.logs(leader).Append(c.ctx, "orders", 0, make([]byte, storage.MaxBytes-1))
		c.must(err)
		c.await("all are answered", time.Minute, func() bool { return stored+refused == 301 })
		_, end, err := c.logs(leader).Bounds(c.ctx, "floods", 0)
		c.check(err == nil && end.Offset == uint64(stored) && stored > 40 && stored < 64, "%d were acknowledged, and the log ends at %v; error %v", stored, end, err)
	})
}

func TestStampedAppendIsStoredOnce(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		stamped := func(writer, sequence uint64, event string) (uint64, error) {
			at, err := c.logs(c.follower("orders")).AppendStamped(c.ctx, "orders", 0, topiclog.Stamp{Writer: writer, Sequence: sequence}, []byte(event))
			return at.Offset, err
		}
		repeatAll := func() {
			for offset, s := range [][2]uint64{{7, 0}, {8, 0}, {7, 1}, {7, 5}} {
				got, err := stamped(s[0], s[1], numbered(offset, 1))
				c.check(err == nil && got == uint64(offset), "stamp %v is at offset %d, want %d; error %v", s, got, offset, err)
			}
			_, err := stamped(7, 3, "late")
			c.check(errors.Is(err, partition.ErrInvalid), "a sequence that was skipped: %v", err)
		}
		repeatAll()
		repeatAll()
		c.restart(c.Nodes()...)
		c.awaitInSync("orders", time.Minute)
		c.sleep(5 * time.Second)
		repeatAll()
		c.expect(c.Node(1), "orders", fromStart, "0", "1", "2", "3")
	})
}

func TestRepeatWaitsForTheWatermark(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader, answered := c.leader("orders"), 0
		next, slow := c.NodesWithout(leader)[0], c.NodesWithout(leader)[1]
		c.append(leader, "orders", "tea")
		slow.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		for _, n := range c.Nodes() {
			c.Go("producer", func(ctx context.Context) {
				at, err := c.logs(n).AppendStamped(ctx, "orders", 0, topiclog.Stamp{Writer: 1, Sequence: 1}, []byte("milk"))
				c.check(err == nil && at.Offset == 1, "it is at %v; error %v", at, err)
				answered++
			})
		}
		c.sleep(100 * time.Millisecond)
		c.must(c.topics().Elect(c.ctx, "orders", 0, topic.Election{Node: next.NodeID()}))
		c.await("another node leads", 3*time.Second, func() bool { return c.View().Table().Partition("orders", 0).Leader == next.NodeID() })
		c.sleep(2 * time.Second) // it has found the repeats in its log
		c.check(answered == 0, "%d attempts were answered while a replica in sync lacked the event", answered)
		slow.AppDisk().SetModel(testkit.AppDiskModel{})
		c.await("all are answered", time.Second, func() bool { return answered == 3 })
		c.expect(leader, "orders", fromStart, "tea", "milk")
	})
}

// An own storage has no table of writers.
func TestRepeatBeyondTheWindowIsUnknown(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("own", topic.Config{Partitions: 1, ReplicationFactor: 1})
		n := c.leader("own")
		stamp := topiclog.Stamp{Writer: 1, Sequence: 1, After: c.append(n, "own", "tea")}
		repeat := func() (topiclog.Cursor, error) {
			return c.logs(n).AppendStamped(c.ctx, "own", 0, stamp, []byte("milk"))
		}
		first, err := repeat()
		c.must(err)
		for i := range 31 { // small events follow large ones, so that the search has to correct its steps
			c.append(n, "own", numbered(i, storage.MaxBytes))
		}
		c.append(n, "own", make([]string, 5000)...)
		c.sleep(2 * time.Minute) // the leader forgets its writers
		again, err := repeat()
		c.check(err == nil && again == first, "31 MiB later it is at %v, want %v; error %v", again, first, err)

		c.append(n, "own", numbered(0, storage.MaxBytes))
		last := c.append(n, "own", numbered(0, storage.MaxBytes))
		_, err = repeat()
		c.check(errors.Is(err, partition.ErrUnknownOutcome), "33 MiB later: %v", err)
		c.sleep(2 * time.Minute)
		_, err = repeat()
		c.check(errors.Is(err, partition.ErrUnknownOutcome), "with a forgotten writer: %v", err)
		c.check(c.append(n, "own", "jam").Offset == last.Offset+1, "a repeat was stored")
	})
}

func TestCursorOfADeletedTopicIsLost(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		n := c.Node(1)
		c.create("orders", topic.Config{Partitions: 1})
		old := c.expect(n, "orders", c.append(n, "orders", "tea"), "tea")
		c.must(c.topics().Delete(c.ctx, "orders"))
		c.sleep(100 * time.Millisecond)
		_, _, err := c.read(c.Node(2), "orders", old)
		c.check(errors.Is(err, partition.ErrNotFound), "reading a deleted topic: %v", err)
		c.create("orders", topic.Config{Partitions: 1})
		c.append(n, "orders", "milk", "honey")
		c.expect(n, "orders", c.expectLost(n, "orders", old, 0), "milk", "honey")
		c.expectLost(n, "orders", topiclog.Cursor{TopicID: old.TopicID, Offset: old.Offset}, 0)
	})
}

func TestCursorAfterAnAcceptedLossIsLost(t *testing.T) {
	for _, trims := range []bool{false, true} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1})
			behind := c.follower("orders")
			others := c.NodesWithout(behind)
			kept := c.expect(behind, "orders", c.append(behind, "orders", "tea"), "tea")
			c.now(func() { behind.Crash(testkit.KeepPageCache) })
			c.append(others[0], "orders", "milk")
			gone := c.expect(others[0], "orders", kept, "milk")
			c.now(func() {
				others[0].WipeAppDisk()
				others[1].WipeAppDisk()
			})
			c.restart(c.Nodes()...)
			c.sleep(15 * time.Second)
			c.must(c.topics().Elect(c.ctx, "orders", 0, topic.Election{AcceptLoss: true}))
			c.append(behind, "orders", "honey")
			last := c.append(behind, "orders", "jam")
			if trims { // the log now starts at the very offset of the cursor
				_, err := c.logs(behind).Trim(c.ctx, "orders", 0, last)
				c.must(err)
				c.expect(behind, "orders", c.expectLost(behind, "orders", gone, 2), "jam")
				return
			}
			c.expect(behind, "orders", kept, "honey", "jam")
			c.expect(behind, "orders", c.expectLost(behind, "orders", gone, 1), "honey", "jam")
		})
	}
}

func FuzzParseCursor(f *testing.F) {
	for _, text := range []string{"", "7", "7-3-", "7-3-" + strings.Repeat("Ab", 16), "-1", "1-2", "1-2-3", "18446744073709551616"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		cursor, err := topiclog.ParseCursor(text)
		if err != nil {
			if !errors.Is(err, partition.ErrInvalid) {
				t.Fatal(err)
			}
			return
		}
		if again, err := topiclog.ParseCursor(cursor.String()); again != cursor || err != nil {
			t.Fatalf("%q is %+v, but its text is %+v; error %v", text, cursor, again, err)
		}
	})
}
