package ringactor

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ReasonErased is the [RefusalReason] of a request, and the reason of a call's [Failure], whose key was erased.
const ReasonErased = "key_erased"

// Erase makes all that a durable kind stores for a key unreadable: its state, items, events, history, index entries,
// unique values, pending work and remembered answers. The handler is not called. The key need not exist any more, and a
// later message finds it empty. The bytes leave the nodes' files later, as docs/operate/erasing.md explains.
//
// The messages that the key has sent are still delivered, and a transaction that has locked it is decided first.
// Meanwhile, requests to the key fail with [ErrUnavailable], and messages to it are dropped. Waiting callers, and
// requests that are repeated with their ids, get [ErrRejected] with [ReasonErased]. That includes any transaction in
// which the key has taken part.
//
// Erase waits until the deadline of ctx, or for 10 s. After [ErrUnknownOutcome] the erasure may go on, but only a call
// that returns nil has completed it. It fails with [ErrNotExposed] through [Via]: use EraseKey of package node/client.
func Erase(ctx context.Context, n Node, k Kind, key string) error {
	if err := kindclient.CheckErasable(key); err != nil {
		return err
	}
	return backendOf(n).erase(ctx, k.Name, key)
}

func (m member) erase(ctx context.Context, kind, key string) error {
	k, err := kindclient.Open(ctx, m.system, kind)
	if err != nil {
		return err
	}
	err = k.Erase(ctx, key)
	destructive.LogCall(ctx, m.system, destructive.Line{Operation: "ringactor.Erase", Target: kind}, err)
	return err
}

func (*outsider) erase(_ context.Context, kind, _ string) error {
	return fmt.Errorf("%w: %w", ErrNotExposed, protocol.Invalid("only a node or an operator can erase a key of kind %q: use EraseKey of the client", kind))
}

func (h *Harness) erase(ctx context.Context, kind, key string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: the erasure of %s/%s has not begun: %w", ErrUnavailable, kind, key, err)
	}
	defer h.drive(ctx)()
	err := h.eraseIn(kind, &protocol.Erase{Action: protocol.Erase_ACTION_BEGIN, Key: key})
	for _, other := range harness.KindNames(h.local) {
		if err == nil && other < kind { // its keys come first in transactions, and remember their answers
			err = h.eraseIn(other, &protocol.Erase{Action: protocol.Erase_ACTION_BEGIN_COPIES, Key: key, OtherKind: kind})
		}
	}
	return err
}

func (h *Harness) eraseIn(kind string, begin *protocol.Erase) error {
	at, err := typed[*protocol.Erasing](h.local.Serve(kind, begin))
	if at.GetUnderWay() {
		h.advance(0)
		at, err = typed[*protocol.Erasing](h.local.Serve(kind, &protocol.Erase{Key: begin.GetKey(), OtherKind: begin.GetOtherKind()}))
	}
	if at.GetUnderWay() || at.GetWaitsFor() != "" {
		return kindclient.StillErasing(at.GetWaitsFor())
	}
	return err
}
