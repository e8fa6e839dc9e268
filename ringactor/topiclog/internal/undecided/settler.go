package undecided

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	settlerName = actors.ReservedPrefix + "log-settler"
	// roundPause lies between two rounds of the settler. A round costs a few requests to the ledger, however many logs it settles.
	// But it lists all open transactions, so each of those adds pausePerOpen. Otherwise thousands would keep the ledger busy.
	roundPause, pausePerOpen = time.Second, 2 * time.Millisecond
)

// Ledger is what the settler asks.
type Ledger interface {
	// History names the ledger's present life, and is never 0.
	History() uint64
	Pending(context.Context) (*ledger.Pending, error)
	// Resolve sets the fates of some runs of a log.
	Resolve(ctx context.Context, log topic.Key, runs []ledger.Run) error
}

// Connect gives a node's replicas their way to the ledger.
type Connect func(*actor.ActorSystem) Ledger

// watched is a table with its log. It is also the message that gives the table to the settler.
type watched struct {
	*Table
	key topic.Key
	// wake tells the replica that its table may be worth saving.
	wake func()
}

type (
	roundDue   struct{}
	roundEnded struct{ open int }
)

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (watched) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (roundDue) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (roundEnded) IgnoreDeadLetterLogging() {}

// Settle makes sure that the node's settler has the table, unless that is empty. The settler calls wake, from outside of any actor,
// when it has cleared the unknown stretch.
func (t *Table) Settle(ctx actor.Context, key topic.Key, book Ledger, wake func()) {
	t.mu.Lock()
	isNew := !t.isWatched && !t.isEmpty()
	t.isWatched = t.isWatched || isNew
	t.mu.Unlock()
	if !isNew {
		return
	}
	s := &settler{book: book}
	if pid, err := lifetime.Of(ctx.ActorSystem()).Spawn(settlerName, func() actor.Actor { return s }); err == nil { // or the node is stopping
		ctx.Send(pid, watched{t, key, wake})
	}
}

// Close makes the settler forget the table.
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isClosed = true
}

func (t *Table) isEmpty() bool { return len(t.firsts) == 0 && t.unknown.isEmpty() }

// release reports whether the settler is done with the table.
func (w watched) release() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isWatched = !w.isEmpty() && !w.isClosed
	return !w.isWatched
}

// settler removes the decided transactions from the tables of a node. It has a timer only while some table isn't empty.
type settler struct {
	book   Ledger
	tables []watched
	// open is how many open transactions the last round has listed.
	open int
	// isBusy is true from setting the timer until the end of its round. cancel is nil except during the round.
	isBusy bool
	cancel func()
}

// Receive handles one message.
func (s *settler) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case watched:
		s.tables = append(s.tables, m)
	case roundDue:
		root, self, tables := ctx.ActorSystem().Root, ctx.Self(), slices.Clone(s.tables)
		s.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
			root.Send(self, roundEnded{open: settle(ctx, s.book, tables)})
		})
	case roundEnded:
		s.cancel()
		s.isBusy, s.cancel = false, nil
		s.open = m.open
		s.tables = slices.DeleteFunc(s.tables, watched.release)
	case *actor.Stopping:
		s.tables = nil
		if s.cancel != nil {
			s.cancel()
		}
	}
	if !s.isBusy && len(s.tables) > 0 {
		s.isBusy = true
		actors.EnvOf(ctx).After(roundPause+time.Duration(s.open)*pausePerOpen, ctx.Self(), roundDue{})
	}
}

// A question is what a table contained before the ledger was asked. The answer says nothing about what was added since.
type question struct {
	firsts  []First
	unknown stretch
}

// settle is one round. After a failure the tables stay as they are, which is always safe. It returns the
// number of open transactions in the cluster.
func settle(ctx context.Context, book Ledger, tables []watched) int {
	history := book.History()
	questions := make([]question, len(tables))
	for i, w := range tables {
		questions[i] = w.question(history)
	}
	pending, err := book.Pending(ctx)
	if err != nil {
		return 0
	}
	for i := 0; i < len(tables) && err == nil; i++ {
		w, q := tables[i], questions[i]
		if pending.MayHaveLost(w.key.Topic) {
			continue
		}
		open := pending.Open[w.key.Topic]
		var ended []ledger.Run
		for _, f := range q.firsts {
			if _, isOpen := slices.BinarySearch(open, f.Number); !isOpen {
				ended = append(ended, ledger.Run{From: f.Offset, To: f.Offset + 1, Number: f.Number})
			}
		}
		if err = book.Resolve(ctx, w.key, ended); err == nil && w.apply(history, q, open, ended) {
			w.wake()
		}
	}
	return int(min(pending.Status.GetOpen(), ledger.MaxOpen))
}

func (t *Table) question(history uint64) question {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(history)
	return question{slices.Clone(t.firsts), t.unknown}
}

// apply drops what has been decided, given the topic's open numbers in rising order. It reports whether that has cleared the
// unknown stretch.
//
// Any undecided record in that stretch belongs to a transaction that was open when the ledger was first asked about it. If those
// were 7 and 9, the stretch is clear once the topic's lowest open number is above 9. So a busy topic needn't pause for that.
func (t *Table) apply(history uint64, q question, open []uint64, ended []ledger.Run) (hasCleared bool) {
	decided := map[uint64]bool{}
	for _, r := range ended {
		if r.Fate == ledger.Committed || r.Fate == ledger.Aborted {
			decided[r.Number] = true
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(history)
	t.removeFirsts(func(f First) bool { return decided[f.Number] })
	switch {
	case t.unknown.isEmpty() || t.unknown != q.unknown:
	case len(open) == 0 || t.awaited != 0 && open[0] > t.awaited:
		t.unknown, t.awaited = stretch{}, 0
		t.hasCleared = true
		hasCleared = true
	case t.awaited == 0:
		t.awaited = open[len(open)-1]
	}
	if hasCleared || len(decided) > 0 {
		t.history = history
	}
	return hasCleared
}
