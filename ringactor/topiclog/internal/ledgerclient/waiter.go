package ledgerclient

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/ledgerkind"
)

const (
	waiterName = actors.ReservedPrefix + "ledger-waiter"
	// recheck is the longest that a reader relies on the ledger's events, which it may miss.
	recheck = 2 * time.Second
	// watchTimeout is a little longer than a watch waits for events.
	watchTimeout = 35 * time.Second
)

type (
	// await is answered with woken when it is worth asking about a number again.
	await struct{ number uint64 }
	woken struct{}
	// recheckDue names its waiter, because a restarted one has the same address.
	recheckDue struct{ of *waiter }
)

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*await) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a reader that has left.
func (*woken) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*recheckDue) IgnoreDeadLetterLogging() {}

// Await returns when an open transaction has probably ended, and at the latest after limit or two seconds.
func (c *Client) Await(ctx context.Context, number uint64, limit time.Duration) {
	limit = min(limit, recheck)
	pid, err := c.life.Spawn(waiterName, func() actor.Actor { return &waiter{client: c, readers: map[uint64][]*actor.PID{}} })
	if err != nil {
		_ = live.Sleep(ctx, c.system, min(limit, recheck/10)) // the caller's next request reports what is wrong
		return
	}
	_, _ = c.life.Ask(ctx, pid, &await{number}, limit)
}

// waiter watches the ledger's events for all readers of a node, and only while some of them wait. What it learns goes into
// the cache, so a reader that it wakes needn't ask.
type waiter struct {
	client  *Client
	readers map[uint64][]*actor.PID // by the number for which they wait
	cursor  ringactor.Cursor

	isWatching, hasTimer bool
}

// Receive handles one message.
func (w *waiter) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *await:
		w.add(ctx, m.number)
	case *recheckDue:
		if m.of == w { // this also forgets the readers that have left
			w.hasTimer = false
			for _, number := range slices.Sorted(maps.Keys(w.readers)) {
				w.wake(ctx, number)
			}
		}
	}
}

func (w *waiter) add(ctx actor.Context, number uint64) {
	w.readers[number] = append(w.readers[number], ctx.Sender())
	if missing := w.client.known.fill(w.client.history(), []ledger.Run{{Number: number}}); len(missing) == 0 {
		w.wake(ctx, number) // its event has come since the reader asked
		return
	}
	if !w.hasTimer {
		w.hasTimer = true
		actors.EnvOf(ctx).After(recheck, ctx.Self(), &recheckDue{w})
	}
	w.watch(ctx)
}

func (w *waiter) wake(ctx actor.Context, number uint64) {
	for _, reader := range w.readers[number] {
		ctx.Send(reader, &woken{})
	}
	delete(w.readers, number)
}

// watch asks for the next events if a reader waits and no request is open. After a failure, the next reader starts it again.
func (w *waiter) watch(ctx actor.Context) {
	if w.isWatching || len(w.readers) == 0 {
		return
	}
	w.isWatching = true
	h := w.client.history()
	actors.Ask(ctx, ledgerPID(), &ringactor.NextEvents{After: w.cursor}, watchTimeout, func(res any, _ error) {
		w.isWatching = false
		switch answer := res.(type) {
		case *ringactor.Events:
			w.cursor = answer.Cursor
			w.onEvents(ctx, h, answer.Events)
			w.watch(ctx)
		case *partition.Failed:
			if w.cursor != "" && errors.Is(answer.AsError(), partition.ErrInvalid) { // it has expired, or is of another history
				w.cursor = ""
				w.watch(ctx)
			}
		}
	})
}

func (w *waiter) onEvents(ctx actor.Context, h history, events []ringactor.Event) {
	for _, e := range events {
		decided, ok := e.Message.(*ledgerkind.Decided)
		if !ok {
			continue
		}
		index, bit := decided.Number/ledgerkind.BlockSize, ledgerkind.Bitmap(nil).With(decided.Number)
		switch decided.Fate {
		case ledger.Committed:
			w.client.known.learn(h, index, bit, nil)
		case ledger.Aborted:
			w.client.known.learn(h, index, nil, bit)
		case ledger.Open, ledger.Lost:
		}
		w.wake(ctx, decided.Number)
	}
}
