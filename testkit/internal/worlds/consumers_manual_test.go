package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// teaShop runs a recipe of the manual on three nodes, with a topic "orders" of one partition.
type teaShop struct {
	*testkit.World
	kinds []ringactor.Kind // for the nodes that start from now on
	// hasTimeouts makes context.WithTimeout use virtual time, which slows the simulation down.
	hasTimeouts bool
}

func runTeaShop(t *testing.T, kinds []ringactor.Kind, script func(s *teaShop)) {
	t.Helper()
	(&teaShop{kinds: kinds}).run(t, script)
}

func (s *teaShop) run(t *testing.T, script func(s *teaShop)) {
	t.Helper()
	kinds := s.kinds
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return s.Node(int(h.Node)).AppDisk() })
	testkit.Run(t, testkit.Scenario{
		For:       time.Millisecond,
		Bubble:    s.hasTimeouts,
		Kinds:     []ringactor.Kind{topiclog.Topics("*", files)},
		KindsOf:   func(int) []ringactor.Kind { return s.kinds },
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			s.World = w
			w.RunFor(15 * time.Second)
			s.create("orders")
			script(s)
			s.kinds = kinds
		},
	})
}

func (s *teaShop) do(what string, task func(context.Context, *node.Node) error) {
	result := errors.New("it is still running")
	s.Node(1).Go(what, func(ctx context.Context, n *node.Node) error {
		result = task(ctx, n)
		return nil
	})
	s.Await(what, time.Minute, func(testkit.View) error { return result })
}

func (s *teaShop) create(name string) {
	s.do("a topic is created", func(ctx context.Context, n *node.Node) error {
		cfg := topic.Config{Partitions: 1}
		if name == "dead-orders" {
			cfg.Settings = &topic.Settings{"log.records": "true"}
		}
		return n.Topics().Create(ctx, name, cfg)
	})
}

func (s *teaShop) order(count int, item string) {
	s.do("orders are stored", func(ctx context.Context, n *node.Node) error {
		_, err := topiclog.NewClient(n).Append(ctx, "orders", 0, slices.Repeat([][]byte{[]byte(item)}, count)...)
		return err
	})
}

func (s *teaShop) restart() {
	for _, n := range s.Nodes() {
		n.Restart()
	}
	s.RunFor(time.Minute)
}

func (s *teaShop) resetCounter() {
	s.do("the cursor is reset", func(ctx context.Context, n *node.Node) error {
		_, err := consumer.Reset(ctx, n, "counter", consumer.Target{Start: true})
		return err
	})
}

func (s *teaShop) expectTeas(want int) {
	s.RunFor(20 * time.Second)
	s.do("the sales are read", func(ctx context.Context, n *node.Node) error {
		teas := 0
		for sale, err := range teaSales.Scan(ctx, n) {
			if err != nil {
				return err
			}
			teas += sale.State.Teas
		}
		s.Require(countIsExact, teas == want, "%d teas were counted, want %d", teas, want)
		return nil
	})
}

// counterOf08 returns the counter as the manual of 0.8 has it.
func counterOf08() []ringactor.Kind {
	type teaCount struct {
		Next uint64
		Teas int
	}
	sales := ringactor.Define[teaCount]("sales")
	count := ringactor.Handle(sales, "Count", func(_ *ringactor.Turn, s *teaCount, offsets []uint64) (int, error) {
		for _, offset := range offsets {
			if offset >= s.Next {
				s.Next, s.Teas = offset+1, s.Teas+1
			}
		}
		return s.Teas, nil
	})
	return []ringactor.Kind{sales.Kind, consumer.New("counter", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
		var offsets []uint64
		for _, event := range page.Events {
			offsets = append(offsets, event.Offset)
		}
		_, err := count.Request(ctx, n, fmt.Sprint(page.Next.TopicID, "/", page.Partition), offsets)
		return err
	})}
}

func TestCounterIsExactAfterAnUpgradeAndTheLossOfAllDisks(t *testing.T) {
	await.Medium(t)
	runTeaShop(t, counterOf08(), func(s *teaShop) {
		s.order(150, "tea")
		s.expectTeas(150)
		s.kinds = []ringactor.Kind{teaSales.Kind, teaCounter}
		s.restart()
		s.resetCounter()
		s.expectTeas(150)
		s.order(50, "tea")
		s.expectTeas(200)

		restore := inside.Of(s.World).BackupNow()
		s.RunFor(10 * time.Second)
		_, restored := restore(1)
		s.Require("a backup is restored", restored, "there is none")
		for _, n := range s.Nodes() {
			n.WipeAppDisk()
		}
		s.restart()
		s.do("the loss is accepted", func(ctx context.Context, n *node.Node) error {
			return n.Topics().Elect(ctx, "orders", 0, topic.Election{AcceptLoss: true})
		})
		s.order(100, "tea")
		for range 2 {
			s.resetCounter()
			s.expectTeas(300)
		}
	})
}

func TestProducerLogsThatItHasStopped(t *testing.T) {
	runTeaShop(t, nil, func(s *teaShop) {
		var lines []string
		inside.Of(s.World).OnWarning("a producer could not store events", func(fields map[string]any) {
			lines = append(lines, fmt.Sprintf("%v %v", fields["topic"], fields["stopped"]))
		})
		s.do("events are sent", func(_ context.Context, n *node.Node) error {
			p := topiclog.SharedProducer(n.System(), "orders")
			return errors.Join(p.Send(7, nil, nil), p.Send(8, nil, nil))
		})
		s.RunFor(time.Second)
		s.Require("the node warns once", slices.Equal(lines, []string{"orders true"}), "it has logged %q", lines)
	})
}

// isInvoiceServiceDown lets makeInvoice fail for all orders.
var isInvoiceServiceDown bool

func makeInvoice(ctx context.Context, order []byte) (customer, invoice []byte, _ error) {
	switch {
	case isInvoiceServiceDown, string(order) == "poison":
		return nil, nil, errors.New("we can't sell that")
	case string(order) == "panic":
		panic("we can't sell that")
	case string(order) == "hang":
		<-ctx.Done()
		return nil, nil, ctx.Err()
	}
	return []byte("ann"), order, nil
}

func TestOnlyTheFailingOrderBecomesADeadLetter(t *testing.T) {
	await.Medium(t)
	runTeaShop(t, []ringactor.Kind{invoicing}, func(s *teaShop) {
		s.create("dead-orders")
		s.order(20, "tea")
		s.order(2, "poison")
		s.order(20, "milk")
		s.RunFor(time.Minute)
		s.create("invoices")
		s.RunFor(time.Minute)
		s.expectEvents("dead-orders", []string{"poison", "poison"})
		s.do("a dead letter is read", func(ctx context.Context, n *node.Node) error {
			page, err := topiclog.NewClient(n).Fetch(ctx, "dead-orders", 0, topiclog.Cursor{}, 1, 0)
			if err == nil {
				got := fmt.Sprintf("%s", page.Events[0].Headers)
				s.Require("it has its source and its error", got == "[{source orders/0/20} {error we can't sell that}]", "its headers are %s", got)
			}
			return err
		})
		s.expectEvents("invoices", append(slices.Repeat([]string{"tea"}, 20), slices.Repeat([]string{"milk"}, 20)...))
	})
}

func (s *teaShop) expectEvents(name string, want []string) {
	s.do("a topic is read", func(ctx context.Context, n *node.Node) error {
		got, err := fetchAll(ctx, topiclog.NewClient(n), name, 0)
		s.Require("each order has arrived once", slices.Equal(got, want), "%s has %d events, want %d; error %v", name, len(got), len(want), err)
		return nil
	})
}

// One order in a hundred is bad, at 100 orders a second for two minutes.
func TestDeadLettersDoNotHoldUpTheirPartition(t *testing.T) {
	await.Long(t)
	for _, bad := range []string{"poison", "panic", "hang"} {
		t.Run(bad, func(t *testing.T) {
			shop := &teaShop{kinds: []ringactor.Kind{invoicing}, hasTimeouts: bad == "hang"}
			shop.run(t, func(s *teaShop) {
				s.create("dead-orders")
				s.create("invoices")
				orders := map[bool][]string{}
				s.Node(1).Go("customers", func(ctx context.Context, n *node.Node) error {
					random, p := rand.New(rand.NewPCG(1, 2)), topiclog.SharedProducer(n.System(), "orders")
					for i := range 12_000 {
						order := fmt.Sprint("tea ", i)
						if random.IntN(100) == 0 {
							order = bad
						}
						orders[order == bad] = append(orders[order == bad], order)
						if err := p.Send(0, []byte(order), nil); err != nil {
							return err
						}
						if i%10 == 9 {
							_ = testkit.Sleep(ctx, 100*time.Millisecond)
						}
					}
					return nil
				})
				s.RunFor(130 * time.Second)
				s.expectEvents("invoices", orders[false])
				s.expectEvents("dead-orders", orders[true])
			})
		})
	}
}

func TestShortOutageCausesNoDeadLetters(t *testing.T) {
	await.Medium(t)
	runTeaShop(t, []ringactor.Kind{invoicing}, func(s *teaShop) {
		s.create("dead-orders")
		s.create("invoices")
		s.order(100, "tea")
		s.RunFor(time.Second)
		isInvoiceServiceDown = true
		s.order(100, "tea")
		s.RunFor(2 * time.Second)
		isInvoiceServiceDown = false
		s.RunFor(10 * time.Second)
		s.expectEvents("invoices", slices.Repeat([]string{"tea"}, 200))
		s.expectEvents("dead-orders", nil)
	})
}
