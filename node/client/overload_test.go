package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func overloaded(retryAfter string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", retryAfter)
		answer(w, 503, `{"code":"busy","reason":"overloaded","message":"overloaded"}`)
	}
}

func TestRetriesAfterOverloadHaveABudget(t *testing.T) {
	call := client.Call{Kind: "cart", Key: "k", Message: "Add", Wait: time.Minute}
	for name, send := range map[string]func(*client.Client) error{
		"Call": func(c *client.Client) error {
			_, err := c.Call(t.Context(), call)
			return err
		},
		"Via": func(c *client.Client) error {
			_, err := c.Relay(t.Context(), relay.Request{Kind: "cart", Call: &relay.Call{Steps: relay.Steps{{Kind: "cart", Key: "k"}}}})
			if f, ok := errors.AsType[*relay.Failure](err); ok {
				return f.Cause
			}
			return err
		},
	} {
		first, second := serve(t, overloaded("0")), serve(t, overloaded("0"))
		c := connect(t, first.URL, second.URL)
		var wg sync.WaitGroup
		for range 30 {
			wg.Go(func() {
				if err := send(c); !errors.Is(err, client.CodeBusy) {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		wg.Wait()
		if asked := first.asked.Load() + second.asked.Load(); asked != 40 {
			t.Errorf("%s: %d attempts for 30 calls, want 10 retries", name, asked)
		}
	}
}

func TestOverloadEndsACallThatCannotWait(t *testing.T) {
	call := client.Call{Kind: "cart", Key: "k", Message: "Add", RequestID: "id", Wait: 30 * time.Second}
	busy, other := serve(t, overloaded("40")), serve(t, replying)
	_, err := connect(t, busy.URL, other.URL).Call(t.Context(), call)
	if e, ok := errors.AsType[*client.Error](err); !ok || e.RetryAfter() != 40*time.Second {
		t.Errorf("%#v, want the node's Retry-After", err)
	}
	if _, err = connect(t, serve(t, cut).URL, busy.URL).Call(t.Context(), call); !errors.Is(err, client.CodeUnknownOutcome) {
		t.Errorf("%v, want the outcome to stay unknown", err)
	}
}

// A second attempt would have less time than the first, so it would only turn the refusal into an unknown outcome.
func TestALateRefusalIsNotRepeated(t *testing.T) {
	await.Long(t)
	t.Parallel()
	late := serve(t, func(w http.ResponseWriter, r *http.Request) {
		<-time.After(1600 * time.Millisecond) // more than half of the first attempt's wait
		overloaded("3")(w, r)
	})
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("it was sent again") })
	ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
	defer cancel()
	_, err := connect(t, late.URL, other.URL).Relay(ctx, relay.Request{Kind: "cart", Call: &relay.Call{NeedsID: true}})
	if !errors.Is(err, client.CodeBusy) {
		t.Errorf("got %v, want the refusal", err)
	}
}
