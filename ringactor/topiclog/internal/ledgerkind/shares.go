package ledgerkind

import (
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// No transaction is ever aborted for room, so the user with the most open ones is the first who can't begin another.
//
// An account's user changes only in an Init, which has ended its transaction before. So each transaction is taken off
// the count to which it was added. The user without a name isn't counted, and has whatever the others don't. That
// covers the cluster's own consumers, clients without tokens, and all accounts of firstFormat.

func (b book) countOpen(user string, change int64) {
	if user == "" {
		return
	}
	open, _ := shareItems.Get(b.turn, user)
	if count := open.GetValue() + change; count > 0 {
		shareItems.Put(b.turn, user, wrapperspb.Int64(count))
	} else {
		shareItems.Delete(b.turn, user)
	}
}

func (b book) mayBegin(user string) bool {
	limit, total := b.low.Int(lowered.OpenTransactions, ledger.MaxOpen), openItems.Len(b.turn)
	return total < limit || fairshare.Allows(limit, total, b.openOf(user), 1)
}

func (b book) openOf(user string) int {
	if user != "" {
		open, _ := shareItems.Get(b.turn, user)
		return int(open.GetValue())
	}
	rest := openItems.Len(b.turn)
	for _, open := range shareItems.All(b.turn) {
		rest -= int(open.Value)
	}
	return rest
}
