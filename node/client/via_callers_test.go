//go:build long

package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/baggage"

	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type (
	feeInCents  struct{ Cents int }
	feeAsAmount struct{ Amount int }
)

func defineFees[F any](fee F) (*ringactor.Typed[F], *ringactor.Method[F, F, F], *ringactor.TypedEvent[F]) {
	k := ringactor.Define[F]("account", ringactor.Replicas(1), ringactor.Partitions(2))
	ringactor.DefineItems[string, []F](k, "past")
	charged := ringactor.DefineEvent[F](k, "Charged").Expose()
	return k, ringactor.Handle(k, "Charge", func(t *ringactor.Turn, state *F, in F) (F, error) {
		*state = in
		charged.Publish(t, fee)
		return fee, nil
	}).Expose(), charged
}

func TestTheNodesKnowWhatAServiceSends(t *testing.T) {
	fees, charge, _ := defineFees(feeAsAmount{7})
	who := ringactor.Handle(fees, "Who", func(t *ringactor.Turn, _ *feeAsAmount, _ int) (string, error) {
		for range 1001 {
			t.Logger().Debug("asked")
		}
		return t.Principal() + " for " + t.Baggage("tenant"), nil
	}).Expose()
	tenantOf := ringactor.DefineActivity[int, string]("TenantOf")
	flow := workflow.Define("letter", func(w *workflow.Run, _ int) (string, error) { return workflow.Do(w, tenantOf, 0).Get() }, workflow.ExposeOnly("Execute"))
	s := service{shop: shoptest.StartWithKind(t, fees.Kind, flow.With(ringactor.Replicas(1), tenantOf.Implement(func(ctx context.Context, _ string, _ int) (string, error) {
		return baggage.FromContext(ctx).Member("tenant").Value(), nil
	})))}
	s.cluster = ringactor.Via(s.client(t, shoptest.ServiceToken))
	ctx := ringactor.WithPrincipal(callctx.WithBaggage(t.Context(), "tenant=acme"), "ann")
	s.shop.Until("the kinds serve", func() bool {
		return errors.Join(errorOf(who.Request(ctx, s.shop, "a", 0)), errorOf(flow.Execute(ctx, s.shop, "first", 0))) == nil
	})

	t.Run("its context", func(t *testing.T) {
		same(t, shown(flow.Execute(ctx, s.cluster, "a", 0)), "acme")
		same(t, shown(who.Request(ctx, s.shop, "a", 0)), "ann for acme")
		same(t, shown(who.Request(ctx, s.cluster, "a", 0)), "service for acme")
		a, b, c := who.On("a", 0), who.On("b", 0), who.On("d", 0)
		must(t, ringactor.Transact(ctx, s.cluster, a, b, c))
		same(t, a.Result()+b.Result()+c.Result(), strings.Repeat("service for acme", 3))
		answer, err := s.shop.Admin.Call(ctx, client.Call{Kind: "account", Key: "a", Message: "Who", Body: []byte("0")})
		same(t, shown(strings.TrimSpace(string(answer)), err), `"alice for acme"`)
		same(t, s.hasCounted(t, "rivven_durable_log_lines_dropped_total"), true)
	})
	t.Run("its types", func(t *testing.T) {
		_, old, charged := defineFees(feeInCents{})
		failsByName(t, errorOf(old.Request(ctx, s.cluster, "a", feeInCents{500})), ringactor.ErrInvalid, "has the field Cents")
		failsByName(t, ringactor.Transact(ctx, s.cluster, old.On("a", feeInCents{500}), who.On("d", 0)), ringactor.ErrInvalid, "has the field Cents")
		failsByName(t, errorOf(old.Request(ctx, s.cluster, "a", feeInCents{})), ringactor.ErrUnknownOutcome, "has the field Amount")
		failsByName(t, errorOf(firstOf(charged.Watch(ctx, s.cluster, "a"))), ringactor.ErrUnreadable, "has the field Amount")
		for writer, isTaken := range map[string]bool{"": true, "a/bc": false} { // a client of 0.5 names no writer
			step := relay.Step{Kind: "account", Key: "a", Message: relay.Message{Type: old.Name(), Value: []byte(`{"Cents":5}`), Writer: writer}}
			same(t, errorOf(s.shop.Admin.Relay(ctx, relay.Request{Kind: "account", Call: &relay.Call{Steps: relay.Steps{step}}})) == nil, isTaken)
		}
	})
	t.Run("its ids", func(t *testing.T) {
		id := ringactor.WithRequestID("1")
		must(t, errorOf(charge.Request(ctx, s.shop, "a", feeAsAmount{1}, id)))
		must(t, errorOf(charge.Request(ctx, s.cluster, "a", feeAsAmount{1}, id)))
		same(t, s.hasCounted(t, "rivven_durable_reused_ids_total"), false)
		for _, n := range []ringactor.Node{s.shop, s.cluster} {
			first, err := charge.Request(ctx, n, "a", feeAsAmount{2}, id)
			failsByName(t, err, ringactor.ErrRequestIDReused, "another input")
			same(t, first, feeAsAmount{7})
		}
		same(t, s.hasCounted(t, "rivven_durable_reused_ids_total"), true)

		other := json.RawMessage(`{"Amount":2}`)
		reply, err := s.shop.Admin.Call(ctx, client.Call{Kind: "account", Key: "a", Message: "Charge", Body: other, RequestID: "1"})
		failsByName(t, err, client.CodeRequestIDReused, "another input")
		same(t, string(reply), `{"Amount":7}`)

		must(t, ringactor.TransactWithID(ctx, s.cluster, "2", charge.On("a", feeAsAmount{1})))
		step := charge.On("a", feeAsAmount{2})
		failsByName(t, ringactor.TransactWithID(ctx, s.cluster, "2", step), ringactor.ErrRequestIDReused, "another input")
		same(t, step.Result(), feeAsAmount{7})
		steps := []client.Step{{Kind: "account", Key: "a", Message: "Charge", Body: other}}
		replies, err := s.shop.Admin.Transact(ctx, client.Transaction{Steps: steps, RequestID: "2"})
		failsByName(t, err, client.CodeRequestIDReused, "another input")
		same(t, fmt.Sprintf("%s", replies), `[{"Amount":7}]`)
	})
	t.Run("the ids of an actor", func(t *testing.T) {
		system := s.shop.System()
		call := &router.Call{Message: charge.Message(feeAsAmount{2}), ID: "1"}
		answer, err := system.Root.RequestFuture(fees.PID("a"), call, time.Minute).Result()
		must(t, err)
		failed, ok := answer.(*ringactor.Failed)
		same(t, ok, true)
		failsByName(t, failed.AsError(), ringactor.ErrRequestIDReused, "another input")
		first, _ := charge.Result(ringactor.FirstReply(failed.AsError()))
		same(t, first, feeAsAmount{7})
	})
	t.Run("an import", func(t *testing.T) {
		const lines = `{"key":"i","state":{"value":{"amount":1}}}
{"key":"j","state":{"value":{"Cent":500}}}
{"key":"k","state":{"value":{"Cent":5}},"collections":[{"name":"past","type":"go.Value","items":[{"name":"x","value":[{"Sum":1}]}]}]}`
		store := func(text string, choice client.OnUnknown) string {
			done, unknown, err := s.shop.Admin.Durable("account").ImportWith(ctx, strings.NewReader(text), client.ImportOptions{}, choice)
			return shown(fmt.Sprint(done.Imported, unknown), err)
		}
		same(t, strings.Contains(store(lines, client.RefuseUnknown), `line 2: the kind doesn't know the field "Cent" in the state`), true)
		same(t, store(lines, client.KeepUnknown), `3 [{"Cent" in the state 2} {"Sum" in the collection past 3}]`)
		same(t, store(`{"key":"l","state":{"value":{"Cent":5}}}`, client.KeepUnknown), `1 [{"Cent" in the state 1}]`)
		same(t, store(`{"key":"m","state":{"value":{"Amount":5}}}`, client.RefuseUnknown), "1 []")
	})
}

// hasCounted reports whether a counter of the kind "account" is above 0.
func (s service) hasCounted(t *testing.T, metric string) bool {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/metrics", nil)
	r.Header.Set("Authorization", "Bearer "+shoptest.AdminToken)
	s.proxy().ServeHTTP(w, r)
	for line := range strings.Lines(w.Body.String()) {
		if strings.HasPrefix(line, metric) && strings.Contains(line, `kind="account"`) {
			return !strings.HasSuffix(line, " 0\n")
		}
	}
	t.Fatalf("there is no %s", metric)
	return false
}
