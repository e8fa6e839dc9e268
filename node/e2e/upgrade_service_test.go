//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var diaryNote = ringactor.Declare[string, int](ringactor.Define[[]string]("diary"), "Note")

// servesOnce lets m lead the diaries. It sends a service's request through every node and loses their answers, before
// the client gets through.
func (c *appCluster) servesOnce(m *member) {
	c.t.Helper()
	c.until("the node leads the diaries", patience, func(ctx context.Context) error { return c.lead(ctx, m, "diary") })
	var addresses []string
	for _, to := range c.members {
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", to.admin)})
		losing := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}))
		c.t.Cleanup(losing.Close)
		addresses = append(addresses, losing.URL)
	}
	service, err := client.New(client.Config{Addresses: append(addresses, c.api.Addresses()...)})
	if err != nil {
		c.t.Fatal(err)
	}
	defer service.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	key := rand.Text()
	for _, want := range []int{1, 2} {
		if got, err := diaryNote.Request(ctx, ringactor.Via(service), key, "sold"); got != want {
			c.t.Errorf("a service's note has the number %d, want %d: %v", got, want, err)
		}
	}
}
