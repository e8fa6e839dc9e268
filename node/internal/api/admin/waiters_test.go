package admin_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// stubService answers writes and changes with the result of a function.
type stubService struct {
	coordapi.Service[coord.Entry, coord.Update, coord.Txn]
	result func(context.Context) error
}

func withStub(result func(context.Context) error) func(*admin.Config) {
	return func(c *admin.Config) { c.Coordination = stubService{result: result} }
}

func (s stubService) Txn(ctx context.Context, _ coord.Txn) (coordapi.TxnResult, error) {
	return coordapi.TxnResult{}, s.result(ctx)
}

func (s stubService) Changes(ctx context.Context, _ coordapi.ChangesRequest) (coordapi.Changes[coord.Update], error) {
	return coordapi.Changes[coord.Update]{}, s.result(ctx)
}

func (s stubService) Grant(ctx context.Context, _ coordapi.GrantRequest) (uint64, error) {
	return 0, s.result(ctx)
}

func (s stubService) Acquire(ctx context.Context, _ coordapi.AcquireRequest) (uint64, error) {
	return 0, s.result(ctx)
}

func (s stubService) RaiseTokens(ctx context.Context, _ uint64) (uint64, error) {
	return 0, s.result(ctx)
}
func (s stubService) Revoke(ctx context.Context, _ uint64) error            { return s.result(ctx) }
func (s stubService) Release(ctx context.Context, _ coordapi.ClaimID) error { return s.result(ctx) }

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// waitingWorld has a service that waits until the test closes done.
func waitingWorld(t *testing.T, change func(*admin.Config)) (w *world, send func(request) <-chan int, done chan struct{}) {
	inside, done := make(chan struct{}), make(chan struct{})
	w = newWorld(t, change, withStub(func(ctx context.Context) error {
		inside <- struct{}{}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-done:
			return nil
		}
	}))
	return w, func(r request) <-chan int {
		status := make(chan int, 1)
		go func() {
			res, _ := r.do(t, w.url)
			status <- res.StatusCode
		}()
		await.Value(t, inside)
		return status
	}, done
}

func TestWaitersHaveTheirOwnLimitAndEndWithADrain(t *testing.T) {
	w, send, _ := waitingWorld(t, func(c *admin.Config) { c.MaxRequests = 1 })
	acquire := request{method: "POST", path: "/v1/locks/a?wait_ms=60000", body: `{"lease":1}`}
	want := map[<-chan int]int{send(request{method: "GET", path: "/v1/changes?after=1&wait_ms=60000"}): 503}
	for range 15 {
		want[send(acquire)] = 202
	}
	if res, body := acquire.do(t, w.url); res.StatusCode != 503 || !strings.Contains(body, "busy") {
		t.Errorf("a waiter beyond the limit: %s", body)
	}
	must(w.client(t).Members(t.Context()))(t)
	must(0, w.server.Drain(t.Context()))(t)
	for status, want := range want {
		if got := await.Value(t, status); got != want {
			t.Errorf("status %d, want %d", got, want)
		}
	}
}

func TestWaiterLearnsNothingAfterItsTokenChanged(t *testing.T) {
	t.Parallel()
	file := t.TempDir() + "/tokens"
	must(0, os.WriteFile(file, []byte("keys:a/ ann one\nkeys:a/ bob two\n"), 0o600))(t)
	tokens := must(access.OpenTokens(file, zap.NewNop()))(t)
	_, send, done := waitingWorld(t, func(c *admin.Config) { c.Tokens = tokens })
	const path = "/v1/changes?prefix=a/&after=1&wait_ms=60000"
	narrowed, revoked := send(request{method: "GET", path: path, header: bearer("one")}), send(request{method: "GET", path: path, header: bearer("two")})
	must(0, os.WriteFile(file, []byte("keys:b/ ann one\n"), 0o600))(t)
	close(done)
	if a, b := await.Value(t, narrowed), await.Value(t, revoked); a != 503 || b != 401 {
		t.Errorf("statuses %d and %d, want 503 and 401", a, b)
	}
}
