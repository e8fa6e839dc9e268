package kindclient

import (
	"context"
	"iter"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Reader reads the states and events of durable kinds: through a node, in a harness, or from another process.
type Reader interface {
	// Scan yields in order the keys that have the prefix and are greater than after. It stops at the first error.
	Scan(ctx context.Context, kind, prefix, after string) iter.Seq2[*protocol.KeyState, error]
	// Querier returns the [Querier] through which a query reaches its kind's partitions.
	Querier(ctx context.Context, q Query) (Querier, error)
	// Owner returns the key that has a value in a unique index, as [Kind.Owner] does.
	Owner(ctx context.Context, kind, index, value string, caller unique.Edition) (string, error)
	// NextEvents waits for a page of events. The page is nil if no more can come.
	NextEvents(ctx context.Context, w Watch) (*watch.Page, error)
	// CurrentCursor returns the position after all events of a kind.
	CurrentCursor(ctx context.Context, kind string) (watch.Cursor, error)
}

// Watch selects the events that [Reader.NextEvents] waits for: of one key or all keys, after a cursor.
type Watch struct {
	Kind, Key string
	AllKeys   bool
	After     watch.Cursor
	// Progress also asks for empty pages, which move the cursor past the events of other keys.
	Progress bool
	// Type is the full name of the only type of events that the watcher wants, or "" if it wants all.
	Type string
}

// ReaderOf returns the reader of a running node.
func ReaderOf(system *actor.ActorSystem) Reader { return nodeReader{system} }

type nodeReader struct{ system *actor.ActorSystem }

func (n nodeReader) Scan(ctx context.Context, kind, prefix, after string) iter.Seq2[*protocol.KeyState, error] {
	k, err := Open(ctx, n.system, kind)
	if err != nil {
		return func(yield func(*protocol.KeyState, error) bool) { yield(nil, err) }
	}
	return k.Scan(ctx, prefix, after)
}

func (n nodeReader) Querier(ctx context.Context, q Query) (Querier, error) {
	k, err := Open(ctx, n.system, q.Kind)
	querier := k.Querier(ctx)
	return func(read func(Source) error) error { return k.WithProgress(ctx, q, querier(read)) }, err
}

func (n nodeReader) Owner(ctx context.Context, kind, index, value string, caller unique.Edition) (string, error) {
	k, err := Open(ctx, n.system, kind)
	if err != nil {
		return "", err
	}
	return k.Owner(ctx, index, value, caller)
}

func (n nodeReader) NextEvents(ctx context.Context, w Watch) (*watch.Page, error) {
	next := watch.Next{After: w.After, AllKeys: w.AllKeys}
	if w.Progress {
		return NextEvents(ctx, n.system, w.Kind, w.Key, watch.NextOrProgress(next))
	}
	return NextEvents(ctx, n.system, w.Kind, w.Key, next)
}

func (n nodeReader) CurrentCursor(ctx context.Context, kind string) (watch.Cursor, error) {
	k, err := Open(ctx, n.system, kind)
	if err != nil {
		return "", err
	}
	return k.CurrentCursor(ctx)
}
