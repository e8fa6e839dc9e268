package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

func clientOfHandlers(t *testing.T, timeout time.Duration, nodes ...http.HandlerFunc) *client.Client {
	t.Helper()
	cfg := client.Config{Timeout: timeout}
	for _, node := range nodes {
		server := httptest.NewServer(node)
		t.Cleanup(server.Close)
		cfg.Addresses = append(cfg.Addresses, server.URL)
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// renewing gives each lease its id as its time to live in milliseconds, and grants all else.
func renewing(w http.ResponseWriter, r *http.Request) {
	var in coordwire.KeepAlives
	json.NewDecoder(r.Body).Decode(&in)
	if r.URL.Path != "/v1/keepalive" {
		fmt.Fprint(w, `{"id":1,"token":7}`)
		return
	}
	if len(in.Leases) > coordwire.MaxKeepAlives {
		w.WriteHeader(http.StatusBadRequest)
	}
	json.NewEncoder(w).Encode(map[string][]uint64{"ttl_ms": in.Leases})
}

func staySilent(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func TestKeepAlivesShareRequests(t *testing.T) {
	var requests atomic.Int64
	begun := make(chan struct{})
	c := clientOfHandlers(t, time.Hour, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		<-begun
		renewing(w, r)
	})
	const leases = 2500
	var callers sync.WaitGroup
	for id := range uint64(leases) {
		callers.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if id%10 == 9 { // it must not disturb the others
				cancel()
				c.Leases().KeepAlive(ctx, id)
				return
			}
			ttl, err := c.Leases().KeepAlive(ctx, id)
			if ttl != time.Duration(id)*time.Millisecond || (id == 0) != errors.Is(err, client.CodeLeaseEnded) {
				t.Errorf("lease %d: %v, %v", id, ttl, err)
			}
		})
	}
	close(begun)
	callers.Wait()
	if n := requests.Load(); n >= leases*9/10 {
		t.Errorf("%d requests for %d leases", n, leases)
	}
}

func TestWaiterLeavesASilentNode(t *testing.T) {
	t.Run("after a keep-alive", func(t *testing.T) {
		testWaiterLeaves(t, func(c *client.Client) { c.Leases().KeepAlive(t.Context(), 1) })
	})
	t.Run("after a read", func(t *testing.T) {
		testWaiterLeaves(t, func(c *client.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			c.GetConfig(ctx, "a")
		})
	})
}

func testWaiterLeaves(t *testing.T, notice func(*client.Client)) {
	waits := make(chan struct{}, 1)
	c := clientOfHandlers(t, time.Hour, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/leases":
			renewing(w, r)
			return
		case "/v1/locks/a":
			waits <- struct{}{}
		}
		staySilent(w, r)
	}, renewing)
	lease, err := c.Coordination().Lease(t.Context(), time.Hour, "")
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Close(t.Context())
	go func() {
		<-waits
		notice(c)
	}()
	if lock, err := lease.Lock(t.Context(), "a"); err != nil || lock.Token() != 7 {
		t.Errorf("%v, %v", lock, err)
	}
}

func TestOnlyHarmlessWritesAreRepeated(t *testing.T) {
	drop := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	c := clientOfHandlers(t, time.Hour, drop, renewing).Coordination()
	if _, err := c.Put(t.Context(), "a", nil); !errors.Is(err, coord.ErrUnknownOutcome) {
		t.Errorf("the first write: %v", err)
	}
	if _, err := c.Put(t.Context(), "a", nil); err != nil {
		t.Errorf("the second write must go to the other node: %v", err)
	}
	if _, err := clientOfHandlers(t, time.Hour, drop, renewing).Leases().Grant(t.Context(), time.Second, ""); err != nil {
		t.Error(err)
	}
	busy := failing(client.CodeBusy)
	if _, err := clientOfHandlers(t, time.Hour, drop, busy).Leases().Grant(t.Context(), time.Second, ""); !errors.Is(err, client.CodeUnknownOutcome) {
		t.Errorf("a refusal has hidden an unknown outcome: %v", err)
	}
}

func TestUnknownRouteIsUnsupported(t *testing.T) {
	c := clientOfHandlers(t, time.Hour, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"code":"not_found","message":"no such path: see openapi.yaml for the list"}`)
	}).Coordination()
	if _, err := c.Leader(t.Context(), "a/b"); !errors.Is(err, coord.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
}

// The first read is held back, so that the second overlaps it.
func TestReadsThatOverlap(t *testing.T) {
	for name, several := range map[string]string{
		"shared":     `{"results":[{"entry":{"key":"b","value":"shared","revision":1}}]}`,
		"older node": "",
	} {
		inside, leave := make(chan struct{}), make(chan struct{})
		c := clientOfHandlers(t, time.Hour, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/v1/config/a":
				close(inside)
				<-leave
			case r.URL.Path == "/v1/config/b":
				fmt.Fprint(w, `{"key":"b","value":"older node","revision":1}`)
			case several == "":
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"code":"not_found","message":"no such path: see openapi.yaml for the list"}`)
			default:
				fmt.Fprint(w, several)
			}
		})
		go c.GetConfig(t.Context(), "a")
		<-inside
		if entry, err := c.GetConfig(t.Context(), "b"); err != nil || string(entry.Value) != name {
			t.Errorf("%s: %+v, %v", name, entry, err)
		}
		close(leave)
	}
}
