package main

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// timeToPay is how long an order may stay unpaid.
const timeToPay = time.Minute

var (
	orders = ringactor.Durable("order", handleOrder,
		ringactor.Expose[*Place, *Order](),
		ringactor.Expose[*Cancel, *Order](),
		ringactor.Expose[*Get, *Order](),
		ringactor.ExposeEvent[*Order]())
	stock = ringactor.Durable("stock", handleStock,
		ringactor.Expose[*Restock, *Stock](),
		ringactor.Expose[*Get, *Stock]())
)

func handleOrder(t *ringactor.Turn, o *Order, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *Get:
		return o, nil
	case *Place:
		if o.Sku != "" || m.Sku == "" || m.Count == 0 {
			return nil, ringactor.Refuse("invalid", "an order needs a new key, a sku and a count")
		}
		o.Customer, o.Sku, o.Count = m.Customer, m.Sku, m.Count
		t.Call("stock", o.Sku, &Reserve{Count: o.Count})
		t.Remind("late", timeToPay, &Cancel{Reason: "late"})
	case *Reserved:
		o.Reserved, o.Cents = true, m.Cents
		if o.Cancelled == "" {
			t.Run(&Charge{Order: t.Key(), Customer: o.Customer, Cents: o.Cents})
		}
	case *Charged:
		o.Payment, o.Receipt = Payment_PAID, m.Receipt
		t.Cancel("late")
	case *Refunded:
		o.Payment = Payment_REFUNDED
	case *Cancel:
		o.Cancelled = cmp.Or(o.Cancelled, m.Reason, "unwanted")
	case *ringactor.Failure: // in place of Reserved, Charged or Refunded
		o.Cancelled = cmp.Or(o.Cancelled, m.Reason)
	default:
		return nil, ringactor.Unhandled(message)
	}
	if o.Cancelled != "" { // give back what the order holds, also if that has only just arrived
		t.Cancel("late")
		if o.Reserved {
			o.Reserved = false
			t.Send("stock", o.Sku, &Restock{Count: o.Count})
		}
		if o.Payment == Payment_PAID {
			o.Payment = Payment_REFUNDING
			t.Run(&Refund{Receipt: o.Receipt})
		}
	}
	t.Publish(o)
	return o, nil
}

func handleStock(t *ringactor.Turn, s *Stock, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *Get:
	case *Restock:
		s.Count += uint64(m.Count)
		s.Cents = cmp.Or(m.Cents, s.Cents)
	case *Reserve:
		if s.Count < uint64(m.Count) {
			return nil, ringactor.Refuse("out_of_stock", "%d of %q are left", s.Count, t.Key())
		}
		s.Count -= uint64(m.Count)
		return &Reserved{Cents: uint64(m.Count) * uint64(s.Cents)}, nil
	default:
		return nil, ringactor.Unhandled(message)
	}
	return s, nil
}
