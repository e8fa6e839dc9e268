package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// sharingClient has a node for each handler of shared requests, and behaves as if other writes were running.
// The nodes accept and count single writes.
func sharingClient(t *testing.T, handlers ...http.HandlerFunc) (_ *Client, singles *atomic.Int64) {
	cfg, singles := Config{Timeout: time.Hour}, new(atomic.Int64)
	for _, shared := range handlers {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/write" {
				shared(w, r)
				return
			}
			singles.Add(1)
			fmt.Fprint(w, `{"key":"a","revision":1}`)
		}))
		t.Cleanup(server.Close)
		cfg.Addresses = append(cfg.Addresses, server.URL)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for i := range c.pools {
		w := c.pools[i].Load().writes
		w.running.Store(minOverlap)
		w.supported.Store(true)
	}
	return c, singles
}

func saying(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		var failure struct{ Code string }
		if json.Unmarshal([]byte(body), &failure) == nil && failure.Code != "" {
			w.Header().Set("Rivven-Code", failure.Code)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func TestSharedWriteIsRepeatedOnlyIfItHadNoEffect(t *testing.T) {
	const alone, atFirst, atSecond = 1, 2, 3 // revisions
	result := func(text string) http.HandlerFunc { return saying(200, `{"results":[`+text+`]}`) }
	for name, c := range map[string]struct {
		first    http.HandlerFunc
		revision uint64
		err      error
	}{
		"committed":       {first: result(`{"index":0,"revision":2}`), revision: atFirst},
		"no leader":       {first: result(`{"index":0,"error":{"code":"not_leader"}}`), revision: atSecond},
		"mismatch":        {first: result(`{"index":0,"error":{"code":"revision_mismatch"}}`), err: CodeRevisionMismatch},
		"unknown":         {first: result(`{"index":0,"error":{"code":"unknown_outcome"}}`), err: CodeUnknownOutcome},
		"timeout":         {first: result(`{"index":0,"error":{"code":"timeout"}}`), err: CodeUnknownOutcome},
		"no result":       {first: result(``), err: CodeUnknownOutcome},
		"no index":        {first: result(`{}`), err: CodeUnknownOutcome},
		"wrong index":     {first: result(`{"index":1}`), err: CodeUnknownOutcome},
		"older node":      {first: saying(404, `{"code":"not_found","message":"no such path: "}`), revision: alone},
		"refused token":   {first: saying(403, `{"code":"forbidden"}`), revision: alone},
		"busy":            {first: saying(503, `{"code":"busy"}`), revision: alone},
		"defect":          {first: saying(500, `{"code":"internal"}`), err: CodeInternal},
		"proxy's limit":   {first: saying(413, `too large`), revision: alone},
		"firewall":        {first: saying(403, `blocked`), err: CodeUnknownOutcome},
		"bad gateway":     {first: saying(502, `bad gateway`), err: CodeUnknownOutcome},
		"login page":      {first: saying(200, `<html>`), err: CodeUnknownOutcome},
		"lost connection": {first: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, err: CodeUnknownOutcome},
	} {
		client, singles := sharingClient(t, c.first, result(`{"index":0,"revision":3}`))
		got, err := client.PutConfig(t.Context(), "a", nil)
		if !errors.Is(err, c.err) || err == nil && *got != (ConfigChanged{"a", c.revision}) || (singles.Load() > 0) != (c.revision == alone) {
			t.Errorf("%s: %+v, %v, after %d single requests", name, got, err, singles.Load())
		}
	}
}

func TestNoWriteIsSharedBeforeAProbeHasPassed(t *testing.T) {
	bodies := make(chan string, 20)
	c, _ := sharingClient(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
		w.WriteHeader(http.StatusForbidden)
	})
	c.pools[0].Load().writes.supported.Store(false)
	for range cap(bodies) {
		if _, err := c.PutConfig(t.Context(), "a", nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := await.Value(t, bodies); got != `{"writes":[]}` || len(bodies) > 0 {
		t.Errorf("the proxy got %s, and %d further requests", got, len(bodies))
	}
}

func TestWritesThatStayAlone(t *testing.T) {
	c, _ := sharingClient(t, saying(500, ""))
	put := func(name string, ctx context.Context, key, value string) {
		if _, err := c.PutConfig(ctx, key, []byte(value)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	put("large", t.Context(), "a", strings.Repeat("x", maxSharedWrite))
	put("a key that JSON would change", t.Context(), "\xff", "")
	put("baggage", callctx.WithBaggage(t.Context(), "a=b"), "a", "")
	put("trace", httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{}), "a", "")
	c.headers = func(context.Context, http.Header) {}
	put("headers", t.Context(), "a", "")
	c.headers = nil
	c.pools[0].Load().writes.running.Store(0)
	put("the only one", t.Context(), "a", "")
}

func TestExcessOfABurstIsNotShared(t *testing.T) {
	const excess = 20
	client, singles := sharingClient(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	ended := make(chan error, maxSharing+excess)
	for range cap(ended) {
		go func() {
			_, err := client.PutConfig(t.Context(), "a", nil)
			ended <- err
		}()
	}
	for range excess {
		if err := await.Value(t, ended); err != nil {
			t.Fatal(err)
		}
	}
	if got := singles.Load(); got != excess {
		t.Errorf("%d writes had a request of their own, want %d", got, excess)
	}
}

func TestCallersOfOneRequestEndIndependently(t *testing.T) {
	arrived := make(chan []coordwire.Write, 1)
	c, _ := sharingClient(t, func(w http.ResponseWriter, r *http.Request) {
		var in coordwire.Writes
		body, _ := io.ReadAll(r.Body)
		json.Unmarshal(body, &in)
		arrived <- in.Writes
		fmt.Fprint(w, `{"results":[{"index":1,"revision":7},`)
		http.NewResponseController(w).Flush()
		<-t.Context().Done()
	})
	w := c.pools[0].Load().writes
	joined := make(chan *sharedWrite)
	w.send = func(_ context.Context, one []*sharedWrite) ([]struct{}, *Error) { // the test puts them into one request
		joined <- one[0]
		return nil, nil
	}
	var all []*sharedWrite
	put := func(key string) (context.CancelFunc, <-chan error) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
		t.Cleanup(cancel)
		ended := make(chan error, 1)
		go func() {
			_, err := c.PutConfig(ctx, key, nil)
			ended <- err
		}()
		all = append(all, await.Value(t, joined))
		return cancel, ended
	}
	cancelEarly, early := put("early")
	cancelSlow, slow := put("slow")
	_, quick := put("quick")
	w.pool.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		cancelEarly()
		if err := <-early; !errors.Is(err, CodeUnreachable) || !errors.Is(err, context.Canceled) {
			t.Errorf("given up while the client connects: %v", err)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	go w.writeAll(t.Context(), all)

	if got := await.Value(t, arrived); len(got) != 2 || got[0].Key != "slow" || got[0].TimeoutMillis == 0 || got[0].TimeoutMillis > 31*60_000 {
		t.Errorf("the node got %+v", got)
	}
	if err := await.Value(t, quick); err != nil {
		t.Errorf("beside a slow write: %v", err)
	}
	cancelSlow()
	if err := await.Value(t, slow); !errors.Is(err, CodeUnknownOutcome) {
		t.Errorf("given up after it was sent: %v", err)
	}
}

func TestWritesWaitForRoomAtTheNode(t *testing.T) {
	const callers, nodeLimit = 1000, 256
	for _, shares := range []bool{true, false} {
		var running atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var in coordwire.Writes
			json.NewDecoder(r.Body).Decode(&in)
			count := int64(max(len(in.Writes), 1))
			defer running.Add(-count)
			if running.Add(count) > nodeLimit {
				saying(503, `{"code":"busy"}`)(w, r)
				return
			}
			<-time.After(200 * time.Millisecond)
			var results []string
			for i := range in.Writes {
				results = append(results, fmt.Sprintf(`{"index":%d}`, i))
			}
			fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
		}))
		t.Cleanup(server.Close)
		c, err := New(Config{Addresses: []string{server.URL}, Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		c.pools[0].Load().writes.supported.Store(shares)
		c.pools[0].Load().writes.tried.Store(new(time.Now()))
		ended := make(chan error, callers)
		for range callers {
			go func() {
				_, err := c.PutConfig(t.Context(), "a", nil)
				ended <- err
			}()
		}
		for range callers {
			if err := await.Value(t, ended); err != nil {
				t.Fatalf("with shared requests: %v: %v", shares, err)
			}
		}
	}
}

func TestWaitingWritesAreBounded(t *testing.T) {
	c, singles := sharingClient(t, saying(500, ""))
	slots := &c.pools[0].Load().writes.slots
	for range maxRunningWrites {
		_ = slots.take(t.Context())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := c.PutConfig(ctx, "a", nil); !errors.Is(err, CodeBusy) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("at its deadline: %v", err)
	}
	slots.callers.Add(maxWaitingWrites)
	if _, err := c.PutConfig(t.Context(), "a", nil); !errors.Is(err, CodeBusy) || singles.Load() > 0 {
		t.Errorf("beyond the limit: %v", err)
	}
}
