//go:build long

package admin_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// exchangeCoordination gets every documented answer of transactions, leases and locks.
func exchangeCoordination(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	shop := shoptest.Start(t)
	t.Run("prefixes", func(t *testing.T) { testTokensAreLimitedToPrefixes(t, shop) })
	t.Run("library", func(t *testing.T) { testLibraryOverHTTP(t, shop) })

	base := "http://" + shop.AdminAddress()
	first, second := shop.Lease("first").ID(), shop.Lease("second").ID()
	from := must(shop.Admin.ListConfig(t.Context(), client.ListOptions{}))(t).Revision
	fill := strings.NewReplacer("FIRST", fmt.Sprint(first), "SECOND", fmt.Sprint(second), "FROM", fmt.Sprint(from), "{id}", fmt.Sprint(first), "{name}", "a//../b")
	ask := func(base, line, body string, want int, code client.Code, header ...string) {
		t.Helper()
		operation, _, _ := strings.Cut(line, "?")
		method, path, _ := strings.Cut(fill.Replace(line), " ")
		r := request{method: method, path: path, body: fill.Replace(body), header: bearer(shoptest.AdminToken)}
		if len(header) > 0 {
			r.header[header[0]] = header[1]
		}
		judge(operation, base, r, want, code)
	}
	const txn, grant, claim, floor = `{"then":[{"put":"a","value":"","lease":FIRST},{"delete":"b"}]}`, `{"ttl_ms":60000}`, `{"lease":FIRST,"value":"me"}`, `{"floor":7}`
	for _, e := range []struct {
		line, body string
		want       int
		code       client.Code
	}{
		{"POST /v1/txn", txn, 200, ""},
		{"POST /v1/txn", `{"if":[{"key":"a","exists":false}],"then":[{"delete":"a"}]}`, 412, client.CodeConditionFailed},
		{"POST /v1/txn", `{"if":[{"key":"a","revision":1,"revision":2}],"then":[{"delete":"a"}]}`, 400, client.CodeInvalid},
		{"POST /v1/txn", `{"iff":[{"key":"a","revision":1}],"then":[{"delete":"a"}]}`, 400, client.CodeInvalid},
		{"POST /v1/txn", `{"then":[{"delete_prefix":""}]}`, 400, client.CodeInvalid},
		{"POST /v1/txn", `{"then":[{"put":"cluster$blocked/1","value":""}]}`, 400, client.CodeInvalid},
		{"POST /v1/txn", `{"then":[{"delete":"a"},{"put":"c","value":"","lease":1}]}`, 404, client.CodeLeaseEnded},
		{"GET /v1/changes?after=FROM&wait_ms=60000", "", 200, ""},
		{"GET /v1/changes?after=FROM&wait_ms=60001", "", 400, client.CodeInvalid},
		{"GET /v1/changes", "", 400, client.CodeInvalid},
		{"POST /v1/leases", grant, 201, ""},
		{"POST /v1/leases", `{"ttl_ms":10}`, 400, client.CodeInvalid},
		{"POST /v1/leases/{id}/keepalive", "", 200, ""},
		{"POST /v1/keepalive", `{"leases":[FIRST,1,0]}`, 200, ""},
		{"POST /v1/keepalive", `{"leases":[` + strings.Repeat("1,", 1000) + `1]}`, 400, client.CodeInvalid},
		{"POST /v1/locks/{name}", claim, 200, ""},
		{"POST /v1/locks/{name}", `{"lease":SECOND,"try":true}`, 409, client.CodeLocked},
		{"POST /v1/locks/{name}?wait_ms=1", `{"lease":SECOND,"number":3}`, 202, ""},
		{"POST /v1/locks/{name}", `{"lease":1}`, 404, client.CodeLeaseEnded},
		{"POST /v1/locks/{name}", `{}`, 400, client.CodeInvalid},
		{"GET /v1/locks", "", 200, ""},
		{"GET /v1/locks/{name}", "", 200, ""},
		{"GET /v1/leases", "", 200, ""},
		{"GET /v1/leases/{id}", "", 200, ""},
		{"DELETE /v1/locks/{name}", "", 400, client.CodeInvalid},
		{"DELETE /v1/locks/{name}?lease=SECOND&number=3", "", 204, ""},
		{"POST /v1/locks/{name}", `{"lease":SECOND,"number":3}`, 409, client.CodeClaimReleased},
		{"POST /v1/fencing/raise", floor, 200, ""},
		{"DELETE /v1/leases/{id}", "", 204, ""},
		{"DELETE /v1/leases/{id}", "", 404, client.CodeLeaseEnded},
		{"GET /v1/leases/{id}", "", 404, client.CodeLeaseEnded},
		{"POST /v1/leases/{id}/keepalive", "", 404, client.CodeLeaseEnded},
	} {
		ask(base, e.line, e.body, e.want, e.code)
	}

	failing := func(err error) string {
		return newWorld(t, withStub(func(context.Context) error { return err })).url
	}
	unknown, old, full := failing(coord.ErrUnknownOutcome), failing(coord.ErrUnsupported), failing(coord.ErrLimit)
	for line, body := range map[string]string{"POST /v1/txn": txn, "POST /v1/leases": grant, "POST /v1/locks/{name}": claim, "POST /v1/fencing/raise": floor, "POST /v1/keepalive": ""} {
		ask(unknown, line, "{}", 415, client.CodeMediaType, "Content-Type", "text/plain")
		ask(unknown, line, strings.Repeat(" ", 3<<20+64<<10+1), 413, client.CodeTooLarge)
		if body != "" {
			ask(unknown, line, body, 504, client.CodeUnknownOutcome)
			ask(old, line, body, 409, client.CodeUnsupported)
		}
		if body != "" && body != floor {
			ask(full, line, body, 422, client.CodeLimitExceeded)
		}
	}
	ask(unknown, "DELETE /v1/leases/{id}", "", 504, client.CodeUnknownOutcome)
	ask(unknown, "DELETE /v1/locks/{name}?lease=1", "", 504, client.CodeUnknownOutcome)
	ask(failing(coord.ErrHistoryLost), "GET /v1/changes?after=1", "", 410, client.CodeCursorLost)
}

func testTokensAreLimitedToPrefixes(t *testing.T, shop *shoptest.Shop) {
	ctx, base, root := t.Context(), "http://"+shop.AdminAddress(), shop.Admin.Coordination()
	foreign := shop.Lease("secret")
	from := must(shop.Admin.ListConfig(ctx, client.ListOptions{}))(t).Revision
	must(foreign.Put(ctx, "secret", []byte("secret")))(t)
	token := must(foreign.Lock(ctx, "secret"))(t).Token()
	worker := must(client.New(client.Config{Addresses: []string{base}, Token: shoptest.WorkerToken}))(t)
	defer worker.Close()
	own := must(worker.Coordination().Lease(ctx, time.Hour, "own"))(t)
	defer own.Close(ctx)
	must(own.Put(ctx, "jobs/1", nil))(t)
	must(own.Lock(ctx, "jobs/1"))(t)
	must(root.Txn(ctx, coord.Txn{Then: []coord.Op{coord.PutWithLease("secret/2", nil, own.ID())}}))(t)

	fill := strings.NewReplacer("FOREIGN", fmt.Sprint(foreign.ID()), "OWN", fmt.Sprint(own.ID()), "TOKEN", fmt.Sprint(token), "FROM", fmt.Sprint(from))
	expect := func(bearerToken string, want int, lines ...string) (last string) {
		t.Helper()
		for _, line := range lines {
			words := append(strings.SplitN(fill.Replace(line), " ", 3), "")
			res, body := request{method: words[0], path: words[1], body: words[2], header: bearer(bearerToken)}.do(t, base)
			if res.StatusCode != want || want < 300 && strings.Contains(body, "secret") {
				t.Errorf("%s: status %d, want %d: %s", line, res.StatusCode, want, body)
			}
			last = body
		}
		return last
	}
	reads := []string{
		"GET /v1/config/jobs/1", "GET /v1/config?prefix=jobs/", "GET /v1/config?prefix=jobs/&after=a&stale", "GET /v1/watch?prefix=jobs/&follow=false",
		"GET /v1/changes?prefix=jobs/&after=FROM", "GET /v1/locks?prefix=jobs/", "GET /v1/locks/jobs/1", "GET /v1/leases",
	}
	expect(shoptest.WorkerToken, 200, append(reads, "GET /v1/leases/OWN", "POST /v1/leases/OWN/keepalive", `PUT /v1/config/jobs/../secre {"value":""}`)...)
	expect(shoptest.WatcherToken, 200, reads...)
	expect(shoptest.WatcherToken, 403, `PUT /v1/config/jobs/1 {"value":""}`, `POST /v1/txn {"then":[{"delete":"jobs/1"}]}`, `POST /v1/leases {"ttl_ms":1000}`)
	expect(shoptest.WatcherToken, 404, "GET /v1/leases/OWN")
	expect(shoptest.WorkerToken, 403,
		"GET /v1/config/secret", `PUT /v1/config/secret {"value":""}`, "DELETE /v1/config/secret", "GET /v1/config", "GET /v1/config?prefix=jobs",
		"GET /v1/watch", "GET /v1/watch?key=secret", "GET /v1/watch?prefix=s", "GET /v1/changes?after=1", "GET /v1/locks", "GET /v1/locks/secret",
		`POST /v1/locks/secret {"lease":OWN}`, "DELETE /v1/locks/secret?lease=FOREIGN&number=1",
		`POST /v1/txn {"if":[{"key":"secret","value":"secret"}],"then":[{"delete":"jobs/1"}]}`,
		`POST /v1/txn {"if":[{"lock":"secret","token":TOKEN}],"then":[{"delete":"jobs/1"}]}`,
		`POST /v1/txn {"then":[{"delete":"jobs/1"},{"delete":"secret"}]}`, `POST /v1/txn {"then":[{"delete_prefix":"jobs"}]}`)
	expect(shoptest.WorkerToken, 404,
		"GET /v1/leases/FOREIGN", "DELETE /v1/leases/FOREIGN", "POST /v1/leases/FOREIGN/keepalive", `POST /v1/locks/jobs/2 {"lease":FOREIGN}`,
		`POST /v1/txn {"then":[{"put":"jobs/2","value":"","lease":FOREIGN}]}`)
	if got := expect(shoptest.WorkerToken, 200, `POST /v1/keepalive {"leases":[FOREIGN,OWN]}`); got != `{"ttl_ms":[0,3600000]}`+"\n" {
		t.Errorf("keep-alives of a foreign lease and an own one: %s", got)
	}
	must(root.Put(ctx, "hidden", []byte("secret")))(t)
	if got := expect(shoptest.WatcherToken, 200, "GET /v1/read?keys=hidden&keys=jobs/1"); !strings.Contains(got, "forbidden") || !strings.Contains(got, "entry") {
		t.Errorf("a foreign key and an own one: %s", got)
	}
	if entry := must(root.Get(ctx, "jobs/1"))(t); entry.Lease != own.ID() {
		t.Errorf("a refused request has changed %+v", entry)
	}
	shared := must(foreign.Lock(ctx, "jobs/shared"))(t)
	expect(shoptest.WorkerToken, 204, "DELETE /v1/locks/jobs/shared?lease=FOREIGN&number=2")
	must(root.Txn(ctx, coord.Txn{If: []coord.Condition{shared.Held(), coord.Exists("secret")}, Then: []coord.Op{coord.Delete("none")}}))(t)

	open := []string{"/v1/config", "/v1/read", "/v1/write", "/v1/watch", "/v1/changes", "/v1/txn", "/v1/leases", "/v1/keepalive", "/v1/locks", "/v1/kinds/openapi.json"}
	for _, route := range append(newWorld(t).server.Routes(), "GET /debug/pprof/heap") {
		_, path, _ := strings.Cut(route, " ")
		if !slices.ContainsFunc(open, func(p string) bool { return strings.HasPrefix(path, p) }) && route != "POST /v1/join/{id}" {
			expect(shoptest.WorkerToken, 403, route)
		}
	}

	var audit string
	shop.Until("the audit stream has the transaction", func() bool {
		audit = string(must(os.ReadFile(shop.AuditFile))(t))
		return strings.Contains(audit, `"detail":"put \"jobs/1\""`)
	})
	if strings.Contains(audit, "keepalive") {
		t.Errorf("the audit stream lacks the keys of a transaction, or has keep-alives:\n%s", audit)
	}
}

func testLibraryOverHTTP(t *testing.T, shop *shoptest.Shop) {
	ctx, c := t.Context(), shop.Admin.Coordination()
	big := make([]byte, 64<<10)
	for i := range 20 { // more than a page
		must(c.Put(ctx, fmt.Sprintf("lib/%02d", i), big))(t)
	}
	entries, revision, err := c.List(ctx, "lib/")
	if err != nil || len(entries) != 20 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
	var readers sync.WaitGroup
	for i := range 100 { // they share requests, and each gets its own result
		readers.Go(func() {
			key, want := fmt.Sprintf("lib/%02d", i), []error{nil, coord.ErrNotFound, coord.ErrInvalid}[min(i/20, 2)]
			if i >= 40 {
				key += "\xff"
			}
			if entry, err := c.Get(ctx, key); !errors.Is(err, want) || err == nil && (entry.Key != key || len(entry.Value) != len(big)) {
				t.Errorf("%q: got %q, %v", key, entry.Key, err)
			}
		})
	}
	readers.Wait()
	holder, waiter := shop.Lease("holder"), shop.Lease("waiter")
	lock := must(holder.Campaign(ctx, "lib/leader", []byte{0xff}))(t)
	if leader := must(c.Leader(ctx, "lib/leader"))(t); leader.Token != lock.Token() || string(leader.Value) != "\xff" {
		t.Errorf("the leader is %+v", leader)
	}
	if _, err := waiter.TryLock(ctx, "lib/leader"); !errors.Is(err, coord.ErrLocked) || !errors.Is(err, client.CodeLocked) {
		t.Errorf("a lock that is held: %v", err)
	}
	next := make(chan *coord.Lock)
	go func() {
		lock, _ := waiter.Lock(ctx, "lib/leader")
		next <- lock
	}()
	must(holder.Put(ctx, "lib/holder", nil))(t)
	must(0, holder.Close(ctx))(t)
	if got := await.Value(t, next); got.Token() <= lock.Token() {
		t.Errorf("token %d follows %d", got.Token(), lock.Token())
	}
	_, err = c.Txn(ctx, coord.Txn{If: []coord.Condition{coord.Exists("lib/00"), lock.Held()}, Then: []coord.Op{coord.DeletePrefix("lib/")}})
	if failed, ok := errors.AsType[*coord.ConditionError](err); !ok || failed.Index != 1 {
		t.Errorf("a stale token: %v", err)
	}
	var seen []string
	for update, err := range c.Watch(ctx, "lib/", revision) {
		change := must(update, err)(t).Changes[0]
		if seen = append(seen, fmt.Sprint(change.Key, " ", change.Lease == holder.ID(), change.Deleted)); change.Deleted {
			break
		}
	}
	if want := []string{"lib/holder true false", "lib/holder false true"}; !slices.Equal(seen, want) {
		t.Errorf("the watch saw %q, want %q", seen, want)
	}
}
