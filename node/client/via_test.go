//go:build long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// service is a program outside of the cluster.
type service struct {
	shop    *shoptest.Shop
	cluster ringactor.Node
}

// insistent repeats a request that was refused after an attempt without an answer. The client rightly calls that
// outcome unknown, and on a busy machine any first answer may take longer than the client waits.
type insistent struct{ *client.Client }

func (c insistent) Relay(ctx context.Context, request relay.Request) (answer *relay.Answer, err error) {
	for range 10 {
		attempt := request
		if request.Call != nil {
			attempt.Call = new(*request.Call) // the client changes it
		}
		answer, err = c.Client.Relay(ctx, attempt)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != client.CodeUnknownOutcome || !strings.Contains(e.Message, "a later one has failed") {
			break
		}
	}
	return answer, err
}

func newService(t *testing.T, ofLetters ...ringactor.KindOption) service {
	s := service{shop: shoptest.StartWithKind(t, accounts.Kind, echoes, letters.With(ringactor.Replicas(1)).With(ofLetters...))}
	s.cluster = ringactor.Via(insistent{s.client(t, shoptest.ServiceToken, freeport.Address(t))})
	s.shop.Until("the indexes are ready", func() bool {
		return errors.Join(errorOf(byOwner.Lookup(t.Context(), s.shop, "x")), errorOf(byCents.Count(t.Context(), s.shop)),
			errorOf(letters.Page(t.Context(), s.shop, 1, workflow.Filter{})), errorOf(set.Request(t.Context(), s.shop, "zed", account{Owner: "Zed"}))) == nil
	})
	return s
}

// client returns a client that tries other addresses before that of the node.
func (s service) client(t *testing.T, token string, others ...string) *client.Client {
	c, err := client.New(client.Config{Addresses: append(others, s.shop.AdminAddress()), Token: token})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func (s service) proxy() http.Handler {
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.shop.AdminAddress()})
}

// losing returns a cluster whose first node handles requests, and fails before it answers them.
func (s service) losing(t *testing.T) ringactor.Node {
	return ringactor.Via(s.client(t, shoptest.ServiceToken, serve(t, func(w http.ResponseWriter, r *http.Request) {
		s.proxy().ServeHTTP(httptest.NewRecorder(), r)
		cut(w, r)
	}).URL))
}

func TestAServiceCallsWithTheAppsDefinitions(t *testing.T) {
	s := newService(t)
	t.Run("requests", s.requests)
	t.Run("transactions", s.transactions)
	t.Run("indexes and scans", s.indexes)
	t.Run("events", s.events)
	t.Run("workflows", s.workflows)
	t.Run("refused starts", s.refusedStarts)
	t.Run("a refusal after a late answer", s.lateRefusal)
	t.Run("the header of errors", s.codeHeader)
	t.Run("queries and updates", s.updates)
	t.Run("protobuf", s.protobuf)
	t.Run("what is not exposed", s.hidden)
	t.Run("tokens", s.tokens)
	t.Run("request ids", s.ids)
	t.Run("another version", s.otherVersion)
}

func (s service) requests(t *testing.T) {
	ctx := t.Context()
	same(t, shown(add.Request(ctx, s.cluster, "../ä b", 5)), "5")
	same(t, shown(add.Request(ctx, s.losing(t), "../ä b", 5)), "10")
	for _, n := range []ringactor.Node{s.cluster, s.shop} {
		same(t, shown(add.Request(ctx, n, "../ä b", 1, ringactor.WithRequestID("once"))), "11")
		_, err := add.Request(ctx, n, "poor", -1)
		is(t, err, ringactor.ErrRefused, errOverdraft)
		if e, ok := errors.AsType[*ringactor.Error](err); !ok || e.Reason != "overdraft" || e.Message != "there is too little money" {
			t.Errorf("the refusal is %#v", e)
		}
		is(t, errorOf(share.Request(ctx, n, "poor", 0)), ringactor.ErrPanicked)
		is(t, errorOf(add.Request(ctx, n, "\xff", 1)), ringactor.ErrInvalid)
		is(t, errorOf(set.Request(ctx, n, "big", account{Notes: strings.Repeat("x", 1<<20)})), ringactor.ErrTooLarge)
		same(t, byOwner.Violated(errorOf(set.Request(ctx, n, "twin", account{Owner: "Zed"}))), true)
	}
}

func (s service) transactions(t *testing.T) {
	ctx := t.Context()
	bob, ann := add.On("bob", 7), add.On("ann", 3)
	must(t, ringactor.Transact(ctx, s.losing(t), bob, ann))
	same(t, [2]int{bob.Result(), ann.Result()}, [2]int{7, 3})
	is(t, ringactor.Transact(ctx, s.cluster, ann, add.On("bob", -8)), errOverdraft)
	must(t, ringactor.TransactWithID(ctx, s.cluster, "t", ann))
	is(t, ringactor.TransactWithID(ctx, s.cluster, "t", ann, bob), ringactor.ErrInvalid)
	same(t, shown(share.Request(ctx, s.cluster, "ann", 1)), "6")
}

func (s service) indexes(t *testing.T) {
	ctx, rich := t.Context(), ringactor.AtLeast(1000)
	for i, key := range []string{"i/d", "i/b", "i/e", "i/a", "i/c"} { // a scan needs several pages for them
		must(t, errorOf(set.Request(ctx, s.cluster, key, account{Cents: 1000 + i, Notes: strings.Repeat("x", 40<<10)})))
	}
	var keys []string
	for found, err := range byCents.Find(ctx, s.cluster, rich, ringactor.Descending()) {
		keys = append(keys, shown(found.Key, err))
	}
	for found, err := range accounts.Scan(ctx, s.cluster, ringactor.Prefix("i/")) {
		keys = append(keys, shown(found.State.Cents, err))
	}
	same(t, fmt.Sprint(keys), "[i/c i/a i/e i/b i/d 1003 1001 1004 1000 1002]")
	page, err := byCents.Page(ctx, s.cluster, 2, rich)
	must(t, err)
	for _, n := range []ringactor.Node{s.cluster, s.shop} {
		same(t, shown(byCents.Count(ctx, n, rich, ringactor.AfterCursor(page.Next))), "3")
	}
	same(t, shown(byOwner.Lookup(ctx, s.cluster, "Zed")), "zed")
	same(t, shown(byOwner.Lookup(ctx, s.cluster, "nobody")), "")
}

func (s service) events(t *testing.T) {
	ctx := t.Context()
	cursor, err := ringactor.CurrentCursor(ctx, s.cluster, accounts.Kind)
	must(t, errors.Join(err, errorOf(add.Request(ctx, s.cluster, "eve", 1)), errorOf(add.Request(ctx, s.cluster, "eve", 2))))
	first, err := firstOf(ringactor.WatchKind(ctx, s.cluster, accounts.Kind, ringactor.Since(cursor)))
	same(t, shown(first.Message, err), "go.account.Added 1")
	second, err := firstOf(added.Watch(ctx, s.losing(t), "eve", ringactor.Since(first.Cursor())))
	same(t, shown(second.Value, err), "2")
	is(t, errorOf(firstOf(added.Watch(ctx, s.cluster, "eve", ringactor.Since("junk")))), ringactor.ErrInvalid)
	ctx, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	is(t, errorOf(firstOf(added.Watch(ctx, s.cluster, "quiet"))), context.DeadlineExceeded)
}

func (s service) workflows(t *testing.T) {
	ctx := t.Context()
	run, err := letters.Start(ctx, s.losing(t), "a", "yours, ")
	must(t, errors.Join(err, sign.Send(ctx, run, "Ann")))
	same(t, shown(run.Result(ctx)), "yours, Ann")
	is(t, errorOf(letters.Start(ctx, s.cluster, "a", "other")), workflow.ErrConflict)
	is(t, errorOf(letters.Run(s.cluster, "none").Result(ctx)), ringactor.ErrNotFound)
	run, err = letters.Start(ctx, s.cluster, "empty", "")
	must(t, err)
	is(t, errorOf(run.Result(ctx)), errOverdraft, &workflow.Error{Reason: "overdraft"})
	failed, err := firstOf(letters.List(ctx, s.cluster, workflow.Filter{Phase: workflow.Failed}))
	same(t, shown(failed.ID, err), "empty")
}

func (s service) refusedStarts(t *testing.T) {
	ctx, large := t.Context(), strings.Repeat("x ", 300<<10)
	must(t, errorOf(letters.Start(ctx, s.shop, "taken", "first")))
	for _, n := range []ringactor.Node{ringactor.Via(insistent{s.shop.Admin}), s.shop} {
		for _, w := range []*workflow.Workflow[string, string]{letters, letters.Using(workflow.Delay(time.Hour))} {
			is(t, errorOf(w.Start(ctx, n, "taken", "other")), workflow.ErrConflict, ringactor.ErrRefused)
			is(t, errorOf(w.Execute(ctx, n, "taken", "other")), workflow.ErrConflict, ringactor.ErrRefused)
			is(t, w.Schedule(ctx, n, "taken", "0 0 1 1 *", "x"), workflow.ErrConflict, ringactor.ErrRefused)
			is(t, errorOf(w.Start(ctx, n, "large", large)), ringactor.ErrTooLarge, ringactor.ErrRefused, &workflow.Error{Reason: "too_large"})
			is(t, errorOf(w.Execute(ctx, n, "large", large)), ringactor.ErrTooLarge, ringactor.ErrRefused)
		}
		_, err := letters.Execute(ctx, n, "fails", "")
		is(t, err, errOverdraft)
		same(t, errors.Is(err, ringactor.ErrRefused), false) // the run has started
	}
}

func (s service) lateRefusal(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, errorOf(letters.Start(ctx, s.shop, "late", "first")))
	silent := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		s.proxy().ServeHTTP(httptest.NewRecorder(), r)
		<-r.Context().Done()
	}).URL
	is(t, errorOf(letters.Start(ctx, ringactor.Via(s.client(t, shoptest.ServiceToken, silent)), "late", "other")), ringactor.ErrUnknownOutcome)
	is(t, errorOf(letters.Start(ctx, ringactor.Via(insistent{s.client(t, shoptest.ServiceToken, silent)}), "late", "other")), workflow.ErrConflict)
}

func (s service) codeHeader(t *testing.T) {
	for want, h := range map[string]http.Handler{"unauthorized": s.proxy(), "not_found": ringactor.Handler(s.shop, accounts.Kind)} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+s.shop.AdminAddress()+"/v1/status", nil))
		same(t, w.Header().Get("Rivven-Code"), want)
	}
}

func (s service) updates(t *testing.T) {
	ctx := t.Context()
	is(t, errorOf(draft.Ask(ctx, letters.Run(s.losing(t), "u"), struct{}{})), ringactor.ErrNotFound) // a lost read changes nothing
	same(t, shown(amend.Send(ctx, letters.OrStart("a").Run(s.losing(t), "u"), "b")), "ab")
	same(t, shown(amend.Send(ctx, letters.Run(s.losing(t), "u"), "c")), "abc")
	is(t, errorOf(amend.Send(ctx, letters.Run(s.losing(t), "u"), "")), ringactor.ErrRejected, errOverdraft)
	failsByName(t, shred.Send(ctx, letters.OrStart("a").Run(s.cluster, "u"), ""), ringactor.ErrNotExposed, "Shred")
	same(t, shown(draft.Ask(ctx, letters.Run(s.cluster, "u"), struct{}{})), "abc")

	front := serve(t, inTurn(s.proxy().ServeHTTP, failing(client.CodeInvalid)))
	is(t, errorOf(letters.Using(workflow.Delay(time.Hour)).Execute(ctx, ringactor.Via(s.client(t, shoptest.ServiceToken, front.URL)), "v", "x")), ringactor.ErrUnknownOutcome)
}

func (s service) hidden(t *testing.T) {
	ctx, c := t.Context(), s.client(t, shoptest.ServiceToken)
	run, err := letters.Start(ctx, s.cluster, "safe", "x")
	must(t, err)
	kill := ringactor.Declare[struct{}, struct{}](ringactor.Define[int]("letter"), "Kill")
	for name, err := range map[string]error{
		"Kill":       run.Kill(ctx),
		`"Kill"`:     ringactor.Transact(ctx, s.cluster, add.On("hal", 1), kill.On("safe", struct{}{})),
		"Status":     errorOf(run.Status(ctx)),
		"Shred":      shred.Send(ctx, run, ""),
		"Schedule":   letters.Schedule(ctx, s.cluster, "daily", "0 0 * * *", "x"),
		`"Schedule"`: letters.Scheduled(s.cluster, "daily").Pause(ctx, ""),
		`"Seize"`:    errorOf(seize.Request(ctx, s.cluster, "zed", 0)),
		`"Checked"`:  errorOf(firstOf(checked.Watch(ctx, s.cluster, ""))),
		"tally":      errorOf(ringactor.Apply[*emptypb.Empty](ctx, s.cluster, ringactor.Machine("tally", nil), "", &emptypb.Empty{})),
	} {
		failsByName(t, err, ringactor.ErrNotExposed, name)
		is(t, err, ringactor.ErrInvalid)
	}
	for _, name := range []string{"Kill", "go.letter.Kill", "Await"} {
		failsByName(t, errorOf(c.Call(ctx, client.Call{Kind: "letter", Key: "safe", Message: name})), client.CodeNotFound, name)
		failsByName(t, errorOf(c.Transact(ctx, client.Transaction{Steps: []client.Step{{Kind: "letter", Key: "safe", Message: name}}})), client.CodeNotFound, name)
	}
	own := connect(t, serve(t, ringactor.Handler(s.shop, letters.Kind, accounts.Kind).ServeHTTP).URL)
	failsByName(t, errorOf(own.Call(ctx, client.Call{Kind: "letter", Key: "safe", Message: "Kill"})), client.CodeNotFound, "Kill")
	failsByName(t, errorOf(byCents.Count(ctx, ringactor.Via(own))), ringactor.ErrNotFound, "admin addresses")
	same(t, shown(share.Request(ctx, s.cluster, "hal", 1)), "0")

	operator := ringactor.Via(s.shop.Admin)
	run = letters.Run(operator, "safe")
	status, err := run.Status(ctx)
	same(t, shown(status.Phase, err), "running")
	must(t, errors.Join(run.Kill(ctx), letters.Schedule(ctx, operator, "yearly", "0 0 1 1 *", "x")))
	must(t, letters.Scheduled(operator, "yearly").Pause(ctx, "later"))
	schedule, err := firstOf(letters.Schedules(ctx, s.cluster))
	same(t, shown(schedule.Note, err), "later")
	is(t, errorOf(run.Result(ctx)), workflow.ErrKilled)
	is(t, errorOf(seize.Request(ctx, operator, "zed", 0)), ringactor.ErrNotExposed)
}

func (s service) tokens(t *testing.T) {
	ctx, caller, clerk := t.Context(), ringactor.Via(s.client(t, shoptest.CallerToken)), ringactor.Via(s.client(t, shoptest.ClerkToken))
	start := ringactor.Declare[string, struct{}](ringactor.Define[int]("letter"), "Start")
	failsByName(t, errorOf(add.Request(ctx, clerk, "tom", 1)), client.CodeForbidden, "Add")
	failsByName(t, ringactor.Transact(ctx, caller, start.On("tom", "x"), add.On("tom", 1)), client.CodeForbidden, "Add")
	failsByName(t, errorOf(letters.Page(ctx, caller, 1, workflow.Filter{})), client.CodeForbidden, "--read-states")
	failsByName(t, errorOf(byCents.Count(ctx, caller)), client.CodeForbidden, "cents")
	is(t, errorOf(firstOf(added.Watch(ctx, caller, ""))), client.CodeForbidden)
	is(t, errorOf(add.Request(ctx, ringactor.Via(s.client(t, "wrong")), "tom", 1)), client.CodeUnauthorized, ringactor.ErrInvalid)
	same(t, shown(byOwner.Lookup(ctx, clerk, "Zed")), "zed")
	same(t, shown(share.Request(ctx, s.cluster, "tom", 1)), "0")
}

func (s service) ids(t *testing.T) {
	read := func(call relay.Call) string {
		call.ID, call.Steps = []byte("id"), relay.Steps{{Kind: "account", Key: "ida", Message: relay.Message{Type: share.Name(), Value: []byte("1")}}}
		must(t, errorOf(add.Request(t.Context(), s.cluster, "ida", 1)))
		answer, err := s.shop.Admin.Relay(t.Context(), relay.Request{Kind: "account", Call: &call})
		if f, ok := errors.AsType[*relay.Failure](err); ok {
			return f.Reason
		}
		return string(answer.Value)
	}
	same(t, read(relay.Call{IsOnlyAttempt: true}), "1")
	same(t, read(relay.Call{}), "2") // the first read was not stored, but this one is
	same(t, read(relay.Call{IsOnlyAttempt: true}), "2")
	same(t, read(relay.Call{AgeMs: 300_000}), "2")
	same(t, read(relay.Call{AgeMs: 300_001}), relay.ReasonTooOld)
}

// The messages of an echo are strings, and were bytes in an earlier version.
var echoes = ringactor.Durable("echo", func(_ *ringactor.Turn, _ *emptypb.Empty, m proto.Message) (proto.Message, error) { return m, nil },
	ringactor.Replicas(1), ringactor.Renamed("google.protobuf.BytesValue", "google.protobuf.StringValue"),
	ringactor.Expose[*wrapperspb.StringValue, *wrapperspb.StringValue](), ringactor.Expose[*wrapperspb.BoolValue, *emptypb.Empty]())

func (s service) protobuf(t *testing.T) {
	ctx, cluster := t.Context(), ringactor.Via(s.shop.Admin)
	for _, sent := range []proto.Message{wrapperspb.String("new"), wrapperspb.Bytes([]byte("old"))} {
		step := ringactor.On[proto.Message](echoes, "k", sent)
		got, err := ringactor.Request[proto.Message](ctx, cluster, echoes, "k", sent)
		must(t, errors.Join(err, ringactor.Transact(ctx, cluster, step)))
		same(t, proto.Equal(got, sent) && proto.Equal(step.Result(), sent), true)
	}
	failsByName(t, errorOf(ringactor.Request[proto.Message](ctx, cluster, echoes, "k", wrapperspb.Bool(true))), ringactor.ErrUnknownOutcome, "exposes it as")
}

func (s service) otherVersion(t *testing.T) {
	type newer struct{ Cents, Limit int }
	ctx, kind := t.Context(), ringactor.Define[newer]("account")
	must(t, errorOf(ringactor.Declare[newer, bool](kind, "Set").Request(ctx, s.cluster, "newer", newer{2, 9})))
	failsByName(t, errorOf(ringactor.Declare[string, int](kind, "Add").Request(ctx, s.cluster, "newer", "one")), ringactor.ErrInvalid, "Add")
	same(t, shown(share.Request(ctx, s.cluster, "newer", 1)), "2")
	byLimit := ringactor.Index(kind, "limit", func(a *newer) ringactor.Tuple { return ringactor.Values(a.Limit) })
	failsByName(t, errorOf(byLimit.Count(ctx, s.cluster)), ringactor.ErrIndexNotReady, "limit")
}

func TestAServiceWaitsForLongerThanTheKindKeepsIDs(t *testing.T) {
	await.Long(t)
	s := newService(t, ringactor.RequestIDRetention(24*time.Second)) // a stall of a sixth of it ends the wait
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	run, err := letters.Start(ctx, s.shop, "slow", "at ")
	must(t, err)
	pass := s.proxy().ServeHTTP
	front := serve(t, inTurn(pass, pass, pass, pass, func(w http.ResponseWriter, r *http.Request) { // the waits take 3, 8, 8 and 8 seconds
		is(t, sign.Send(ctx, run, "last"), nil)
		pass(w, r)
	}))
	c, err := client.New(client.Config{Addresses: []string{front.URL}, Token: shoptest.ServiceToken})
	must(t, err)
	defer c.Close()
	same(t, shown(letters.Run(ringactor.Via(c), "slow").Result(ctx)), "at last")
}
