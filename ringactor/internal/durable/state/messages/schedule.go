package messages

import (
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// InboxLane is the lane of the inbox's messages that wait only for their due time. A lane is a section of
// the schedule, ordered by time. Each type of activity has its own lane, named by its type URL, so that a
// type at its limit delays no other type.
const InboxLane = ""

// RoomLane is the lane (section of the schedule) of the inbox's messages that wait for room to become free, and not for
// a due time. It sorts before the lanes of activities, which are type URLs.
const RoomLane = " "

// heldLane is the lane of the messages that wait for their paused key to be resumed. It sorts before RoomLane. All its
// messages have the time 0.
const heldLane = "\x01"

// lockLanes followed by a key is the lane of the messages that wait for that key to be unlocked. They all
// have the time 0.
const lockLanes = "\x02"

// schedule indexes the messages and activities that wait for an attempt, by lane and due time.
var schedule = &store.Index[*Pending]{ID: 35, Key: func(it *Pending) (string, bool) {
	lane := InboxLane
	if it.GetPlace() == Activities {
		lane = it.GetMessage().GetTypeUrl()
	} else if it.GetPlace() != Inbox || it.GetWaits() {
		return "", false
	} else if it.GetNeedsRoom() {
		lane = RoomLane
	} else if it.GetHeld() {
		lane = heldLane
	} else if it.GetLockedOut() {
		lane = lockLanes + it.GetKey()
	}
	return table.Prefix(lane).Int(it.GetDueMs()).Uint(it.GetNumber()).String(), true
}}

// Scheduled iterates over the numbers of the records in one lane (section) of the schedule and the times at which they
// are due, the earliest first.
func Scheduled(tx *store.Tx, lane string) iter.Seq2[uint64, int64] {
	return func(yield func(number uint64, dueMs int64) bool) {
		if schedule.Rows(tx).Len() == 0 {
			return
		}
		prefix := table.Prefix(lane).String()
		for at := range schedule.Rows(tx).Range(prefix, "") {
			if !yield(epochs.NumberAtEnd(at), table.Int(at[len(prefix):])) {
				return
			}
		}
	}
}

// FirstScheduled returns the message or activity that is due first in one lane (section) of the schedule, or nil.
func FirstScheduled(tx *store.Tx, lane string) *Pending {
	for number := range Scheduled(tx, lane) {
		return Get(tx, number)
	}
	return nil
}

// Held iterates in order over the numbers of the messages that wait for their key to be resumed, starting above after.
func Held(tx *store.Tx, after uint64) iter.Seq[uint64] {
	all := schedule.Rows(tx).Range(table.Prefix(heldLane).String(), table.Prefix(heldLane).Int(0).Uint(after+1).String())
	return func(yield func(uint64) bool) {
		all(func(at string, _ []byte) bool { return yield(epochs.NumberAtEnd(at)) })
	}
}

// FirstLockedOut returns the oldest message that waits until a key is no longer locked, or nil.
func FirstLockedOut(tx *store.Tx, key string) *Pending {
	if UsageOf(tx, Inbox).Count > 0 {
		return FirstScheduled(tx, lockLanes+key)
	}
	return nil
}

// LockedOutKeys iterates over the keys for which messages are waiting because of a lock.
func LockedOutKeys(tx *store.Tx) iter.Seq[string] {
	return func(yield func(string) bool) {
		for lane := range lanesAfter(tx, Inbox, lockLanes) {
			if key, ok := strings.CutPrefix(lane, lockLanes); !ok || !yield(key) {
				return
			}
		}
	}
}

// ActivityLanes iterates over the type URLs of the pending activities. Each names a lane for [Scheduled].
func ActivityLanes(tx *store.Tx) iter.Seq[string] { return lanesAfter(tx, Activities, RoomLane) }

// lanesAfter iterates over the lanes (sections) of the schedule whose names sort after the given name. It yields
// nothing if the place is empty.
func lanesAfter(tx *store.Tx, place Place, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for lane := after; UsageOf(tx, place).Count > 0; {
			lane = schedule.Rows(tx).NextText(lane + "\x00")
			if lane == "" || !yield(lane) {
				return
			}
		}
	}
}
