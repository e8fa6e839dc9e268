package durable

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/requestids"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// Limits of a partition. All replicas must have the same.
const (
	MaxKey = protocol.MaxKey // bytes of a key
	// MaxState is the largest encoded state of a key, MaxMessage the largest request, answer or reminder.
	MaxState   = protocol.MaxState
	MaxMessage = protocol.MaxMessage
	// MaxReminders is the number of reminders of one partition.
	MaxReminders = reminders.Max
	// MaxRequestID is the largest id of a request, in bytes.
	MaxRequestID = protocol.MaxRequestID
	// IDRetention is for how long the answer to a request with an id is remembered by default.
	IDRetention = requestids.Retention
)

type (
	// Handler runs one request. state is the encoded state of the key, empty if it has none; next is the
	// new one. After an error nothing changes. The server may call it more than once for a request, but
	// only one call takes effect.
	Handler = turn.Handler
	// Turn is one call of a handler: the key and the time of the request, and the effects that the
	// handler requests in addition to the new state.
	Turn = turn.Turn
	// TurnReminder is a reminder that a handler has set.
	TurnReminder = turn.Reminder
	// TurnMessage is a message that a handler has sent to another key.
	TurnMessage = turn.Message
	// Failure is the message that a key receives in place of the answer to Turn.Call or the result of
	// Turn.Run.
	Failure = turn.Failure
	// Local runs kinds on the caller's goroutine, with one partition each and without replicas.
	// ringactor.Harness is its API.
	Local = turn.Local
)

// NewTurn returns a turn, for tests that call a handler. Its key has no items.
func NewTurn(key string, now time.Time) *Turn { return turn.New(key, now) }

// ItemsOf returns the items of a turn's key for package ringactor, whose Items is their API. Its
// result may change in any release.
func ItemsOf(t *Turn) *items.Draft { return turn.ItemsOf(t) }

// NewLocal returns kinds without keys, whose clock is at a time. It reads Group.Kind, Handler,
// IDRetention and Settings of each configuration.
func NewLocal(now time.Time, kinds []Config) *Local {
	partitions := make([]turn.Partition, len(kinds))
	for i, cfg := range kinds {
		partitions[i] = cfg.partition()
	}
	return turn.NewLocal(now, partitions)
}
