package ledgerkind

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A commit must take effect before it returns, but its messages reach their receivers a moment later. So a parcel stays until its
// receiver has answered. Whoever reads the parcels first, and then the receiver, finds each committed message in one of the two.
//
// A receiver has one delivery under way at a time, with all that was committed before it left. A repair of the receiver can
// lose the answer, so the ledger sends those parcels again after a while. They then arrive in their order once more, together with
// any later ones, so a receiver that only overwrites values ends up with the right ones.

// redeliveryPause follows a delivery that has failed at once, so that the next one doesn't spin.
const deliveryTimeout, redeliveryPause = time.Minute, 10 * time.Second

// receiverName has the key's length, so that no receiver's name is a prefix of another's.
func receiverName(r *ledger.Receiver) string {
	return fmt.Sprintf("%s %d %s", r.Kind, len(r.Key), r.Key)
}

// weightOf returns an upper bound on what a message adds to the answer with all parcels of its receiver.
func weightOf(message []byte) int { return len(message) + 24 }

func weightOfEntry(e *ledger.Entry) int { return max(len(e.Value)+16, ledger.MinEntryBytes) }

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

// An addition is what a Join puts into a parcel.
type addition struct {
	// entries has each key once.
	entries []*ledger.Entry
	// bytes is the weight that the parcel gains. It is negative if larger entries are replaced.
	bytes int
}

func (a addition) isEmpty() bool { return len(a.entries) == 0 }

func (b book) additionOf(m *ledger.Join, number uint64) (added addition) {
	if m.Receiver == nil {
		return added
	}
	name := numbered(receiverName(m.Receiver), number)
	hasKey := map[string]bool{}
	for _, e := range slices.Backward(m.Entries) {
		if hasKey[e.Key] {
			continue
		}
		hasKey[e.Key] = true
		added.entries = append(added.entries, e)
		added.bytes += weightOfEntry(e)
		if replaced, exists := entryItems.Get(b.turn, name+" "+e.Key); exists {
			added.bytes -= weightOfEntry(replaced)
		}
	}
	return added
}

func (b book) addToParcel(r *ledger.Receiver, number uint64, added addition) {
	name := numbered(receiverName(r), number)
	if _, exists := parcelItems.Get(b.turn, name); !exists {
		parcelItems.Put(b.turn, name, &ledger.Parcel{})
	}
	sent := b.issue() // numbers keep rising through a restore or a repair
	for _, e := range added.entries {
		entryItems.Put(b.turn, name+" "+e.Key, &ledger.Entry{Value: e.Value, Sent: sent})
	}
	route := b.routeOf(r)
	route.Bytes = uint32(int(route.Bytes) + added.bytes)
	b.storeRoute(r, route)
}

// removeParcel leaves it to the caller to store the route.
func (b book) removeParcel(route *Route, name string, parcel *ledger.Parcel) {
	for _, message := range parcel.GetMessages() {
		route.Bytes -= uint32(weightOf(message))
	}
	for entryName, e := range itemsOf(b, entryItems, name) {
		route.Bytes -= uint32(weightOfEntry(e))
		entryItems.Delete(b.turn, entryName)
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
	for _, parcel := range b.listParcels(r, false) {
		delivery.Messages = append(delivery.Messages, parcel.Messages...)
		delivery.Entries = append(delivery.Entries, parcel.Entries...)
		route.Sent = parcel.Commit
	}
	if route.Sent != 0 {
		b.turn.CallWith(r.Kind, r.Key, delivery, ringactor.Named(deliveryCall), ringactor.Timeout(deliveryTimeout))
	}
	b.storeRoute(r, route)
}

// onDelivered takes the outcome of a delivery. The runtime has many reasons to fail one, such as a full queue, a repair, or a
// handler that has crashed its process. The offsets are committed, so they are given up only together with their receiver's kind.
func (b book) onDelivered(r *ledger.Receiver, outcome proto.Message) {
	route := b.routeOf(r)
	switch failure, hasFailed := outcome.(*ringactor.Failure); {
	case !hasFailed || failure.Reason == "no_such_kind":
		for name, parcel := range itemsOf(b, parcelItems, receiverName(r)) {
			if parcel.Commit != 0 && parcel.Commit <= route.Sent {
				b.removeParcel(route, name, parcel)
			}
		}
	case failure.Reason != "timeout":
		b.turn.After(redeliveryPause, &Redeliver{Receiver: r})
		return
	}
	b.deliver(r, route)
}

func (b book) parcelsOf(r *ledger.Receiver) *ledger.Parcels {
	return &ledger.Parcels{Parcels: b.listParcels(r, true)}
}

// listParcels returns the committed parcels in the order of their commits, and then perhaps the open ones.
func (b book) listParcels(r *ledger.Receiver, withOpen bool) []*ledger.Parcel {
	var committed, open []*ledger.Parcel
	for name, stored := range itemsOf(b, parcelItems, receiverName(r)) {
		if stored.Commit == 0 && !withOpen {
			continue
		}
		parcel := &ledger.Parcel{Messages: stored.Messages, Commit: stored.Commit}
		for _, e := range itemsOf(b, entryItems, name) {
			parcel.Entries = append(parcel.Entries, e)
		}
		if parcel.Commit != 0 {
			committed = append(committed, parcel)
		} else {
			open = append(open, parcel)
		}
	}
	slices.SortFunc(committed, func(x, y *ledger.Parcel) int { return cmp.Compare(x.Commit, y.Commit) })
	return append(committed, open...)
}
