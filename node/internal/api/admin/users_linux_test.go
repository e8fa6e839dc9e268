package admin_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/otheruser"
)

func TestWithoutTokensOtherUsersGetOnlyProbesAndMetrics(t *testing.T) {
	nobody := &http.Transport{DialContext: otheruser.Dialer(t, otheruser.Nobody)}
	defer nobody.CloseIdleConnections()
	w := newWorld(t)
	w.on(snapshotted)
	bases := []string{w.url} // the handler in somebody else's server
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Logf("no listener at %s: %v", address, err)
			continue
		}
		go func() { _ = w.server.Serve(listener) }()
		bases = append(bases, "http://"+listener.Addr().String())
	}
	defer func() { _ = w.server.Shutdown(context.Background()) }()

	for _, base := range bases {
		for route, want := range map[string]int{
			"GET /v1/backup":           403,
			"DELETE /v1/topics/orders": 403,
			"GET /v1/config":           403,
			"GET /v1/members":          403,
			"POST /v1/write":           403,
			"GET /debug/pprof/":        403,
			"GET /livez":               200,
			"GET /readyz":              200,
			"GET /metrics":             200,
		} {
			method, path, _ := strings.Cut(route, " ")
			r, _ := http.NewRequestWithContext(t.Context(), method, base+path, http.NoBody)
			res, err := nobody.RoundTrip(r)
			if err != nil {
				t.Fatalf("%s at %s: %v", route, base, err)
			}
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			if res.StatusCode != want || want == 403 && !strings.Contains(string(body), "admin.token_file") {
				t.Errorf("%s at %s: %s %.200q, want %d", route, base, res.Status, body, want)
			}
		}
		if res, body := (request{method: "GET", path: "/v1/members"}).do(t, base); res.StatusCode != 200 {
			t.Errorf("the node's own user gets %s %s at %s", res.Status, body, base)
		}
	}
}

func TestATokenServesAnyUser(t *testing.T) {
	nobody := &http.Transport{DialContext: otheruser.Dialer(t, otheruser.Nobody)}
	defer nobody.CloseIdleConnections()
	w := newWorld(t, withTokens(t, "admin anna s3cret"))
	r, _ := http.NewRequestWithContext(t.Context(), "GET", w.url+"/v1/members", http.NoBody)
	r.Header.Set("Authorization", "Bearer s3cret")
	res, err := nobody.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != 200 {
		t.Error(res.Status)
	}
}
