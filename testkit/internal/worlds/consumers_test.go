package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// TestConsumers runs producers and consumers through crashes, cuts, drains, moves, resets, a growing topic and a restore. Each
// process has a producer for the topic "events", which the consumers "audit" and "relay" read. The manual's example uses the topic "orders".
func TestConsumers(t *testing.T) {
	var cw *consumerWorld
	s := testkit.AppScenario(func(w *testkit.World) testkit.App {
		cw = &consumerWorld{w: w, rand: w.Rand("consumers"), acked: map[string]uint64{}}
		if cw.rand.IntN(2) == 0 {
			cw.eventTime = time.Duration(cw.rand.Int64N(int64(400 * time.Millisecond)))
		}
		files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return w.Node(int(h.Node)).AppDisk() })
		return drawTally(w, &cw.restore, testkit.App{
			Kinds:   []ringactor.Kind{topiclog.Topics("*", files), teaOrders.With(publishTea.Implement(appendOrder)), teaSales.Kind, teaCounter},
			Prepare: cw.prepare, Client: cw.order, Clients: 20, Check: cw.check, Patience: 90 * time.Second,
		})
	})
	s.Nodes, s.For = 4, 20*time.Second
	s.Chaos = testkit.Mixed
	s.Chaos.Drain, s.Chaos.Leave = 20*time.Second, 30*time.Second
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	s.Serve = func(ctx context.Context, n *node.Node) error { return cw.produce(ctx, n) }
	s.KindsOf = func(id int) []ringactor.Kind {
		if id > 2 && cw.rand.IntN(2) == 0 { // each start may deploy it, or roll it back
			return nil
		}
		return []ringactor.Kind{consumer.New("audit", "events", cw.handle, consumer.PageBytes(64)), consumer.New("relay", "events", cw.relay, consumer.Timeout(5*time.Second))}
	}
	testkit.Run(t, endingAtRest(s))
}

const (
	storedOnce      = "producers: events are stored once, in order and without holes"
	handledOnce     = "consumers: each event is handled at least once"
	sameContent     = "consumers: an event has the content that was stored"
	cursorsRise     = "consumers: a cursor goes back only by a reset"
	countIsExact    = "consumers: the count is exact"
	grownPartitions = 4
)

// consumerWorld is one seed of TestConsumers.
type consumerWorld struct {
	w    *testkit.World
	rand *rand.Rand
	// eventTime is how long a handler takes for each event.
	eventTime time.Duration

	partitions uint32 // of "events"; 0 before the topic exists
	producers  int
	acked      map[string]uint64 // offsets by event
	audits     [grownPartitions]auditedPartition
	operating  bool
	restore    inside.Restore
}

type auditedPartition struct {
	events    []string        // by offset
	handledAt []time.Duration // by offset, the last time
	resetAt   time.Duration   // when the last successful reset began
	cursor    uint64
	doubtful  int // resets whose outcome is unknown
}

func (cw *consumerWorld) pause(ctx context.Context, longest time.Duration) bool {
	return testkit.Sleep(ctx, time.Duration(cw.rand.Int64N(int64(longest)))) == nil
}

func (cw *consumerWorld) workOn(ctx context.Context, page topiclog.Page) bool {
	return testkit.Sleep(ctx, cw.eventTime*time.Duration(len(page.Events))) == nil
}

func (cw *consumerWorld) hasFaults() bool { return !inside.Of(cw.w).FaultsOver() }

func (cw *consumerWorld) prepare(ctx context.Context, c *testkit.Caller) error {
	topics := c.Node().Topics()
	err := errors.Join(topics.Create(ctx, "orders", topic.Config{Partitions: 4}), topics.Create(ctx, "events", topic.Config{Partitions: 2}))
	cw.partitions, cw.operating = 2, true
	cw.w.After(0, func() {
		cw.w.Go("late topic", func(ctx context.Context) { cw.createCopiesLate(ctx, c) })
		cw.w.Go("operator", func(ctx context.Context) {
			for cw.hasFaults() && cw.pause(ctx, 400*time.Millisecond) {
				cw.operate(ctx, c)
			}
			cw.operating = false
		})
	})
	if cw.rand.IntN(3) == 0 {
		cw.w.After(5*time.Second, func() { cw.restore = inside.Of(cw.w).BackupNow() })
	}
	return err
}

// produce sends bursts of numbered events. It begins a flush after most of them, so that several small batches are in flight.
func (cw *consumerWorld) produce(ctx context.Context, n *node.Node) error {
	cw.producers++
	id, producer := cw.producers, topiclog.NewClient(n).Producer("events")
	var sent, answered [grownPartitions]int
	impatient, cancel := context.WithCancel(ctx)
	cancel()
	for cw.pause(ctx, 1500*time.Millisecond) && cw.hasFaults() {
		p := cw.rand.Uint32N(max(cw.partitions, 1))
		for i := 0; i < 4 && cw.partitions > 0 && cw.pause(ctx, 2*time.Millisecond); i++ {
			sent[p]++
			number := sent[p]
			event := fmt.Sprintf("%d/%d %d", id, p, number)
			_ = producer.Send(p, []byte(event), func(at topiclog.Cursor, err error) { // after a refusal it must store no later event
				answered[p]++
				cw.w.Require(storedOnce, answered[p] == number, "outcome %d is that of event %q", answered[p], event)
				if err == nil {
					cw.acked[event] = at.Offset
				}
			})
			if number%5 != 0 {
				_ = producer.Flush(impatient)
			}
		}
		if cw.rand.IntN(4) == 0 && producer.Flush(ctx) == nil {
			cw.w.Require(flushWaits, answered == sent, "of %v events, %v have their outcomes", sent, answered)
		}
	}
	return nil
}

func (cw *consumerWorld) handle(ctx context.Context, _ ringactor.Node, page topiclog.Page) error {
	switch luck := cw.rand.IntN(10); {
	case luck == 0 && cw.hasFaults():
		return errors.New("bad luck")
	case luck == 1 && !cw.pause(ctx, time.Second), !cw.workOn(ctx, page):
		return ctx.Err()
	}
	a := &cw.audits[page.Partition]
	for _, event := range page.Events {
		next := uint64(len(a.handledAt))
		cw.w.Require(handledOnce, event.Offset <= next, "partition %d has got offset %d before %d", page.Partition, event.Offset, next)
		cw.w.Sometimes("an event comes again", event.Offset < next)
		if event.Offset < next {
			a.handledAt[event.Offset] = cw.w.Now()
			cw.w.Require(sameContent, a.events[event.Offset] == string(event.Data), "%q comes again as %q", a.events[event.Offset], event.Data)
		} else {
			a.events = append(a.events, string(event.Data))
			a.handledAt = append(a.handledAt, cw.w.Now())
		}
	}
	return nil
}

// order repeats its request until it has an answer. The last client also waits for the operator.
func (cw *consumerWorld) order(ctx context.Context, c *testkit.Caller) error {
	for cw.pause(ctx, time.Second) {
		if _, err := placeTea.Request(ctx, c, fmt.Sprint(c.Number), "tea"); err == nil {
			break
		}
	}
	for c.Number == 20 && cw.operating && cw.pause(ctx, time.Second) {
	}
	return nil
}

func (cw *consumerWorld) operate(ctx context.Context, c *testkit.Caller) {
	switch p := cw.rand.Uint32N(cw.partitions); cw.rand.IntN(12) {
	case 0:
		began, a := cw.w.Now(), &cw.audits[p]
		_, err := consumer.Reset(ctx, c.Node(), "audit", consumer.Target{Start: true, Partitions: []uint32{p}})
		if cw.w.Sometimes("a cursor is reset", err == nil); err == nil {
			a.resetAt, a.cursor = began, 0
		} else if errors.Is(err, ringactor.ErrUnknownOutcome) {
			a.doubtful++
		}
	case 1:
		if c.Node().Topics().AddPartitions(ctx, "events", grownPartitions) == nil {
			cw.partitions = grownPartitions
		}
	case 2, 3:
		_ = c.Node().Topics().Elect(ctx, "events", p, topic.Election{Node: 1 + cw.rand.Uint64N(4)}) // it may have no replica
	}
	d, err := consumer.Describe(ctx, c.Node(), "audit")
	if err != nil {
		return
	}
	for _, p := range d.Partitions {
		a := &cw.audits[p.Partition]
		if p.Offset < a.cursor {
			a.doubtful--
			cw.w.Require(cursorsRise, a.doubtful >= 0, "partition %d has gone from %d to %d", p.Partition, a.cursor, p.Offset)
		}
		a.cursor = p.Offset
		cw.checkHandled(p.Partition, p.Offset)
	}
}

func (cw *consumerWorld) checkHandled(partition uint32, end uint64) {
	a := &cw.audits[partition]
	ok := uint64(len(a.handledAt)) >= end && !slices.ContainsFunc(a.handledAt[:end], func(at time.Duration) bool { return at < a.resetAt })
	cw.w.Require(handledOnce, ok, "partition %d should have handled %d events since %v, and has at %v", partition, end, a.resetAt, a.handledAt)
}

// check doesn't wait for the consumers, because the kit has.
func (cw *consumerWorld) check(ctx context.Context, c *testkit.Caller) error {
	if err := cw.checkAll(ctx, c); err != nil || cw.restore == nil {
		return err
	}
	cw.w.After(0, func() {
		_, restored := cw.restore(1)
		cw.w.Sometimes("a backup is restored", restored)
		for _, n := range cw.w.Nodes() {
			n.Restart()
		}
	})
	hasCaughtUp := func(name string) bool {
		d, err := consumer.Describe(ctx, c.Node(), name)
		return err == nil && len(d.Partitions) >= int(cw.partitions) && d.Lag == 0 && d.Unknown+d.Failing == 0
	}
	for testkit.Sleep(ctx, 5*time.Second) == nil && (!hasCaughtUp("audit") || !hasCaughtUp("relay") || !hasCaughtUp("counter")) {
		createCopies(ctx, c)
		_ = c.Node().Topics().AddPartitions(ctx, "events", grownPartitions) // the backup may be from before the growth
	}
	return cw.checkAll(ctx, c)
}

func (cw *consumerWorld) checkAll(ctx context.Context, c *testkit.Caller) error {
	logs, last, missing := topiclog.NewClient(c.Node()), map[string]int{}, maps.Clone(cw.acked)
	var stored [grownPartitions][]string
	for p := range cw.partitions {
		events, err := fetchAll(ctx, logs, "events", p)
		if err != nil {
			return err
		}
		for offset, text := range events {
			lane, number, _ := strings.Cut(text, " ")
			last[lane]++
			cw.w.Require(storedOnce, number == fmt.Sprint(last[lane]), "offset %d has %q, want number %d", offset, text, last[lane])
			if missing[text] == uint64(offset) {
				delete(missing, text)
			}
		}
		cw.checkHandled(p, uint64(len(events)))
		cw.w.Require(sameContent, slices.Equal(cw.audits[p].events, events), "the handler has got %q, want %q", cw.audits[p].events, events)
		stored[p] = events
	}
	if err := cw.checkCopies(ctx, logs, stored); err != nil {
		return err
	}
	cw.w.Require(storedOnce, len(missing) == 0, "these events aren't at their acknowledged offsets: %v", missing)
	teas := 0
	for s, err := range teaSales.Scan(ctx, c) {
		if err != nil {
			return err
		}
		teas += s.State.Teas
	}
	cw.w.Require(countIsExact, teas == 20, "20 orders have been counted as %d", teas)
	return nil
}
