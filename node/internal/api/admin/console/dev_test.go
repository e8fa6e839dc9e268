//go:build long

package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
)

// breakNode puts the routes of the command dev in front of a node. While that counts as down, only those routes answer.
func breakNode(t *testing.T, u *user, address string) {
	var down atomic.Bool
	nodes := func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"nodes":[{"id":1,"running":%t,"admin":%q}]}`, !down.Load(), address)
	}
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	mux := http.NewServeMux()
	mux.Handle("/", node)
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, `{"code":"unavailable","message":"node 1 is down"}`, http.StatusServiceUnavailable)
			return
		}
		node.ServeHTTP(w, r)
	})
	mux.HandleFunc("GET /v1/dev/nodes", nodes)
	mux.HandleFunc("POST /v1/dev/nodes/1/{verb}", func(w http.ResponseWriter, r *http.Request) {
		down.Store(r.PathValue("verb") != "restart")
		nodes(w, r)
	})
	dev := httptest.NewServer(mux)
	t.Cleanup(func() {
		down.Store(true) // or the page may open a stream that Close waits for
		dev.CloseClientConnections()
		dev.Close()
	})

	u.Open(dev.URL + "/#/cluster")
	u.enter(token)
	u.click(".dev button", "Kill")
	u.confirm("Kill node 1?", "Node 1 is killed")
	u.shows(".dev", "doesn't run")
	u.shows(".banner", "Node 1 is down")
	u.shows("h1", "Last known")
	u.look("reconnecting", 1280, "light")

	u.Open(dev.URL + "/?again#/cluster")
	u.shows("h1", "No answer yet")
	u.click(".dev button", "Restart")
	u.confirm("Restart node 1?", "Node 1 is restarted")
	u.shows(".nodes", "node1", "Node 1 runs")
	u.checkErrors("ERR_")
}
