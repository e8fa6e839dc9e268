package worlds_test

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// These are the examples of docs/cluster/consumers.md.

var invoicing = consumer.New("invoicing", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var invoices []topiclog.Record
	for _, event := range page.Events {
		customer, invoice, err := makeInvoice(ctx, event.Data)
		if err != nil && consumer.Failures(ctx) >= 3 { // the event is then alone in its page
			return topiclog.SharedProducer(n.System(), "dead-orders").Produce(ctx, topiclog.Record{Data: event.Data})
		}
		if err != nil {
			return err
		}
		invoices = append(invoices, topiclog.Record{Key: customer, Data: invoice})
	}
	return topiclog.SharedProducer(n.System(), "invoices").Produce(ctx, invoices...)
})

var (
	teaOrders  = ringactor.Define[bool]("order")
	publishTea = ringactor.DefineActivity[string, struct{}]("Publish")
)

var placeTea = ringactor.Handle(teaOrders, "Place", func(t *ringactor.Turn, placed *bool, item string) (struct{}, error) {
	if !*placed {
		*placed = true
		publishTea.Run(t, item)
	}
	return struct{}{}, nil
})

func appendOrder(ctx context.Context, id, item string) (struct{}, error) {
	logs, writer := topiclog.NewClient(ringactor.NodeOf(ctx)), xxhash.Sum64String(id)
	_, err := logs.AppendStamped(ctx, "orders", uint32(writer%4), topiclog.Stamp{Writer: writer}, []byte(item))
	return struct{}{}, err
}

func init() {
	ringactor.OnResult(teaOrders, publishTea, func(*ringactor.Turn, *bool, struct{}, *ringactor.Failure) error { return nil })
}

type teaCount struct {
	Epoch, Next uint64 // the cursor after the last event that was counted
	Teas        int
}

var teaSales = ringactor.Define[teaCount]("sales")

var countTeas = ringactor.Handle(teaSales, "CountTeas", func(_ *ringactor.Turn, s *teaCount, teas []topiclog.Cursor) (int, error) {
	for _, after := range teas {
		if after.Compare(topiclog.Cursor{Epoch: s.Epoch, Offset: s.Next}) > 0 {
			s.Epoch, s.Next = after.Epoch, after.Offset
			s.Teas++
		}
	}
	return s.Teas, nil
})

var teaCounter = consumer.New("counter", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var teas []topiclog.Cursor
	for _, event := range page.Events {
		if string(event.Data) == "tea" {
			teas = append(teas, event.Next)
		}
	}
	_, err := countTeas.Request(ctx, n, fmt.Sprint(page.Next.TopicID, "/", page.Partition), teas)
	return err
})
