package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

// Relayed contains what the handler needs to serve a kind to the clients of ringactor.Via. The server that wraps the
// handler checks their permission for the route and the kind in the path, and Transactions.Allow checks each message.
type Relayed struct {
	Reader      kindclient.Reader
	Renames     settings.Renames
	IDRetention time.Duration
	Workflow    settings.Workflow
	// Request sends a message to a key, with the request id of the client's call, and returns the answer.
	Request func(ctx context.Context, key string, message proto.Message, of *relay.Call) (proto.Message, error)
}

func (h *handler) serveRelayed(w http.ResponseWriter, r *http.Request, to target) *failure {
	return h.servePost(w, r, func(_ string, body []byte) ([]byte, *failure) {
		k, f := h.relayedKind(to.kind)
		if f != nil {
			return nil, f
		}
		var request relay.Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, failf(codeInvalid, "the body is no request of ringactor.Via: %.200s", err)
		}
		if string(request.Route()) != to.last || request.WaitMs < 1 || request.WaitMs > maxWait.Milliseconds() {
			return nil, failf(codeInvalid, "the request belongs to the route %s, and needs a wait_ms of 1 to %d", request.Route(), maxWait.Milliseconds())
		}
		ctx, cancel := waitUpTo(w, r, time.Duration(request.WaitMs)*time.Millisecond)
		defer cancel()
		answer, f := h.answerRelayed(r.WithContext(ctx), k, request)
		if f != nil {
			return nil, f
		}
		body, err := json.Marshal(answer)
		if err != nil {
			return nil, failf(codeInternal, "the answer can't be written: %v", err)
		}
		return body, nil
	}, relay.Waits)
}

func (h *handler) relayedKind(name string) (Kind, *failure) {
	k := h.kinds[name]
	if k.Relayed == nil {
		return k, failf(codeNotFound, "this server doesn't serve the kind %.70q to ringactor.Via: give the client the admin addresses of nodes that run it", name).because(relay.ReasonNoKind)
	}
	return k, nil
}

func (h *handler) answerRelayed(r *http.Request, k Kind, request relay.Request) (relay.Answer, *failure) {
	switch request.Route() {
	case relay.Calls:
		return h.relayCall(r, request.Call)
	case relay.Events:
		return k.relayEvents(r.Context(), request.Watch)
	default:
		answer, err := k.relayStates(r.Context(), request)
		return answer, relayedFailure(err)
	}
}

func (f *failure) because(reason string) *failure {
	f.Reason = reason
	return f
}

// relayedFailure is like [failureOf], but always keeps the reason, which the client needs to recognize errors such as
// ErrOverBudget. err may be nil.
func relayedFailure(err error) *failure {
	if err == nil {
		return nil
	}
	if cause, ok := errors.AsType[*partition.Error](err); ok {
		return failureOf(err).because(cause.Reason)
	}
	return failureOf(err)
}
