package topiclog_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func chained(sequence uint64) topiclog.Stamp {
	if sequence == 0 {
		return topiclog.Stamp{Writer: 7}
	}
	return topiclog.Stamp{Writer: 7, Sequence: sequence, Follows: new(sequence - 1)}
}

func TestAppendWaitsForTheOneThatItFollows(t *testing.T) {
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create(name, topic.Config{Partitions: 1})
			for i, sequence := range []uint64{4, 0, 2, 1, 3, 2} {
				c.Go("producer", func(ctx context.Context) {
					at, err := c.logs(c.Node(1+i%3)).AppendStamped(ctx, name, 0, chained(sequence), []byte(label(int(sequence))))
					c.check(err == nil && at.Offset == sequence, "sequence %d is at %v; error %v", sequence, at, err)
				})
				c.sleep(300 * time.Millisecond)
			}
			c.elect(name, c.follower(name))
			for _, bad := range []struct {
				stamp topiclog.Stamp
				want  error
			}{
				{chained(6), topiclog.ErrOutOfSequence},
				{topiclog.Stamp{Writer: 7, Sequence: 9, Follows: new(uint64(0))}, topiclog.ErrOutOfSequence},
				{topiclog.Stamp{Writer: 8, Sequence: 1, Follows: new(uint64(0))}, topiclog.ErrUnknownWriter},
				{topiclog.Stamp{Writer: 7, Sequence: 4, Follows: new(uint64(4))}, partition.ErrInvalid},
			} {
				_, err := c.logs(c.Node(1)).AppendStamped(c.ctx, name, 0, bad.stamp, []byte("bad"))
				c.check(errors.Is(err, bad.want) && errors.Is(err, partition.ErrInvalid), "sequence %d: %v, want %v", bad.stamp.Sequence, err, bad.want)
			}
			c.expect(c.Node(1), name, fromStart, label(0), label(1), label(2), label(3), label(4))
		})
	}
}

func TestOverlappingAppendIsRefused(t *testing.T) {
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create(name, topic.Config{Partitions: 1})
			send := func(first, last uint64) error {
				_, err := c.logs(c.Node(1)).AppendStamped(c.ctx, name, 0, topiclog.Stamp{Writer: 7, First: first, Sequence: last}, []byte(label(int(last))))
				return err
			}
			for range 2 {
				c.check(send(1, 2) == nil, "the first append or its repeat has failed")
				for _, span := range [][2]uint64{{1, 3}, {2, 3}, {1, 1}} {
					err := send(span[0], span[1])
					refusal, ok := errors.AsType[*topiclog.StampError](err)
					c.check(ok && refusal.Last == 2 && errors.Is(err, topiclog.ErrOutOfSequence), "the sequences %v: %v", span, err)
				}
				c.elect(name, c.follower(name))
			}
			c.check(errors.Is(send(4, 3), partition.ErrInvalid), "an append ends before it begins")
			c.check(send(3, 3) == nil, "the next append has failed")
			c.expect(c.Node(1), name, fromStart, label(2), label(3))
		})
	}
}

// Five appends are in flight, as with Kafka's idempotent producers, and each is repeated after three seconds.
func TestChainOutlastsAnOutage(t *testing.T) {
	total := await.ScaleLong[uint64](200, 2000)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, done := c.follower("orders"), uint64(0)
		var send func(sequence uint64)
		send = func(sequence uint64) {
			c.within(n, 3*time.Second, func(ctx context.Context, _ func()) {
				at, err := c.logs(n).AppendStamped(ctx, "orders", 0, chained(sequence), []byte("tea"))
				c.check(!errors.Is(err, partition.ErrInvalid) && (err != nil || at.Offset == sequence), "sequence %d is at %v; error %v", sequence, at, err)
				if err != nil {
					send(sequence)
				} else if done++; sequence+5 < total {
					send(sequence + 5)
				}
			})
		}
		for sequence := range uint64(5) {
			send(sequence)
		}
		c.await("the producer runs", time.Second, func() bool { return done > 50 })
		c.crash(c.NodesWithout(n)...)
		c.sleep(25 * time.Second)
		c.restart(c.NodesWithout(n)...)
		c.await("all are stored", time.Minute, func() bool { return done == total })
	})
}

// Only an own storage needs a search for this.
func TestPartialSearchDoesNotForgetOtherWriters(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("own", topic.Config{Partitions: 1})
		for _, writers := range [][]uint64{{0, 1}, {1, 0}} {
			for _, writer := range writers {
				at, err := c.logs(c.Node(1)).AppendStamped(c.ctx, "own", 0, topiclog.Stamp{Writer: writer}, []byte("tea"))
				c.check(err == nil && at.Offset == writer, "writer %d is at %v; error %v", writer, at, err)
			}
			c.elect("own", c.follower("own"))
		}
	})
}

func TestConcurrentAppendsShareTheirRequests(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, requests, offsets := c.follower("orders"), 0, map[uint64]string{0: "tea"}
		c.append(n, "orders", "tea")
		c.setLinks(0, 30*time.Millisecond)
		c.On(testkit.Match{Kind: "turn", Actor: exchange.Name, Message: (*logpb.Request)(nil)}, func(testkit.Event) { requests++ })
		for i := range 64 {
			timeout := map[bool]time.Duration{true: 50 * time.Microsecond, false: time.Second}[i == 1]
			c.within(n, timeout, func(ctx context.Context, _ func()) {
				began := c.Now()
				at, err := c.logs(n).Append(ctx, "orders", 0, []byte(label(i)))
				if i == 1 { // it leaves while it waits for the next request
					c.check(errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, partition.ErrUnknownOutcome), "%v", err)
					return
				}
				c.check(err == nil && c.Now()-began < 140*time.Millisecond, "append %d took %v, want two round trips; error %v", i, c.Now()-began, err)
				offsets[at.Offset] = label(i)
			})
			c.sleep(200 * time.Microsecond)
		}
		c.sleep(time.Second)
		c.check(requests <= 10, "64 appends have taken %d requests", requests)
		start, err := c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 5})
		c.check(err == nil && start.Offset == 5, "the log starts at %v; error %v", start, err)
		var want []string
		for offset := uint64(5); offset < 64; offset++ {
			want = append(want, offsets[offset])
		}
		c.expect(n, "orders", fromStart, want...)
	})
}

func TestCompressedBatchesStayCompressed(t *testing.T) {
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create(name, topic.Config{Partitions: 1, ReplicationFactor: 2})
			n, events := c.outsider(name), slices.Repeat([]string{numbered(1, 1023)}, 1024)
			c.append(n, name, "tea")
			c.set(name, "log.compression", "s2")
			c.sleep(time.Second)
			sent := c.traffic()
			first := c.append(n, name, events...)
			c.append(n, name, events...)
			page, err := c.logs(n).Fetch(c.ctx, name, 0, first, 1<<30, 0)
			c.check(err == nil && len(page.Events) == 1024, "a page has %d KiB; error %v", len(page.Events), err)
			isOwn, stored := name == "own", storedBytes(c.leader(name))
			c.check(isOwn && stored > 2<<20 || !isOwn && stored < 120<<10 && sent() < 300<<10, "%s: %d bytes are stored, and %d were sent", name, stored, sent())

			random := make([]byte, 1000)
			_, _ = rand.NewChaCha8([32]byte{}).Read(random)
			c.append(n, name, string(random))
			c.set(name, "log.compression", "none")
			c.sleep(time.Second)
			c.append(n, name, numbered(2, 1024))
			c.check(stores(c.leader(name), string(random)) && stores(c.leader(name), numbered(2, 1024)), "an event should have stayed plain")
			c.expect(n, name, topiclog.Cursor{Offset: 1500}, append(events[:549], string(random), numbered(2, 1024))...)
		})
	}
}

func TestReadBytesMatchAppendedBytesDespiteCompression(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.set("orders", "log.compression", "s2")
		c.sleep(time.Second)
		n := c.leader("orders")
		_, err := c.logs(n).Fetch(c.ctx, "orders", 0, c.append(n, "orders", numbered(1, 100_000)), storage.MaxBytes, 0)
		c.sleep(5 * time.Second)
		got := n.System().Extensions.Get(new(logstatus.Registry).ExtensionID()).(*logstatus.Registry).Topics()[0]
		c.check(err == nil && got.Bytes < 10_000 && got.AppendedBytes >= 100_000 && got.ReadBytes == got.AppendedBytes, "%+v; error %v", got, err)
	})
}

func TestMalformedBodyIsRefused(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, body := c.follower("orders"), []byte(nil)
		c.On(testkit.Match{Kind: "turn", Actor: exchange.Name, Message: (*logpb.Request)(nil)}, func(e testkit.Event) {
			if b := e.Message.(*logpb.Request).Append.GetBatch(); b != nil && body != nil {
				b.Events, b.Compressed = body, true
			}
		})
		compress := func(sizes ...int) []byte {
			var events [][]byte
			for _, size := range sizes {
				events = append(events, make([]byte, size))
			}
			return logpb.Encode(events, true).Events
		}
		for _, body = range [][]byte{[]byte("garbage"), compress(1000)[:6], compress(500, 500), compress(kafkabatch.MaxEventBytes + 1), compress(32 << 20)} {
			_, err := c.logs(n).Append(c.ctx, "orders", 0, []byte("tea"))
			c.check(errors.Is(err, partition.ErrInvalid), "%.20q: %v", body, err)
		}
		body = nil
		c.check(c.append(n, "orders", "tea").Offset == 0, "a malformed batch was stored")
	})
}
