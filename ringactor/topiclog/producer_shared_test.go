package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestSharedProducerLosesNothingForALateTopic(t *testing.T) {
	await.Medium(t)
	const partitions, total = 12, 240
	relay := consumer.New("relay", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
		p := topiclog.SharedProducer(n.System(), "invoices")
		var records []topiclog.Record
		for _, event := range page.Events {
			records = append(records, topiclog.Record{Data: event.Data})
			_ = testkit.Sleep(ctx, time.Duration(5+page.Partition)*time.Millisecond)
		}
		defer p.Resume(0) // needless, and it must hide no failure from the other calls
		return p.Produce(ctx, records...)
	})
	simulate(t, testkit.Scenario{KindsOf: func(int) []ringactor.Kind { return []ringactor.Kind{relay} }}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: partitions})
		var orders []topiclog.Record
		for i := range total {
			orders = append(orders, topiclog.Record{Partition: uint32(i % partitions), Data: []byte(label(i))})
		}
		c.must(topiclog.SharedProducer(c.Node(1).System(), "orders").Produce(c.ctx, orders...))
		c.sleep(20 * time.Second)
		c.create("invoices", topic.Config{Partitions: 1})
		c.sleep(20 * time.Second)
		got, _, err := c.read(c.Node(1), "invoices", fromStart)
		c.check(err == nil && len(got) == total, "%d of %d events have arrived; error %v", len(got), total, err)
		for i := range total {
			c.check(slices.Index(got, label(i)) > slices.Index(got, label(i-partitions)), "event %d is missing or too early", i)
		}
	})
}

func TestOnlyObsoleteSharedProducersAreForgotten(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		shared := func(name string) *topiclog.Producer { return topiclog.SharedProducer(c.Node(1).System(), name) }
		for _, name := range []string{"orders", "drafts"} {
			c.create(name, topic.Config{Partitions: 1})
			c.must(shared(name).Produce(c.ctx, topiclog.Record{Data: []byte("a")}))
		}
		c.must(c.Node(1).Running().Topics().Delete(c.ctx, "drafts"))
		c.must(shared("stopped").Send(0, []byte("a"), nil))
		c.check(shared("stopped").Flush(c.ctx) != nil, "an event for a missing topic has not failed")
		c.must(shared("busy").Send(0, []byte("a"), nil))
		names := []string{"orders", "drafts", "stopped", "busy", "unused"}
		before := map[string]*topiclog.Producer{}
		for _, name := range names {
			before[name] = shared(name)
		}
		for i := range 64 {
			shared(fmt.Sprint("other-", i))
		}
		forgotten := slices.DeleteFunc(names, func(name string) bool { return shared(name) == before[name] })
		c.check(slices.Equal(forgotten, []string{"drafts"}), "the node has forgotten the producers of %q", forgotten)
	})
}

func TestProduceSaysWhetherItHadAnEffect(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		p := topiclog.SharedProducer(c.Node(1).System(), "orders")
		c.check(p == topiclog.SharedProducer(c.Node(1).System(), "orders") && p != topiclog.SharedProducer(c.Node(2).System(), "orders"), "want one for each node")
		expect := func(want error, records ...topiclog.Record) {
			err := p.Produce(c.ctx, records...)
			isRight := errors.Is(err, want) && errors.Is(err, partition.ErrUnknownOutcome) == errors.Is(want, partition.ErrUnknownOutcome)
			c.check(isRight, "got %v, want %v", err, want)
		}
		tea, stray := topiclog.Record{Data: []byte("tea")}, topiclog.Record{Partition: 7}
		expect(nil)
		expect(partition.ErrTooLarge, tea, topiclog.Record{Data: make([]byte, storage.MaxBytes+1)})
		expect(partition.ErrNotFound, stray)
		expect(partition.ErrNotFound, stray) // it needs no Resume
		expect(partition.ErrUnknownOutcome, tea, stray)
		c.must(p.Send(7, nil, nil))
		expect(partition.ErrNotFound, stray)
		expect(topiclog.ErrProducerStopped, stray) // it doesn't resume for the caller of Send
		expect(nil, topiclog.Record{Data: []byte("milk")})
		c.expect(c.Node(1), "orders", fromStart, "tea", "milk")

		c.leader("orders").AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 200 * time.Millisecond}})
		c.call(c.Node(1), 50*time.Millisecond, func(ctx context.Context) {
			err := p.Produce(ctx, tea)
			c.check(errors.Is(err, partition.ErrUnknownOutcome), "a call that ends early gives %v", err)
			err = p.Produce(ctx, tea)
			c.check(errors.Is(err, partition.ErrUnavailable), "a call that has no time gives %v", err)
		})
	})
}

func TestProduceLeavesNoHoleWhileItWaitsForRoom(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("orders")
		stall := func(on bool) {
			for _, n := range c.NodesWithout(leader) {
				n.AppDisk().SetModel(testkit.AppDiskModel{Stalled: on})
			}
		}
		var events []string
		var records []topiclog.Record
		for i := range 60 { // more than the producer holds
			events = append(events, numbered(i, 500<<10))
			records = append(records, topiclog.Record{Data: []byte(events[i])})
		}
		p := c.logs(leader).Producer("orders")
		stall(true)
		c.After(3*time.Minute, func() { stall(false) })
		err := p.Produce(c.ctx, records...)
		c.check(errors.Is(err, partition.ErrUnknownOutcome), "stalled disks give %v", err)
		c.must(p.Produce(c.ctx, records...))
		c.expect(leader, "orders", fromStart, slices.Concat(events[:5], events)...)
	})
}

func TestKeysChooseTheirPartitionsByXXH64(t *testing.T) {
	keys := []string{"", "a", "abc"}
	hashes := []uint64{0xef46db3751d8e999, 0xd24ec4f1a98c6e5b, 0x44bc2cf5ad770999}
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		logs := c.logs(c.Node(1))
		p := logs.Producer("orders")
		_, err := p.PartitionFor(nil)
		c.check(errors.Is(err, partition.ErrUnavailable), "PartitionFor gives %v without the topic", err)
		err = p.Produce(c.ctx, topiclog.Record{Key: []byte("a")})
		c.check(errors.Is(err, partition.ErrNotFound), "Produce gives %v without the topic", err)
		expect := func(count uint64) {
			for i, key := range keys {
				want, text := uint32(hashes[i]%count), fmt.Sprint(key, count)
				c.must(p.Produce(c.ctx, topiclog.Record{Key: []byte(key), Data: []byte(text)}))
				page, err := logs.Fetch(c.ctx, "orders", want, fromStart, storage.MaxBytes, 0)
				isThere := slices.ContainsFunc(page.Events, func(e topiclog.Event) bool { return string(e.Data) == text })
				c.check(isThere, "partition %d lacks %q; error %v", want, text, err)
				got, err := p.PartitionFor([]byte(key))
				c.check(err == nil && got == want, "key %q has partition %d, want %d; error %v", key, got, want, err)
			}
		}
		c.must(c.topics().Create(c.ctx, "orders", topic.Config{Partitions: 4, Settings: &topic.Settings{"log.key_hash": "xxh64"}}))
		expect(4)
		c.must(c.topics().AddPartitions(c.ctx, "orders", 7))
		c.sleep(time.Second)
		expect(7)
	})
}

func TestStoppedProducerIsAFinding(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		expect := func(when string, want bool) {
			c.sleep(15 * time.Second)
			answer, err := live.AskWithin(c.ctx, c.Node(2).System(), c.Node(2).PID(actors.NameNode), &node.GetDiagnosis{}, 5*time.Second)
			status, ok := answer.(*client.Diagnosis)
			isRight := ok && want == slices.ContainsFunc(status.Findings, func(f client.Finding) bool {
				return f.Cause == client.CauseProducerStopped && strings.Contains(f.Message, `partition 0 of topic "orders"`)
			})
			c.check(isRight, "%s the status is %+v; error %v", when, answer, err)
		}
		setCapacity := func(bytes int64) {
			for _, n := range c.Nodes() {
				n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: bytes})
			}
		}
		setCapacity(2 << 20)
		c.create("orders", topic.Config{Partitions: 1})
		p := c.logs(c.Node(1)).Producer("orders")
		c.await("the producer stops", time.Minute, func() bool { return errors.Is(p.Send(0, make([]byte, 32<<10), nil), topiclog.ErrProducerStopped) })
		c.sleep(10 * time.Second)
		setCapacity(1 << 30)
		expect("after full disks", true)
		c.sleep(5 * time.Minute)
		expect("when the app has left the producer", false)
		c.check(errors.Is(p.Send(0, nil, nil), topiclog.ErrProducerStopped), "it has resumed by itself")
		expect("after another refusal", true)
		p.Resume(0)
		expect("after Resume", false)
	})
}
