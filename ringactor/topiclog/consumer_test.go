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
	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// billing is a consumer of "orders" that notes what it has handled. It fails on the events "poison", "panic" and "hang".
type billing struct {
	*cluster
	options []consumer.Option
	only    []int // the nodes that have it; nil for all
	handled []string
	hung    int                // calls
	node    *actor.ActorSystem // of the last call
}

func (b *billing) run(t *testing.T, script func(b *billing)) {
	t.Helper()
	kinds := func(id int) []ringactor.Kind {
		if b.only != nil && !slices.Contains(b.only, id) {
			return nil
		}
		return []ringactor.Kind{consumer.New("billing", "orders", b.handle, b.options...)}
	}
	first := *b
	simulate(t, testkit.Scenario{KindsOf: kinds, AllowPanics: true}, func(c *cluster) {
		b.cluster = c
		b.hung = 0
		c.create("orders", topic.Config{Partitions: 1})
		script(b)
		b.only, b.handled = first.only, nil
	})
}

func (b *billing) handle(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var events []string
	for _, event := range page.Events {
		switch events = append(events, string(event.Data)); string(event.Data) {
		case "poison":
			return errors.New("can't bill \xff")
		case "panic":
			panic("can't bill")
		case "hang":
			b.hung++
			return testkit.Sleep(context.WithoutCancel(ctx), time.Hour)
		}
	}
	b.handled, b.node = append(b.handled, events...), n.System()
	return nil
}

func (b *billing) add(events ...string) topiclog.Cursor {
	return b.append(b.Node(1), "orders", events...)
}

func (b *billing) gets(limit time.Duration, want ...string) {
	b.await(fmt.Sprintf("the consumer gets %.20q", want), limit, func() bool { return len(b.handled) >= len(want) })
	b.sleep(time.Second)
	b.check(slices.Equal(b.handled, want), "the consumer has got %q, want %q", b.handled, want)
	b.handled = nil
}

func (b *billing) shows(state inspection.ConsumerState, offset, lag uint64, text string) (p inspection.ConsumerPartition) {
	d, err := consumer.Describe(b.ctx, b.Node(1), "billing")
	if b.must(err); err == nil {
		p = d.Partitions[0]
		b.check(p.State == state && p.Offset == offset && d.Lag == lag && strings.Contains(p.Error, text), "got %+v, want %s at %d with a lag of %d and %q", d, state, offset, lag, text)
	}
	return p
}

func (b *billing) reset(to consumer.Target) {
	_, err := consumer.Reset(b.ctx, b.Node(1), "billing", to)
	b.must(err)
}

func (b *billing) deploy(only ...int) {
	b.only = append([]int{}, only...)
	for _, n := range b.Nodes() {
		b.restart(n)
		b.sleep(5 * time.Second)
	}
	b.sleep(20 * time.Second)
}

func TestConsumerStopsRightBeforeAPoisonousEvent(t *testing.T) {
	await.Medium(t)
	for _, bad := range []string{"poison", "panic"} {
		new(billing).run(t, func(b *billing) {
			good := slices.Repeat([]string{"tea"}, 77)
			b.add(slices.Concat(good, []string{bad}, good)...)
			b.gets(30*time.Second, good...)
			b.must(b.topics().AddPartitions(b.ctx, "orders", 2))
			_, err := b.logs(b.Node(1)).Append(b.ctx, "orders", 1, []byte("other"))
			b.must(err)
			b.gets(time.Second, "other")
			past := consumer.Target{Partitions: []uint32{0}, Offset: new(uint64(78)), DryRun: true}
			b.reset(past)
			b.sleep(time.Minute)
			b.shows(inspection.ConsumerFailing, 77, 78, "offset 77: ")
			past.DryRun = false
			b.reset(past)
			b.gets(2*time.Second, good...)
			b.shows(inspection.ConsumerRunning, 155, 0, "can't bill")
		})
	}
}

func TestConsumerCountsTheFailuresOfOneEvent(t *testing.T) {
	var b *billing
	var counts []int
	handle := func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
		failures := consumer.Failures(ctx)
		if failures > 0 {
			counts = append(counts, failures)
			b.check(len(page.Events) == 1, "a page of %d events has %d failures", len(page.Events), failures)
		}
		if failures == 2 {
			return nil
		}
		return b.handle(ctx, n, page)
	}
	kinds := func(int) []ringactor.Kind { return []ringactor.Kind{consumer.New("billing", "orders", handle)} }
	simulate(t, testkit.Scenario{KindsOf: kinds, AllowPanics: true}, func(c *cluster) {
		b, counts = &billing{cluster: c}, nil
		c.create("orders", topic.Config{Partitions: 1})
		good := slices.Repeat([]string{"tea"}, 77)
		b.add(slices.Concat(good, []string{"poison", "panic"}, good)...)
		b.gets(30*time.Second, slices.Concat(good, good)...)
		b.check(slices.Equal(counts, []int{1, 2, 1, 2}), "the counts are %v", counts)
	})
}

func TestConsumerMovesAlthoughItsCallHangs(t *testing.T) {
	new(billing).run(t, func(b *billing) {
		b.add("hang")
		b.await("the call begins", 20*time.Second, func() bool { return b.hung == 1 })
		b.elect("orders", b.follower("orders"))
		b.sleep(5500 * time.Millisecond)
		b.check(b.hung == 1, "the successor hasn't waited")
		b.await("the successor begins", time.Second, func() bool { return b.hung == 2 })
		b.reset(consumer.Target{End: true})
	})
}

func TestConsumerPausesWhileItsCommitIsOverdue(t *testing.T) {
	await.Medium(t)
	for interval, most := range map[time.Duration]int{0: 2, time.Second: 22} {
		calls := 0
		handle := func(ctx context.Context, _ ringactor.Node, _ topiclog.Page) error {
			calls++
			return testkit.Sleep(ctx, 100*time.Millisecond)
		}
		kinds := func(int) []ringactor.Kind {
			return []ringactor.Kind{consumer.New("billing", "orders", handle, consumer.PageBytes(1), consumer.CommitEvery(interval))}
		}
		simulate(t, testkit.Scenario{KindsOf: kinds}, func(c *cluster) {
			calls = 0
			c.create("orders", topic.Config{Partitions: 1})
			c.append(c.Node(1), "orders", slices.Repeat([]string{"tea"}, 100)...)
			c.await("the consumer has begun", 20*time.Second, func() bool { return calls >= 15 })
			others, before := c.NodesWithout(c.leader("orders")), calls
			c.crash(others...)
			c.sleep(10 * time.Second)
			c.check(calls-before <= most, "%d calls began without a commit", calls-before)
			c.restart(others...)
			c.await("the consumer goes on", time.Minute, func() bool { return calls >= 100 })
		})
	}
}

func TestConsumerIsResetWhileItHangsOrIsIdle(t *testing.T) {
	(&billing{options: []consumer.Option{consumer.Timeout(time.Second)}}).run(t, func(b *billing) {
		b.add("hang")
		b.sleep(15 * time.Second)
		b.shows(inspection.ConsumerFailing, 0, 1, "hasn't returned")
		b.reset(consumer.Target{End: true})
		page, err := b.logs(b.Node(1)).Fetch(b.ctx, "orders", 0, b.add("tea"), 1, 0)
		b.must(err)
		b.gets(4*time.Second, "tea")
		b.reset(consumer.Target{Time: &page.Events[0].Time})
		b.gets(18*time.Second, "tea")
	})
}

func TestConsumerWithALostCursor(t *testing.T) {
	lose := func(b *billing) {
		b.add("poison", "milk")
		b.sleep(10 * time.Second)
		_, err := b.logs(b.Node(1)).Trim(b.ctx, "orders", 0, b.add("tea"))
		b.must(err)
		b.sleep(15 * time.Second)
	}
	new(billing).run(t, func(b *billing) {
		lose(b)
		b.shows(inspection.ConsumerLost, 0, 1, "can't be continued")
		b.reset(consumer.Target{Start: true})
		b.gets(2*time.Second, "tea")
	})
	(&billing{options: []consumer.Option{consumer.SkipLost()}}).run(t, func(b *billing) {
		lose(b)
		b.gets(0, "tea")
		b.check(b.shows(inspection.ConsumerRunning, 3, 0, "skipped from offset 0 to 2").Skipped == 2, "want two skipped events")
		b.must(b.topics().Delete(b.ctx, "orders"))
		b.create("orders", topic.Config{Partitions: 1})
		b.add("new")
		b.gets(2*time.Second, "new")
	})
}

func TestConsumerThroughDeployments(t *testing.T) {
	await.Medium(t)
	(&billing{only: []int{}, options: []consumer.Option{consumer.StartAtEnd()}}).run(t, func(b *billing) {
		b.add("old")
		b.deploy(3)
		b.elect("orders", b.Node(2))
		b.add("tea")
		b.gets(time.Second, "tea")
		b.check(b.shows(inspection.ConsumerRunning, 2, 0, "").Node == 3, "want it on the only node that has it")

		b.deploy()
		b.must(b.topics().AddPartitions(b.ctx, "orders", 2))
		_, err := b.logs(b.Node(1)).Append(b.ctx, "orders", 1, []byte("grown"))
		b.must(err)
		b.deploy(1, 2, 3)
		b.gets(time.Second, "grown")
		b.add("milk")
		b.gets(100*time.Millisecond, "milk")
		b.check(b.node == b.leader("orders").System(), "want it beside the leader")
	})
}

func TestIdleConsumerWritesNothingAndSeldomAsks(t *testing.T) {
	await.Medium(t)
	new(billing).run(t, func(b *billing) {
		b.add("tea")
		b.gets(15*time.Second, "tea")
		b.sleep(5 * time.Minute)
		table, requests := b.View().Table(), 0
		const kind = consumer.KindPrefix + "billing"
		group := table.Kind(kind).Group(table.KindPartition(kind, 0)).Name()
		before := b.Node(1).Disk().State(group).LastIndex
		b.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			_, isRead := e.Message.(*logpb.Request)
			if isRead && strings.HasPrefix(e.Actor, "replica/") || e.Actor == actors.DurablePrefix+group && strings.HasSuffix(fmt.Sprintf("%T", e.Message), "Requests") {
				requests++
			}
		})
		b.sleep(5 * time.Minute)
		written := b.Node(1).Disk().State(group).LastIndex - before
		b.check(written == 0 && requests > 0 && requests <= 30, "%d writes and %d requests in five minutes", written, requests)
	})
}

func TestConsumerStartsAfterAnAcceptedLoss(t *testing.T) {
	(&billing{only: []int{}, options: []consumer.Option{consumer.StartAt(time.Unix(1, 0))}}).run(t, func(b *billing) {
		events := b.appendMany("orders", 20)
		_, err := b.logs(b.Node(1)).Trim(b.ctx, "orders", 0, topiclog.Cursor{Offset: 4})
		b.must(err)
		for _, n := range b.Nodes() {
			removeFiles(n, "01.seg")
		}
		_, _, err = b.read(b.Node(1), "orders", fromStart)
		b.check(errors.As(err, new(*topiclog.GapError)), "got %v, want a gap", err)
		b.must(b.logs(b.Node(1)).AcceptGaps(b.ctx, "orders", 0))
		b.deploy(1, 2, 3)
		b.gets(time.Second, events[8:]...)
		b.reset(consumer.Target{Start: true})
		b.gets(18*time.Second, events[8:]...)
	})
}
