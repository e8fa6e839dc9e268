package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ErrNotExposed means that a kind doesn't offer a message or event over HTTP. Apps know it as ringactor.ErrNotExposed.
var ErrNotExposed = errors.New("not exposed")

// Client is the calling side of ringactor.Via, which reaches kinds from outside the cluster. To its queries and scans,
// each kind seems to have one partition.
type Client struct{ Nodes relay.Client }

// CallOf builds the request with which a client sends a message to a key through a node. If message is a transaction,
// the call contains all its steps, in the order in which the app gave them.
func CallOf(kind, key string, message proto.Message, encoded *anypb.Any) *relay.Call {
	t, ok := message.(*transactions.Transaction)
	if !ok {
		return &relay.Call{Steps: relay.Steps{{Kind: kind, Key: key, Message: relayed(encoded)}}}
	}
	steps := make(relay.Steps, len(t.GetSteps()))
	for _, s := range t.GetSteps() {
		steps[s.GetPlace()] = relay.Step{Kind: s.GetKind(), Key: s.GetKey(), Message: relayed(s.GetMessage())}
	}
	return &relay.Call{Steps: steps, IsTransaction: true}
}

// Call sends a call through a node, and returns the key's answer or the results of the transaction.
func (c Client) Call(ctx context.Context, call *relay.Call) (proto.Message, error) {
	first := call.Steps[0]
	what := first.Type
	if call.IsTransaction {
		what = "the transaction"
	}
	answer, err := c.ask(ctx, what, relay.Request{Kind: first.Kind, Call: call})
	if err != nil {
		return nil, err
	}
	m, err := protocol.Unpack(packed(answer.Message))
	if err != nil {
		return nil, protocol.Failedf(partition.CodeUnknownOutcome, "the request took effect, but this program can't decode the answer: %v", err).AsError()
	}
	return m, nil
}

func (c Client) readPage(ctx context.Context, what string, r relay.Request, page proto.Message) error {
	answer, err := c.ask(ctx, what, r)
	if err != nil {
		return err
	}
	if answer.Type != string(proto.MessageName(page)) {
		return protocol.Invalid("%s was answered with %.100q", what, answer.Type)
	}
	if err := proto.Unmarshal(answer.Value, page); err != nil {
		return protocol.Invalid("the answer to %s can't be decoded: %v", what, err)
	}
	return nil
}

// Scan implements [kindclient.Reader].
func (c Client) Scan(ctx context.Context, kind, prefix, after string) iter.Seq2[*protocol.KeyState, error] {
	return kindclient.ScanOnePartition(prefix, after, func(m *protocol.ReadKeys) (*protocol.KeyPage, error) {
		page, scan := &protocol.KeyPage{}, &relay.Scan{Prefix: m.GetPrefix(), After: m.GetAfter(), Bytes: m.GetBytes()}
		return page, c.readPage(ctx, "the scan", relay.Request{Kind: kind, Scan: scan}, page)
	})
}

// Querier implements [kindclient.Reader].
func (c Client) Querier(ctx context.Context, q kindclient.Query) (kindclient.Querier, error) {
	return kindclient.OnePartition(func(m *protocol.QueryIndex) (*protocol.IndexPage, error) {
		page, query := &protocol.IndexPage{}, &relay.Query{Encoded: consensus.Pack(m).GetValue(), Counts: m.GetWant() == protocol.QueryIndex_WANT_COUNT}
		return page, c.readPage(ctx, "the index "+q.Index, relay.Request{Kind: q.Kind, Query: query}, page)
	}), nil
}

// Owner implements [kindclient.Reader].
func (c Client) Owner(ctx context.Context, kind, index, value string, caller unique.Edition) (string, error) {
	lookup := &relay.Lookup{Index: index, Value: value, Version: caller.Version, StateVersion: caller.StateVersion}
	answer, err := c.ask(ctx, "the index "+index, relay.Request{Kind: kind, Lookup: lookup})
	return answer.Owner, err
}

// NextEvents implements [kindclient.Reader].
func (c Client) NextEvents(ctx context.Context, w kindclient.Watch) (*watch.Page, error) {
	next := &relay.Watch{Key: []byte(w.Key), AllKeys: w.AllKeys, After: string(w.After), Type: w.Type}
	answer, err := c.ask(ctx, "the watch", relay.Request{Kind: w.Kind, Watch: next})
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	page := &watch.Page{Cursor: watch.Cursor(answer.Cursor)}
	for _, e := range answer.Events {
		m, err := protocol.Unpack(packed(e.Message))
		if err != nil { // only the node's program knows the type
			m = protocol.Bare(packed(e.Message))
		}
		page.Events = append(page.Events, watch.Event{Key: e.Key, Sequence: e.Sequence, Time: e.Time, Message: m, Bookmark: watch.BookmarkAt(watch.Cursor(e.Cursor))})
	}
	return page, nil
}

// CurrentCursor implements [kindclient.Reader].
func (c Client) CurrentCursor(ctx context.Context, kind string) (watch.Cursor, error) {
	answer, err := c.ask(ctx, "the cursor", relay.Request{Kind: kind, Watch: &relay.Watch{OnlyCursor: true}})
	return watch.Cursor(answer.Cursor), err
}

// ask relays a request to a node, and converts a failure to the error that the same request would get inside a node.
// what names the request in the error if the client's access token doesn't allow it.
func (c Client) ask(ctx context.Context, what string, r relay.Request) (none relay.Answer, _ error) {
	if r.Kind == "" {
		return none, protocol.Invalid("the kind has no name")
	}
	answer, err := c.Nodes.Relay(ctx, r)
	if err == nil {
		return *answer, nil
	}
	f, ok := errors.AsType[*relay.Failure](err)
	if !ok {
		return none, err
	}
	e := &partition.Error{Code: cmp.Or(meanings[code(f.Code)], partition.CodeUnavailable), Message: f.Error(), Reason: f.Reason}
	switch got := code(f.Code); {
	case got == codeNotFound && f.Reason == relay.ReasonNotExposed: // ErrNotFound would say that a run doesn't exist
		e.Code = partition.CodeInvalid
		return none, relayedError{e, ErrNotExposed}
	case got == codeReusedID:
		e.FirstReply = firstReplyIn(f)
		if e.FirstReply == nil {
			e.Code, e.Message = partition.CodeUnknownOutcome, e.Message+"; this program can't decode its answer"
		}
	case got == codeForbidden, got == codeUnauthorized:
		e.Message = fmt.Sprintf("%s is not allowed: %v", what, f)
	case r.MayChange() && meanings[got] == partition.CodeUnspecified:
		e.Code = partition.CodeUnknownOutcome
	}
	return none, relayedError{e, f.Cause}
}

// firstReplyIn returns the reply in the failure of a reused request id, or nil if this program can't decode it.
func firstReplyIn(f *relay.Failure) *anypb.Any {
	var m relay.Message
	if json.Unmarshal(f.Reply, &m) != nil {
		return nil
	}
	reply := packed(m)
	if _, err := protocol.Unpack(reply); err != nil {
		return nil
	}
	return reply
}

// meanings maps the API's error codes to the codes of package partition. It lists only definite outcomes: after any
// other code, a request may have taken effect.
var meanings = map[code]partition.Code{
	codeInvalid:      partition.CodeInvalid,
	codeCursorLost:   partition.CodeInvalid,
	codeForbidden:    partition.CodeInvalid,
	codeUnauthorized: partition.CodeInvalid,
	codeNotFound:     partition.CodeNotFound,
	codeRefused:      partition.CodeRefused,
	codeRejected:     partition.CodeRejected,
	codeReusedID:     partition.CodeRequestIDReused,
	codeTooLarge:     partition.CodeTooLarge,
	codePanicked:     partition.CodePanicked,
	codeNoLeader:     partition.CodeNoLeader,
	codeBusy:         partition.CodeBusy,
	codeUnavailable:  partition.CodeUnavailable,
	codeShuttingDown: partition.CodeUnavailable,
	codeHalted:       partition.CodeUnavailable,
	codeUnreachable:  partition.CodeUnavailable,
	codeMediaType:    partition.CodeUnavailable,
}

// relayedError is the error of a request through ringactor.Via. errors.Is matches both the error and its cause.
type relayedError struct {
	error
	cause error
}

func (e relayedError) Unwrap() []error { return []error{e.error, e.cause} }
