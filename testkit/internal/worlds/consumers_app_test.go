package worlds_test

import (
	"context"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// These are the examples of docs/cluster/consumers.md.

var invoicing = consumer.New("invoicing", "orders", func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var invoices, dead []topiclog.Record
	inARow := 0
	for _, event := range page.Events {
		invoice, err := tryInvoice(ctx, event.Data)
		if err != nil {
			invoice, err = tryInvoice(ctx, event.Data)
		}
		if err == nil {
			invoices = append(invoices, invoice)
			inARow = 0
			continue
		}
		inARow++
		if inARow == min(3, len(page.Events)) && consumer.Failures(ctx) < 3 { // this may be an outage, so pause
			return err
		}
		dead = append(dead, topiclog.Record{Key: event.Key, Data: event.Data, Headers: append(event.Headers,
			topiclog.Header{Key: "source", Value: fmt.Appendf(nil, "%s/%d/%d", page.Topic, page.Partition, event.Offset)},
			topiclog.Header{Key: "error", Value: fmt.Appendf(nil, "%.500v", err)},
		)})
	}
	if err := topiclog.SharedProducer(n.System(), "invoices").Produce(ctx, invoices...); err != nil {
		return err
	}
	return topiclog.SharedProducer(n.System(), "dead-orders").Produce(ctx, dead...)
})

// tryInvoice turns a timeout and a panic into errors, and leaves time to store the order.
func tryInvoice(ctx context.Context, order []byte) (invoice topiclog.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
	defer cancel()
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	invoice.Key, invoice.Data, err = makeInvoice(ctx, order)
	return invoice, err
}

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
