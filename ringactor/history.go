package ringactor

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

// History makes a durable kind keep the last turns of each key for "rivven-node kinds history": up to
// 500 of them, and none for longer than d. It has only turns that write, with their messages and
// answers, and is deleted with its key. It counts in the budget for state.
//
// A kind has no history by default, except under the command dev. History(0, 0) switches it off there too.
// The example "History" of node.WithKinds reads one.
func History(turns int, d time.Duration) KindOption {
	return func(k *Kind) { k.settings.History = settings.History{Turns: turns, Time: d, Chosen: true} }
}

// DefaultHistory is what the command dev gives every kind: a [History] of 50 turns for an hour, unless
// the kind has chosen one or is not durable.
func DefaultHistory() KindOption {
	return func(k *Kind) {
		if k.handler != nil && !k.settings.History.Chosen {
			k.settings.History = settings.History{Turns: 50, Time: time.Hour}
		}
	}
}
