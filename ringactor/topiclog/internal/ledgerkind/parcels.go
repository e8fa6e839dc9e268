package ledgerkind

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A commit must take effect before it returns, but its messages reach their receivers a moment later. So a parcel stays until its
// receiver has answered. Whoever reads the parcels first, and then the receiver, finds each committed message in one of the two.
//
// A receiver has one delivery under way at a time, with all that was committed before it left. A repair of the receiver can
// lose the answer, so the ledger sends those parcels again after a while. They then arrive in their order once more, together with
// any later ones, so a receiver that only overwrites values ends up with the right ones.

const deliveryTimeout = time.Minute

// receiverName has the key's length, so that no receiver's name is a prefix of another's.
func receiverName(r *ledger.Receiver) string {
	return fmt.Sprintf("%s %d %s", r.Kind, len(r.Key), r.Key)
}

// weightOf returns an upper bound on what a message adds to the answer with all parcels of its receiver.
func weightOf(message []byte) int { return len(message) + 24 }

// routeOf returns an empty route for a receiver without parcels.
func (b book) routeOf(r *ledger.Receiver) *Route {
	route, _ := routeItems.Get(b.turn, receiverName(r))
	return cmp.Or(route, &Route{})
}

func (b book) storeRoute(r *ledger.Receiver, route *Route) {
	if route.Bytes > 0 {
		routeItems.Put(b.turn, receiverName(r), route)
	} else {
		routeItems.Delete(b.turn, receiverName(r))
	}
}

// endsWith reports whether a message repeats the last one in its parcel.
func (b book) endsWith(r *ledger.Receiver, number uint64, message []byte) bool {
	parcel, exists := parcelItems.Get(b.turn, numbered(receiverName(r), number))
	return exists && bytes.Equal(parcel.Messages[len(parcel.Messages)-1], message)
}

func (b book) addMessage(r *ledger.Receiver, number uint64, message []byte) {
	name := numbered(receiverName(r), number)
	parcel, _ := parcelItems.Get(b.turn, name)
	parcelItems.Put(b.turn, name, &ledger.Parcel{Messages: append(parcel.GetMessages(), message)})
	route := b.routeOf(r)
	route.Bytes += uint32(weightOf(message))
	b.storeRoute(r, route)
}

// removeParcel leaves it to the caller to store the route.
func (b book) removeParcel(route *Route, name string, parcel *ledger.Parcel) {
	for _, message := range parcel.GetMessages() {
		route.Bytes -= uint32(weightOf(message))
	}
	parcelItems.Delete(b.turn, name)
}

func (b book) dropParcels(tx *ledger.Transaction) {
	for _, r := range tx.Receivers {
		name, route := numbered(receiverName(r), tx.Number), b.routeOf(r)
		parcel, _ := parcelItems.Get(b.turn, name)
		b.removeParcel(route, name, parcel)
		b.storeRoute(r, route)
	}
}

func (b book) commitParcels(tx *ledger.Transaction) {
	for _, r := range tx.Receivers {
		name := numbered(receiverName(r), tx.Number)
		parcel, exists := parcelItems.Get(b.turn, name)
		if !exists {
			continue
		}
		b.Commits++
		parcel.Commit = b.Commits
		parcelItems.Put(b.turn, name, parcel)
		if route := b.routeOf(r); route.Sent == 0 {
			b.deliver(r, route)
		}
	}
}

// deliver sends all committed parcels of a receiver in one call, if there are any, and stores the route.
func (b book) deliver(r *ledger.Receiver, route *Route) {
	delivery := &ledger.Delivery{}
	route.Sent = 0
	for _, parcel := range b.parcelsOf(r).Parcels {
		if parcel.Commit != 0 {
			delivery.Messages, route.Sent = append(delivery.Messages, parcel.Messages...), parcel.Commit
		}
	}
	if route.Sent != 0 {
		b.turn.CallWith(r.Kind, r.Key, delivery, ringactor.Named(deliveryCall), ringactor.Timeout(deliveryTimeout))
	}
	b.storeRoute(r, route)
}

// onDelivered takes the outcome of a delivery. Any other failure than a timeout means that the receiver's kind is gone.
func (b book) onDelivered(r *ledger.Receiver, outcome proto.Message) {
	route := b.routeOf(r)
	if failure, _ := outcome.(*ringactor.Failure); failure == nil || failure.Reason != "timeout" {
		for name, parcel := range itemsOf(b, parcelItems, receiverName(r)) {
			if parcel.Commit != 0 && parcel.Commit <= route.Sent {
				b.removeParcel(route, name, parcel)
			}
		}
	}
	b.deliver(r, route)
}

func (b book) parcelsOf(r *ledger.Receiver) *ledger.Parcels {
	var committed, open []*ledger.Parcel
	for _, parcel := range itemsOf(b, parcelItems, receiverName(r)) {
		if parcel.Commit != 0 {
			committed = append(committed, parcel)
		} else {
			open = append(open, parcel)
		}
	}
	slices.SortFunc(committed, func(x, y *ledger.Parcel) int { return cmp.Compare(x.Commit, y.Commit) })
	return &ledger.Parcels{Parcels: append(committed, open...)}
}
