package ringactor

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// harnessReader reads the kinds of a harness, each of which has one partition.
type harnessReader struct{ h *Harness }

func (h *Harness) reader() kindclient.Reader { return harnessReader{h} }

// readOf sends a request of the runtime to a kind of a harness.
func readOf[T proto.Message](h *Harness, kind string, request proto.Message) (T, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return typed[T](h.local.Serve(kind, request))
}

func (r harnessReader) Scan(_ context.Context, kind, prefix, after string) iter.Seq2[*protocol.KeyState, error] {
	return kindclient.ScanOnePartition(prefix, after, func(m *protocol.ReadKeys) (*protocol.KeyPage, error) {
		return readOf[*protocol.KeyPage](r.h, kind, m)
	})
}

func (r harnessReader) Querier(ctx context.Context, q kindclient.Query) (kindclient.Querier, error) {
	return kindclient.OnePartition(func(m *protocol.QueryIndex) (*protocol.IndexPage, error) {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("%w: the query of %s was not sent: %w", ErrUnavailable, q.Kind, err)
		}
		return readOf[*protocol.IndexPage](r.h, q.Kind, m)
	}), nil
}

func (r harnessReader) Owner(ctx context.Context, kind, index, value string, _ unique.Edition) (string, error) {
	address := unique.Address{Kind: kind, KindID: harness.KindID, Index: index, Value: value}
	owner, err := Request[*unique.Owner](ctx, r.h, Kind{Name: unique.Kind}, address.String(), &unique.Lookup{})
	return owner.GetKey(), err
}

func (r harnessReader) NextEvents(_ context.Context, w kindclient.Watch) (*watch.Page, error) {
	if w.Key == "" && !w.AllKeys {
		return nil, fmt.Errorf("%w: a key of kind %q is empty", ErrInvalid, w.Kind)
	}
	page, err := watch.Read(&watch.Pull{Kind: w.Kind, Key: w.Key, After: w.After}, func(m *events.ReadEvents) (*events.EventPage, error) {
		return readOf[*events.EventPage](r.h, w.Kind, m)
	})
	if err != nil || len(page.Events) == 0 {
		return nil, err
	}
	return page, nil
}

func (r harnessReader) CurrentCursor(_ context.Context, kind string) (watch.Cursor, error) {
	page, err := readOf[*events.EventPage](r.h, kind, &events.ReadEvents{Latest: true})
	if err != nil {
		return "", err
	}
	return watch.CursorAt(kind, []uint32{0}, []*events.Position{page.GetEnd()}), nil
}
