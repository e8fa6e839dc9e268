package admin_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func (w *world) send(method, path, body string) *httptest.ResponseRecorder {
	r, answer := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	w.server.Handler().ServeHTTP(answer, r)
	return answer
}

func TestLongArraysAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	w := newWorld(t, withStub(func(context.Context) error { return nil }))
	for path, body := range map[string]string{
		"/v1/txn":       `{"then":[` + strings.Repeat("{},", 1_000_000) + "{}]}",
		"/v1/txn?_=1":   `{"if":[{"key":"\\"},` + strings.Repeat("{},", 1_000_000) + "{}]}",
		"/v1/keepalive": `{"leases":[` + strings.Repeat("1,", 190_000) + "1]}",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		answer := w.send("POST", path, body)
		runtime.ReadMemStats(&after)
		if answer.Code != http.StatusRequestEntityTooLarge || !strings.Contains(answer.Body.String(), "more than 4096 values") {
			t.Errorf("%s: %d %s", path, answer.Code, answer.Body)
		}
		if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > 6*len(body) {
			t.Errorf("%s: %d KiB were allocated for a body of %d KiB", path, allocated>>10, len(body)>>10)
		}
	}
}

// largestTxn has all conditions and operations, and so many bytes of JSON in its values.
func largestTxn(unit string, bytes int) string {
	value := strings.Repeat(unit, bytes/len(unit)/128)
	conditions := strings.Repeat(`,{"lock":"l","token":1}`, 128)
	operations := strings.Repeat(fmt.Sprintf(`,{"put":"k","value":"%s","lease":1}`, value), 128)
	return `{"if":[` + conditions[1:] + `],"then":[` + operations[1:] + "]}"
}

func TestConcurrentRequestsShareTheMemoryForBodies(t *testing.T) {
	entered, leave := make(chan struct{}, 1), make(chan struct{})
	w := newWorld(t, withStub(func(context.Context) error {
		select {
		case entered <- struct{}{}:
		case <-leave:
		}
		<-leave
		return nil
	}))
	// The padding makes each body count for exactly 2 MiB, and takes no time to decode.
	large := largestTxn(`,\"`, 12<<10)
	large += strings.Repeat(" ", 2<<20+32<<10-len(large))
	var running sync.WaitGroup
	hold := func(body string) {
		answered := make(chan struct{})
		running.Go(func() {
			defer close(answered)
			if answer := w.send("POST", "/v1/txn", body); answer.Code != http.StatusOK {
				t.Errorf("%d %s", answer.Code, answer.Body)
			}
		})
		select {
		case <-entered:
		case <-answered:
		}
	}
	for range 32 {
		hold(large)
	}
	hold(largestTxn("x", 16<<10)) // small bodies don't count
	for _, path := range []string{"/v1/txn", "/v1/kinds/cart/import"} {
		answer := w.send("POST", path, "x"+large)
		if !strings.Contains(answer.Body.String(), string(client.CodeBusy)) || answer.Header().Get("Retry-After") == "" {
			t.Errorf("%s: %d %s", path, answer.Code, answer.Body)
		}
	}
	close(leave)
	running.Wait()
	if answer := w.send("POST", "/v1/txn", largestTxn(`\u0001`, 6*500<<10)); answer.Code != http.StatusOK {
		t.Errorf("afterwards: %d %s", answer.Code, answer.Body)
	}
}
