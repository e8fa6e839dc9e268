package ledgerkind

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A commit must take effect before it returns, but its messages reach their receivers a moment later. So a parcel stays until its
// receiver has answered. Whoever reads the parcels first, and then the receiver, finds each committed message in one of the two.

// receiverName has the key's length, so that no receiver's name is a prefix of another's.
func receiverName(r *ledger.Receiver) string {
	return fmt.Sprintf("%s %d %s", r.Kind, len(r.Key), r.Key)
}

// weightOf returns an upper bound on what a message adds to the answer with all parcels of its receiver.
func weightOf(message []byte) int { return len(message) + 24 }

func (b book) loadOf(r *ledger.Receiver) int {
	load, _ := loadItems.Get(b.turn, receiverName(r))
	return int(load.GetValue())
}

func (b book) addLoad(r *ledger.Receiver, bytes int) {
	if load := b.loadOf(r) + bytes; load > 0 {
		loadItems.Put(b.turn, receiverName(r), wrapperspb.UInt32(uint32(load)))
	} else {
		loadItems.Delete(b.turn, receiverName(r))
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
	b.addLoad(r, weightOf(message))
}

func (b book) removeParcel(r *ledger.Receiver, number uint64) {
	name := numbered(receiverName(r), number)
	parcel, _ := parcelItems.Get(b.turn, name)
	weight := 0
	for _, message := range parcel.GetMessages() {
		weight += weightOf(message)
	}
	parcelItems.Delete(b.turn, name)
	b.addLoad(r, -weight)
}

func (b book) dropParcels(tx *ledger.Transaction) {
	for _, r := range tx.Receivers {
		b.removeParcel(r, tx.Number)
	}
}

func (b book) sendParcels(tx *ledger.Transaction) {
	for _, r := range tx.Receivers {
		name := numbered(receiverName(r), tx.Number)
		if parcel, exists := parcelItems.Get(b.turn, name); exists {
			b.Commits++
			parcel.Commit = b.Commits
			parcelItems.Put(b.turn, name, parcel)
			b.turn.CallWith(r.Kind, r.Key, &ledger.Delivery{Messages: parcel.Messages}, ringactor.Named(nameOf(tx.Number)))
		}
	}
}

// onDelivered takes the answer to a delivery, or its failure if the receiver's kind is gone.
func (b book) onDelivered(r *ledger.Receiver, call string) {
	number, _ := strconv.ParseUint(call, 10, 64) // nameOf has written it
	b.removeParcel(r, number)
}

func (b book) parcelsOf(r *ledger.Receiver) *ledger.Parcels {
	var committed, open []*ledger.Parcel
	prefix := receiverName(r) + " "
	for name, parcel := range parcelItems.From(b.turn, prefix) {
		if !strings.HasPrefix(name, prefix) {
			break
		}
		if parcel.Commit != 0 {
			committed = append(committed, parcel)
		} else {
			open = append(open, parcel)
		}
	}
	slices.SortFunc(committed, func(x, y *ledger.Parcel) int { return cmp.Compare(x.Commit, y.Commit) })
	return &ledger.Parcels{Parcels: append(committed, open...)}
}
