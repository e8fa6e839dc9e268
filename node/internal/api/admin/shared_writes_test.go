package admin_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// writeAll sends writes in one request, and returns the code of each.
func (w *world) writeAll(t *testing.T, writes ...string) []client.Code {
	t.Helper()
	_, body := request{
		method: "POST", path: "/v1/write", body: `{"writes":[` + strings.Join(writes, ",") + `]}`, header: map[string]string{"Authorization": "Bearer secret"},
	}.do(t, w.url)
	var answer coordwire.WriteResults[client.Error]
	if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.Results) != len(writes) {
		t.Fatalf("%s: %v", body, err)
	}
	codes := make([]client.Code, len(writes))
	for _, result := range answer.Results {
		if codes[result.Index] = "ok"; result.Error != nil {
			codes[result.Index] = result.Error.Code
		}
	}
	return codes
}

func TestSharedWritesHaveTheirOwnResultsAndAuditLines(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit")
	audit := must(access.OpenAudit(file, zap.NewNop(), actors.NoMetrics))(t)
	w := newWorld(t, withTokens(t, "keys:jobs/ worker secret\n"), func(c *admin.Config) { c.Audit = audit },
		withStub(func(context.Context) error { panic("a defect") }))
	cases := []struct{ write, code, audited string }{
		{`{"key":"jobs/a","put":{"value":"x"}}`, "ok", "PUT /v1/config/jobs%2Fa "},
		{`{"key":"jobs/b","put":{"value":"x","revision":9}}`, "revision_mismatch", "PUT /v1/config/jobs%2Fb "},
		{`{"key":"jobs/c","put":{}}`, "invalid", "PUT /v1/config/jobs%2Fc "},
		{`{"key":"..","put":{"value":"x"}}`, "forbidden", "PUT /v1/config/%2E%2E "},
		{`{"key":"jobs/d","delete":{}}`, "ok", "DELETE /v1/config/jobs%2Fd "},
		{`{"key":"jobs/e","delete":{"revision":9}}`, "revision_mismatch", "DELETE /v1/config/jobs%2Fe?revision=9 "},
		{`{"txn":{"then":[{"delete":"other"}]}}`, "forbidden", `POST /v1/txn delete "other"`},
		{`{"txn":{"then":[{"delete":"jobs/f"}]}}`, "internal", `POST /v1/txn delete "jobs/f"`},
		{`{"key":"jobs/g"}`, "invalid", ""},
	}
	var writes, got, want []string
	for _, c := range cases {
		if writes = append(writes, c.write); c.audited != "" {
			want = append(want, "worker "+c.code+" "+c.audited)
		}
	}
	for i, code := range w.writeAll(t, writes...) {
		if string(code) != cases[i].code {
			t.Errorf("%s: %s, want %s", writes[i], code, cases[i].code)
		}
	}
	audit.Flush()
	for line := range strings.Lines(string(must(os.ReadFile(file))(t))) {
		var r access.Record
		must(0, json.Unmarshal([]byte(line), &r))(t)
		got = append(got, strings.Join([]string{r.Principal, r.Result, r.Method, r.Path, r.Detail}, " "))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the audit stream has\n%q, want\n%q", got, want)
	}
}

func TestSharedWriteCountsAsARequest(t *testing.T) {
	const write = `{"key":"a","put":{"value":"x"}}`
	w, send, done := waitingWorld(t, func(c *admin.Config) { c.MaxRequests = 1 })
	if got := w.writeAll(t, write); got[0] != "ok" {
		t.Errorf("with a free slot: %s", got)
	}
	status := send(request{method: "POST", path: "/v1/txn", body: `{"then":[{"delete":"a"}]}`})
	if got := w.writeAll(t, write); got[0] != client.CodeBusy {
		t.Errorf("without one: %s", got)
	}
	close(done)
	<-status
}

func TestSharedWriteEndsAtItsDeadlineWhileAnotherWaits(t *testing.T) {
	w := newWorld(t, func(c *admin.Config) { c.RequestTimeout = time.Hour }, withStub(func(ctx context.Context) error {
		<-ctx.Done()
		return coordapi.ErrUnknownOutcome
	}))
	res := must(http.Post(w.url+"/v1/write", "application/json", strings.NewReader(`{"writes":[{"txn":{}},{"txn":{},"timeout_ms":1}]}`)))(t)
	defer res.Body.Close()
	if got := must(bufio.NewReader(res.Body).ReadString('}'))(t); !strings.HasPrefix(got, `{"results":[{"index":1,"error":{"code":"unknown_outcome"`) {
		t.Errorf("the answer begins with %s", got)
	}
}

func TestOverlappingWritesOfAClientShareRequests(t *testing.T) {
	w := newWorld(t, withStub(func(context.Context) error { return coordapi.ErrLeaseEnded }))
	var shared, writes atomic.Int64
	c := must(client.New(client.Config{Addresses: []string{serve(t, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/write" {
			shared.Add(1)
		}
		w.server.Handler().ServeHTTP(out, r)
	}))}}))(t)
	defer c.Close()
	const enough = 50
	ctx, before := t.Context(), w.count()
	var callers sync.WaitGroup
	for i := range 40 {
		callers.Go(func() {
			for key := fmt.Sprint("a \"b\"/", i); shared.Load() < enough && writes.Load() < 100_000; writes.Add(3) {
				put, err := c.CompareAndSetConfig(ctx, key, []byte{0xff}, 0)
				if err != nil {
					t.Error(err)
					return
				}
				_, mismatch := c.CompareAndDeleteConfig(ctx, key, put.Revision+1)
				_, ended := c.Coordination().Put(ctx, key, nil)
				_, err = c.CompareAndDeleteConfig(ctx, key, put.Revision)
				if put.Key != key || !errors.Is(mismatch, client.CodeRevisionMismatch) || !errors.Is(ended, client.CodeLeaseEnded) || err != nil {
					t.Errorf("%s: %+v, %v, %v, %v", key, put, mismatch, ended, err)
					return
				}
			}
		})
	}
	callers.Wait()
	if applied := int64(w.count() - before); shared.Load() < enough || applied != writes.Load() {
		t.Errorf("%d shared requests, and %d commands for %d writes", shared.Load(), applied, writes.Load())
	}
}
