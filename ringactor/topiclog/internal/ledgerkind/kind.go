// Package ledgerkind is the durable actor that decides the transactions of logs. Package ledger has its vocabulary.
//
// It has one key, so each request sees all others whole, and a commit is one write. accounts.go follows a producer from
// its Init to the end of a transaction, late.go refuses requests that were held up, and forgetting.go makes room for new ids.
// shares.go keeps room for each user's transactions.
// numbers.go says what each number means, failures.go stores the aborts, parcels.go brings offsets to their groups, losses.go
// handles what a restore or a repair has made unknown, and views.go answers operators.
package ledgerkind

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// Key, format, and the names of the collections, reminders, calls and activities are a stored format.
const (
	// Key is the kind's only key.
	Key = "0"
	// A ledger that a release up to 0.12 has stored takes this format in its first turn.
	format = 2

	closeLostReminder, expiryReminder = "close lost", "expire ids"
	deliveryCall, searchActivity      = "deliver", "search"
)

var (
	accountItems = ringactor.Items[string, *Account]("accounts")            // by id
	openItems    = ringactor.Items[uint64, *wrapperspb.StringValue]("open") // the id, by number
	topicItems   = ringactor.Items[string, *Began]("topics")                // only deleted: format 1 stored them by numbered(topic)
	failureItems = ringactor.Items[uint64, *Failures]("failures")           // by block
	parcelItems  = ringactor.Items[string, *ledger.Parcel]("parcels")       // by numbered(receiverName)
	routeItems   = ringactor.Items[string, *Route]("routes")                // by receiverName
	lossItems    = ringactor.Items[string, *ledger.Loss]("losses")          // by numbered(topic), with the first number
	verdictItems = ringactor.Items[string, *Verdict]("verdicts")            // the same

	// Format 1 has none of these.
	entryItems = ringactor.Items[string, *ledger.Entry]("entries")         // by the parcel's name and the entry's key
	packItems  = ringactor.Items[uint64, *wrapperspb.BytesValue]("packs")  // by the first block, divided by packBlocks
	queueItems = ringactor.Items[string, *emptypb.Empty]("queues")         // by account.placeName
	userItems  = ringactor.Items[string, *wrapperspb.UInt64Value]("users") // the length of the queue, by queueName
	shareItems = ringactor.Items[string, *wrapperspb.Int64Value]("shares") // open transactions, by user
)

// numbered returns the name of an item that sorts by some text, and then by a number.
func numbered(text string, number uint64) string { return fmt.Sprintf("%s %016x", text, number) }

// itemsOf iterates over the items whose names numbered has made of a text.
func itemsOf[V proto.Message](b book, items ringactor.Collection[string, V], text string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for name, value := range items.From(b.turn, text+" ") {
			if !strings.HasPrefix(name, text+" ") || !yield(name, value) {
				return
			}
		}
	}
}

// Searcher reads all logs with records from a time on, and resolves the transactions that it meets.
type Searcher func(ctx context.Context, n ringactor.Node, since time.Time) error

// New returns the kind.
func New(search Searcher) ringactor.Kind {
	return newKind(search, func(t *turn.Turn) surroundings {
		return surroundings{origin: turn.Origin(t), low: turn.Lowered(t)}
	})
}

// surroundings is what a turn learns from its partition, and what a harness can't change.
type surroundings struct {
	origin uint64
	low    *lowered.Limits
}

func newKind(search Searcher, look func(*turn.Turn) surroundings) ringactor.Kind {
	handle := func(t *ringactor.Turn, state *State, message proto.Message) (proto.Message, error) {
		if state.Format > format {
			return nil, fmt.Errorf("the ledger has the format %d, but this version knows only %d: upgrade the node",
				state.Format, format)
		}
		around := look((*turn.Turn)(t))
		b := book{State: state, turn: t, low: around.low}
		b.noticeOrigin(around.origin)
		if b.Format < format {
			b.takeFormat()
		}
		return b.dispatch(message)
	}
	searchLogs := func(ctx context.Context, _ string, m *Search) (*Search, error) {
		return m, search(ctx, ringactor.NodeOf(ctx), time.UnixMilli(m.SinceMs))
	}
	return ringactor.Durable(ledger.KindName, handle, ringactor.Partitions(1),
		ringactor.EventRetention(10*time.Second, 256<<10), // the events only wake readers, who also ask
		ringactor.Activity(searchLogs, ringactor.AttemptTimeout(24*time.Hour), ringactor.Backoff(time.Second, 5*time.Minute)))
}

// book is the ledger during one turn. All that a turn changes is stored together before its answer leaves, and a turn that
// changes nothing writes nothing. A request is refused before it changes anything.
//
// Between two turns, a number is in openItems exactly if one account has it as its open transaction. That transaction has a
// reminder for its timeout.
type book struct {
	*State
	turn *ringactor.Turn
	low  *lowered.Limits
}

// takeFormat leaves all items as they are. The sweep for idle ids gives the older accounts their places in a queue.
func (b book) takeFormat() {
	b.Format = format
	if b.ExpiresIds {
		b.turn.Remind(expiryReminder, 0, &ExpireIds{})
	}
}

func (b book) now() int64 { return b.turn.Time().UnixMilli() }

func refuse(r ledger.Refusal) *ledger.Refused { return &ledger.Refused{Refusal: r} }

func (b book) dispatch(message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *ledger.Init:
		return b.initProducer(m), nil
	case *ledger.Join:
		return b.join(m), nil
	}
	// Nothing else adds work, and readers wait for much of it. So it goes on even if the node is over its budget.
	turn.Urge((*turn.Turn)(b.turn))
	if kind, key := b.turn.Sender(); b.turn.Cause() == deliveryCall {
		b.onDelivered(&ledger.Receiver{Kind: kind, Key: key}, message)
		return nil, nil
	}
	switch m := message.(type) {
	case *ledger.End:
		return b.end(m), nil
	case *ledger.Receiver:
		return b.parcelsOf(m), nil
	case *ReadBlocks:
		return b.readBlocks(m), nil
	case *ReportLost:
		return b.reportLost(m), nil
	case *ledger.List:
		return b.list(m), nil
	case *ledger.Abort:
		return b.abort(m), nil
	case *ledger.GetStatus:
		return b.status(), nil
	case *ledger.ListLosses:
		return b.listLosses(m.From), nil
	case *ledger.Decide:
		return b.decideLosses(m), nil
	case *Overdue:
		b.expelNumber(m.Number)
	case *Redeliver:
		b.deliver(m.Receiver, b.routeOf(m.Receiver))
	case *CloseLost:
		b.closeLost()
	case *ExpireIds:
		b.expireIDs(m.From)
	case *Search:
		b.onSearched(m)
	case *ringactor.Failure: // of a search that a newer one has replaced
	default:
		return nil, ringactor.Unhandled(message)
	}
	return nil, nil
}
