// Package gate decides whether a key of a durable partition may be used right now.
//
// There are several ways to reach a key, which are called entrances, and several conditions in which it may
// be. This package is the only place that says which condition stops which entrance. It only asks, and changes
// nothing. The comment of package turn shows where it stands in the path of a turn.
package gate

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Condition is a reason why a key can't be used right now. [Open] means that there is none.
type Condition uint8

// [Gate.Judge] finds the conditions from Moved to Locked. The remaining conditions also depend on the input, so later
// steps of a turn find them.
const (
	Open      Condition = iota
	Moved               // a split has given the key to another partition
	Unserved            // the leader's program lacks the kind
	Paused              // an operator has paused the key or its kind, or the key is being erased
	AppPaused           // the leader's node runs none of the app's code
	Erasing             // the key is being erased, which also stops what a pause allows
	Locked              // the key waits for the decision of a transaction

	CatchingUp // the key is due to expire, but earlier work has yet to run and may renew it
	PutOff     // the input can't run at the moment, and fails
	Suspected  // the input waits for an operator, because processes kept dying while it ran
	SetAside   // the input must never run, because it ends processes or blocks the handler
)

// Passes reports whether a condition ends by itself within moments. Inputs that such a condition stops
// are queued at the key.
func (c Condition) Passes() bool { return c == Locked || c == CatchingUp }

// Entrance is a way to reach a key. It lists the conditions that stop it, and the first that holds is reported.
type Entrance []Condition

// The ways to reach a key, each with the conditions that stop it.
var (
	// Turn is the entrance for a request, a message or a reminder.
	Turn = Entrance{Moved, Unserved, Paused, AppPaused, Locked}
	// Step is a turn within a transaction. It waits for a lock before anything else may abort it, because a
	// repair can repeat the prepare of the very transaction that holds the lock.
	Step = Entrance{Moved, Locked, Unserved, Paused, AppPaused}
	// Expiry is the entrance for deleting an expired key. It is closed whenever Turn is, because a turn that is held
	// up might have renewed the key.
	Expiry = Turn
	// Attempt is the start of an activity's function, which doesn't touch the key's state.
	Attempt = Entrance{Moved, Unserved, Paused, AppPaused}
	// Edit changes a key without its handler: an import, a deletion, or the claim of a unique value.
	// Operators pause keys in order to do just that.
	Edit = Entrance{Moved, Unserved, Erasing, Locked}
	// Report is a running attempt's report of its progress or outcome. Its result then enters as a message.
	Report = Entrance{Moved, Unserved}
)

// Gate checks whether keys may be used, given one state of a partition. It never changes that state.
type Gate struct {
	Tx    *store.Tx
	Share *keymap.Share
	// StandIn and AppPaused describe the leader, and cause [Unserved] and [AppPaused].
	StandIn, AppPaused bool
	// TypesConflict says why the leader is a stand-in although its program has the kind.
	TypesConflict bool
}

// Judge returns the first of the entrance's conditions that holds for a key, or [Open] if none does. For the key "" it
// checks the conditions that hold for the whole partition.
func (g Gate) Judge(key string, e Entrance) Condition {
	for _, c := range e {
		if g.holds(c, key) {
			return c
		}
	}
	return Open
}

// Admits reports whether a key may be used through an entrance, because none of the entrance's conditions holds.
func (g Gate) Admits(key string, e Entrance) bool { return g.Judge(key, e) == Open }

// IsLocked reports whether a transaction has locked a key of this partition, whatever else holds for the key.
func (g Gate) IsLocked(key string) bool { return g.holds(Locked, key) && !g.holds(Moved, key) }

func (g Gate) holds(c Condition, key string) bool {
	switch c {
	case Moved:
		return !g.Share.Owns(key)
	case Unserved:
		return g.StandIn
	case Paused:
		return pauses.Holds(g.Tx, key) || erasures.Closes(g.Tx, key)
	case Erasing:
		return erasures.Closes(g.Tx, key)
	case AppPaused:
		return g.AppPaused
	case Locked:
		return transactions.IsLocked(g.Tx, key)
	default:
		return false
	}
}

// Refusal returns the error for a caller whose request a condition has stopped. It covers the conditions from [Moved]
// to [CatchingUp], and returns nil for all others.
func (g Gate) Refusal(c Condition, of partition.Group, key string) *partition.Failed {
	if c == Paused && g.holds(Erasing, key) {
		c = Erasing
	}
	var reason, text string
	switch c {
	case Moved:
		reason, text = keymap.ReasonSplit, "the partition was just split, and the request had no effect: try again"
	case Unserved:
		reason, text = protocol.ReasonUnserved, fmt.Sprintf(
			"partition %d of kind %q has live replicas, but none of them runs the kind, so the request had no effect: deploy a program that has it", of.Partition, of.Kind)
		if g.TypesConflict {
			text = fmt.Sprintf(`the nodes' program would misread what kind %[1]q stores, so the request had no effect: roll it back, `+
				`correct its types as "deploy check" says, or run "rivven-node kinds update %[1]s --accept-types"`, of.Kind)
		}
	case Paused:
		what := fmt.Sprintf("kind %q", of.Kind)
		if pauses.Of(g.Tx, key).GetKey() != "" {
			what = fmt.Sprintf("key %.100q of %s", key, what)
		}
		reason, text = pauses.Reason, "an operator has paused "+what+", the request had no effect: try again later"
	case Erasing:
		reason, text = pauses.Reason, fmt.Sprintf("key %.100q of kind %q is being erased, the request had no effect: try again later", key, of.Kind)
	case AppPaused:
		text = "the app's code is paused on the leader's node, so this had no effect"
	case Locked:
		reason, text = protocol.ReasonLocked, fmt.Sprintf(
			"key %.100q of kind %q is locked by a transaction that is not decided yet, the request had no effect: try again later", key, of.Kind)
	case CatchingUp: // routers retry it like a lock
		reason, text = protocol.ReasonLocked, fmt.Sprintf(
			"key %.100q of kind %q is handling overdue reminders and messages first, the request had no effect: try again later", key, of.Kind)
	default:
		return nil
	}
	return protocol.NewFailed(partition.CodeUnavailable, reason, text)
}
