package ledgerkind

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// Some programs take a new id for each transaction, as Flink does. So the ledger forgets idle ids: after a week, and sooner if it
// is full. It then takes the oldest of the user who has the most. No fate depends on an id. A forgotten producer can no longer
// write or commit, but it may initialize again.
//
// Each user has a queue with all of its idle ids, in the order in which they were used. Moving an id at each use would cost every
// transaction two writes. So it moves only when it has reached the front, and is then found to have been used since.

const (
	// Idle ids are looked for every expiryPeriod, expirySlice at a time.
	expiryPeriod, expirySlice = 6 * time.Hour, 500
	// roomSlice is how many ids one Init looks at. If all of them have moved, the ledger is over its limit until a later Init.
	roomSlice = 200
)

// isIdle reports whether an account may be forgotten.
func (a account) isIdle() bool { return a.Producer.Open == nil && len(a.Position) == 0 }

// queueName has the user's length, so that no queue's name is a prefix of another's.
func queueName(user string) string { return fmt.Sprintf("%d %s", len(user), user) }

func (a account) placeName() string {
	return numbered(queueName(a.User), uint64(a.QueuedMs)) + " " + a.id
}

// put stores an account, with a place in its queue if it needs one.
func (b book) put(a account) {
	if a.QueuedMs == 0 && a.isIdle() {
		a.QueuedMs = max(a.Producer.UsedMs, 1)
		queueItems.Put(b.turn, a.placeName(), &emptypb.Empty{})
		length, _ := userItems.Get(b.turn, queueName(a.User))
		userItems.Put(b.turn, queueName(a.User), wrapperspb.UInt64(length.GetValue()+1))
	}
	accountItems.Put(b.turn, a.id, a.Account)
}

// dequeue leaves it to the caller to store the account.
func (b book) dequeue(a account) {
	if a.QueuedMs == 0 {
		return
	}
	queueItems.Delete(b.turn, a.placeName())
	a.QueuedMs = 0
	if length, _ := userItems.Get(b.turn, queueName(a.User)); length.GetValue() > 1 {
		userItems.Put(b.turn, queueName(a.User), wrapperspb.UInt64(length.Value-1))
	} else {
		userItems.Delete(b.turn, queueName(a.User))
	}
}

func (b book) forget(a account) {
	b.dequeue(a)
	accountItems.Delete(b.turn, a.id)
}

// makeRoom is for a new id. It reports false if the ledger is full, and has no idle id.
func (b book) makeRoom() bool {
	for range roomSlice {
		if accountItems.Len(b.turn) < b.low.Int(lowered.TransactionalIDs, ledger.MaxIDs) {
			break
		}
		a, exists := b.frontOf(b.longestQueue())
		switch {
		case !exists:
			return false
		case a.isIdle() && a.Producer.UsedMs <= a.QueuedMs:
			b.forget(a)
		default:
			b.dequeue(a)
			b.put(a)
		}
	}
	return true
}

func (b book) longestQueue() (name string) {
	var longest uint64
	for other, length := range userItems.All(b.turn) {
		if length.Value > longest {
			name = other
			longest = length.Value
		}
	}
	return name
}

func (b book) frontOf(queue string) (_ account, exists bool) {
	for place := range itemsOf(b, queueItems, queue) {
		return b.account(place[len(numbered(queue, 0)+" "):])
	}
	return account{}, false
}

// expireIDs goes through one slice of the accounts.
func (b book) expireIDs(from string) {
	count, bytes := 0, 0
	for id, stored := range accountItems.From(b.turn, from) {
		count++
		bytes += proto.Size(stored)
		if count > expirySlice || bytes > pageBytes {
			b.turn.Remind(expiryReminder, 100*time.Millisecond, &ExpireIds{From: id})
			return
		}
		switch a := (account{stored, id}); {
		case !a.isIdle():
		case b.now()-a.Producer.UsedMs > ledger.IdleLimit.Milliseconds():
			b.forget(a)
		case a.QueuedMs == 0: // format 1 has stored it
			b.put(a)
		}
	}
	b.ExpiresIds = accountItems.Len(b.turn) > 0
	if b.ExpiresIds {
		b.turn.Remind(expiryReminder, expiryPeriod, &ExpireIds{})
	}
}
