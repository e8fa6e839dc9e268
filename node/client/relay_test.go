package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func relaying(w http.ResponseWriter, _ *http.Request) {
	answer(w, 200, `{"type":"google.protobuf.Empty"}`)
}

func failingFor(code client.Code, reason string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		answer(w, code.HTTPStatus(), fmt.Sprintf(`{"code":%q,"message":"no","reason":%q}`, code, reason))
	}
}

func lackingTheRoute(w http.ResponseWriter, r *http.Request) {
	answer(w, 404, fmt.Sprintf(`{"code":"not_found","message":"no such path: %s"}`, r.URL.Path))
}

func TestViaTakesNoUnknownRouteForAMissingKey(t *testing.T) {
	lacking := serve(t, lackingTheRoute).URL
	failsByName(t, sendVia(t.Context(), connect(t, lacking), accounts.Kind), ringactor.ErrUnavailable, "doesn't know POST")
	is(t, sendVia(t.Context(), connect(t, serve(t, inTurn(cut, lackingTheRoute)).URL), accounts.Kind), ringactor.ErrUnknownOutcome)
	restarting := serve(t, inTurn(cut, func(w http.ResponseWriter, _ *http.Request) { answer(w, 200, `{}`) }))
	is(t, errorOf(byOwner.Lookup(t.Context(), ringactor.Via(connect(t, lacking, restarting.URL)), "Zed")), nil)
}

func sendVia(ctx context.Context, c *client.Client, k ringactor.Kind, options ...ringactor.RequestOption) error {
	_, err := ringactor.Request[proto.Message](ctx, ringactor.Via(c), k, "k", &emptypb.Empty{}, options...)
	return err
}

func TestViaRepeatsOnlyWhereThatIsSafe(t *testing.T) {
	durable, ordinary := accounts.Kind, ringactor.Actors("room", nil)
	refusing, hiding, lacking := failingFor(client.CodeRefused, "overdraft"), failingFor(client.CodeNotFound, relay.ReasonNotExposed), failingFor(client.CodeNotFound, relay.ReasonNoKind)
	for name, c := range map[string]struct {
		kind          ringactor.Kind
		first, second http.HandlerFunc
		asked         int32 // the second node
		want          error
	}{
		"lost":                       {durable, cut, relaying, 1, nil},
		"lost, to an ordinary actor": {ordinary, cut, relaying, 0, ringactor.ErrUnknownOutcome},
		"busy, to an ordinary actor": {ordinary, failing(client.CodeBusy), relaying, 1, nil},
		"an election":                {durable, failing(client.CodeNotLeader), inTurn(failing(client.CodeNotLeader), relaying), 2, nil},
		"refused":                    {durable, refusing, relaying, 0, errOverdraft},
		"lost and then refused":      {durable, cut, refusing, 1, ringactor.ErrUnknownOutcome},
		"lost and then not exposed":  {durable, inTurn(cut, hiding), hiding, 2, ringactor.ErrUnknownOutcome},
		"lost and then rejected":     {durable, cut, failing(client.CodeRejected), 1, ringactor.ErrRejected},
		"a defect":                   {durable, failing(client.CodeInternal), relaying, 0, ringactor.ErrUnknownOutcome},
		"the id may have expired":    {durable, failingFor(client.CodeUnknownOutcome, relay.ReasonTooOld), relaying, 0, ringactor.ErrUnknownOutcome},
		"a newer program exposes it": {durable, hiding, relaying, 1, nil},
		"no program exposes it":      {durable, hiding, lacking, 1, ringactor.ErrNotExposed},
		"no node has the kind":       {durable, lacking, lacking, 1, ringactor.ErrNotFound},
		"no such run":                {durable, failing(client.CodeNotFound), relaying, 0, ringactor.ErrNotFound},
		"over budget":                {durable, failingFor(client.CodeBusy, "over_budget"), relaying, 0, ringactor.ErrOverBudget},
		"a wrong token":              {durable, failing(client.CodeUnauthorized), failing(client.CodeUnauthorized), 1, client.CodeUnauthorized},
	} {
		second := serve(t, c.second)
		err := sendVia(t.Context(), connect(t, serve(t, c.first).URL, second.URL), c.kind)
		if !errors.Is(err, c.want) || second.asked.Load() != c.asked {
			t.Errorf("%s: got %v, want %v; the second node was asked %d times", name, err, c.want, second.asked.Load())
		}
		if errors.Is(err, ringactor.ErrUnknownOutcome) && (errors.Is(err, errOverdraft) || errors.Is(err, ringactor.ErrInvalid) || ringactor.RefusalReason(err) != "") {
			t.Errorf("%s: %v also says that it had no effect", name, err)
		}
	}
}

func TestViaKeepsItsIDAndOnlyTheFirstAttemptMayGoUnrecorded(t *testing.T) {
	calls, next := make(chan *relay.Call, 3), inTurn(cut, relaying)
	c := connect(t, freeport.Address(t), serve(t, func(w http.ResponseWriter, r *http.Request) {
		var request relay.Request
		_ = json.NewDecoder(r.Body).Decode(&request)
		calls <- request.Call
		next(w, r)
	}).URL)
	must(t, errors.Join(sendVia(t.Context(), c, accounts.Kind), sendVia(t.Context(), c, accounts.Kind, ringactor.WithRequestID("\xff\n"))))
	first, second, own := <-calls, <-calls, <-calls
	if len(first.ID) == 0 || string(first.ID) != string(second.ID) || !first.IsOnlyAttempt || second.IsOnlyAttempt || second.AgeMs == 0 {
		t.Errorf("the attempts are %+v and %+v", first, second)
	}
	if string(own.ID) != "\xff\n" || own.IsOnlyAttempt {
		t.Errorf("with the caller's id: %+v", own)
	}
}

func TestViaEndsWithItsContext(t *testing.T) {
	short, stop := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer stop()
	is(t, sendVia(short, connect(t, freeport.Address(t)), accounts.Kind), ringactor.ErrUnavailable, context.DeadlineExceeded)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := connect(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		cancel()
		silent(w, r)
	}).URL)
	is(t, sendVia(ctx, c, accounts.Kind), ringactor.ErrUnknownOutcome, context.Canceled)
	is(t, sendVia(ctx, c, accounts.Kind), ringactor.ErrUnavailable, context.Canceled)
}

func silent(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func TestViaLeavesASilentNode(t *testing.T) {
	await.Long(t)
	first := serve(t, silent)
	c := connect(t, first.URL, serve(t, relaying).URL)
	must(t, errors.Join(sendVia(t.Context(), c, accounts.Kind), sendVia(t.Context(), c, accounts.Kind)))
	same(t, first.asked.Load(), 1)
}
