package durable

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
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
	IDRetention = replies.IDRetention
)

// Handler runs one request. state is the encoded state of the key, empty if it has none; next is the
// new one. After an error nothing changes. The server may call it more than once for a request, but
// only one call takes effect.
type Handler func(t *Turn, state []byte, message proto.Message) (next []byte, answer proto.Message, err error)

// inner returns the handler in the runtime's own types.
func (h Handler) inner() turn.Handler {
	if h == nil {
		return nil
	}
	return func(t *turn.Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
		if failure, ok := message.(*turn.Failure); ok {
			message = (*Failure)(failure)
		}
		return h((*Turn)(t), state, message)
	}
}

// Turn is one call of a handler. It provides the key and the time of the request, and collects the
// effects that the handler asks for, which are committed together with the new state. Apps call it
// ringactor.Turn. Use it only on the handler's goroutine, and only until the handler returns.
//
// Where a method takes a proto.Message, an app with plain Go values passes the result of Message:
//
//	t.After(time.Hour, expire.Message(struct{}{}))
type Turn turn.Turn

func (t *Turn) inner() *turn.Turn { return (*turn.Turn)(t) }

// Key returns the key that the request is for.
func (t *Turn) Key() string { return t.inner().Key() }

// Time returns the time of the request with a resolution of a millisecond. Use it instead of
// time.Now. It is that of the leader's clock, or that of most replicas if the leader's differs from
// theirs by more than a second.
//
// It never goes back behind a turn that changed something, and stands still while the clocks are
// behind that. The time of a read or a refusal is not stored: the next leader may begin before it
// by as much as their clocks differ.
func (t *Turn) Time() time.Time { return t.inner().Time() }

// Delete removes the key's state, its items, its reminders and its history. A later request finds the key as if it
// had never been used, unless this turn goes on to put items or set reminders. Its messages and
// activities go on, and its events stay for their time. The requests that it has deferred and that this
// turn doesn't answer are rejected, with the reason "deleted".
func (t *Turn) Delete() { t.inner().Delete() }

// Deleted reports whether the handler called Delete.
func (t *Turn) Deleted() bool { return t.inner().Deleted() }

func convertAll[From, To any](all []From, convert func(From) To) (converted []To) {
	for _, v := range all {
		converted = append(converted, convert(v))
	}
	return converted
}

// Local runs kinds on the caller's goroutine, with one partition each and without replicas.
// Apps don't need it, because ringactor.Harness is its API.
type Local = harness.Local

// NewTurn returns a turn, for tests that call a handler. Its key has no items.
func NewTurn(key string, now time.Time) *Turn { return (*Turn)(turn.New(key, now)) }

// ItemsOf returns the items of a turn's key for package ringactor, whose Items is their API. Its
// result may change in any release.
func ItemsOf(t *Turn) *items.Draft { return turn.ItemsOf(t.inner()) }

// NewLocal returns kinds without keys, whose clock is at a time. It reads Group.Kind, Handler,
// IDRetention and Settings of each configuration.
func NewLocal(now time.Time, kinds []Config) *Local {
	partitions := make([]turn.Partition, len(kinds))
	for i, cfg := range kinds {
		partitions[i] = cfg.partition()
	}
	return harness.NewLocal(now, partitions)
}
