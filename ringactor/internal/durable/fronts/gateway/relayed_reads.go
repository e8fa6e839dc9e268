package gateway

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxEventBytes is the size after which a page of events ends early. Each event has a cursor, which may be long.
const maxEventBytes = 1 << 20

func (k Kind) relayStates(ctx context.Context, r relay.Request) (none relay.Answer, _ error) {
	switch reader := k.Relayed.Reader; {
	case r.Scan != nil:
		page, err := kindclient.FirstPage(reader.Scan(ctx, k.Name, string(r.Scan.Prefix), string(r.Scan.After)), r.Scan.Bytes)
		if err != nil {
			return none, err
		}
		return relay.Answer{Message: relayed(consensus.Pack(page))}, nil
	case r.Lookup != nil:
		owner, err := reader.Owner(ctx, k.Name, r.Lookup.Index, r.Lookup.Value, unique.Edition{Version: r.Lookup.Version, StateVersion: r.Lookup.StateVersion})
		return relay.Answer{Owner: owner}, err
	case r.Query != nil:
		return k.relayQuery(ctx, r.Query)
	}
	return none, protocol.Invalid("the request asks for nothing that this node knows")
}

func (k Kind) relayQuery(ctx context.Context, sent *relay.Query) (none relay.Answer, _ error) {
	m := &protocol.QueryIndex{}
	if err := m.UnmarshalVT(sent.Encoded); err != nil {
		return none, protocol.Invalid("the query can't be decoded: %v", err)
	}
	q := kindclient.QueryOf(k.Name, m)
	querier, err := k.Relayed.Reader.Querier(ctx, q)
	if err != nil {
		return none, err
	}
	page, err := querier.AsOnePartition(q, m)
	return relay.Answer{Message: relayed(consensus.Pack(page))}, err
}

func (k Kind) relayEvents(ctx context.Context, w *relay.Watch) (none relay.Answer, _ *failure) {
	switch {
	case w.Type != "" && !slices.ContainsFunc(k.Exposed.events, func(t protoreflect.MessageType) bool { return fullName(t) == w.Type }):
		return none, k.notExposed("event", w.Type)
	case len(k.Exposed.events) == 0:
		return none, failf(codeNotFound, "kind %s exposes no events", k.Name).because(relay.ReasonNotExposed)
	case w.OnlyCursor:
		cursor, err := k.CurrentCursor(ctx)
		return relay.Answer{Cursor: cursor}, relayedFailure(err)
	}
	page, err := k.Relayed.Reader.NextEvents(ctx, kindclient.Watch{Kind: k.Name, Key: string(w.Key), AllKeys: w.AllKeys, After: watch.Cursor(w.After), Progress: true})
	switch {
	case page != nil:
		return k.exposedEvents(page), nil
	case errors.Is(ctx.Err(), context.Canceled):
		return none, failf(codeShuttingDown, "the node has ended the watch: go on at another one")
	case err == nil || ctx.Err() != nil: // nothing was published
		return relay.Answer{Cursor: w.After}, nil
	}
	return none, relayedFailure(err)
}

func (k Kind) exposedEvents(page *watch.Page) relay.Answer {
	var events []relay.Event
	size := 0
	for _, e := range page.Events {
		if !k.Exposed.hasEvent(e.Message.ProtoReflect().Type()) {
			continue
		}
		next := relay.Event{Key: e.Key, Sequence: e.Sequence, Time: e.Time, Cursor: string(e.Cursor()), Message: relayed(repacked(e.Message))}
		events, size = append(events, next), size+len(next.Key)+len(next.Cursor)+len(next.Value)
		if size > maxEventBytes {
			return relay.Answer{Events: events, Cursor: next.Cursor}
		}
	}
	return relay.Answer{Events: events, Cursor: string(page.Cursor)}
}
