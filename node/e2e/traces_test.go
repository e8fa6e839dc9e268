//go:build long && unix

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// collector is an OpenTelemetry collector that keeps the names of the spans that it receives, by trace.
type collector struct {
	*httptest.Server
	mu    sync.Mutex
	spans map[string][]string
}

func newCollector(t *testing.T) *collector {
	c := &collector{spans: map[string][]string{}}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var sent struct {
		ResourceSpans []struct {
			Resource struct {
				Attributes []struct{ Value struct{ StringValue string } }
			}
			ScopeSpans []struct {
				Spans []struct{ TraceID, Name string }
			}
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, process := range sent.ResourceSpans {
		node := ""
		for _, a := range process.Resource.Attributes {
			if strings.HasPrefix(a.Value.StringValue, "node") {
				node = a.Value.StringValue
			}
		}
		for _, scope := range process.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans[s.TraceID] = append(c.spans[s.TraceID], node+" "+s.Name)
			}
		}
	}
}

// checkTraces writes a key with the command line, as part of a trace, and waits until the collector has the spans of all nodes.
func (c *collector) checkTraces(t *testing.T, cluster *cluster) {
	const trace = "0af7651916cd43dd8448eb211c80319c"
	first := cluster.members[0]
	put := func(environment ...string) {
		path, err := program()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), path, "kv", "put", "greeting", "hello", "--server", fmt.Sprintf("127.0.0.1:%d", first.admin))
		cmd.Env = append(os.Environ(), environment...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	put() // opens a session, which is an entry of its own
	put("TRACEPARENT=00-" + trace + "-b7ad6b7169203331-01")
	want := []string{"node1 PUT /v1/config/{key...}"}
	for id := 1; id <= 3; id++ {
		for _, step := range []string{"append", "apply", "commit"} {
			want = append(want, fmt.Sprintf("node%d raft %s", id, step))
		}
	}
	slices.Sort(want)
	cluster.until("the spans of all nodes", 30*time.Second, func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		got := slices.Sorted(slices.Values(c.spans[trace]))
		if !slices.Equal(got, want) {
			return fmt.Errorf("the collector has %q, want %q", got, want)
		}
		return nil
	})
}
