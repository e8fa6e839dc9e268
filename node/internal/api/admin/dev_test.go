package admin_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
)

var devActions = []string{"stop", "kill", "restart"}

// devCluster records what is done to node 1. Every other node is busy.
type devCluster struct {
	mu   sync.Mutex
	done []string
}

func (c *devCluster) host(cfg *admin.Config) {
	cfg.System.Extensions.Register(&devhost.Host{Cluster: c})
}

func (c *devCluster) Nodes() client.DevNodes {
	return client.DevNodes{Nodes: []client.DevNode{{ID: 1, Running: true, Admin: "127.0.0.1:9094"}}}
}
func (c *devCluster) Stop(id uint64) error    { return c.record("stop", id) }
func (c *devCluster) Kill(id uint64) error    { return c.record("kill", id) }
func (c *devCluster) Restart(id uint64) error { return c.record("restart", id) }

func (c *devCluster) record(action string, id uint64) error {
	if id != 1 {
		return &client.Error{Code: client.CodeRefused, Message: "it is busy"}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done = append(c.done, action)
	return nil
}

func exchangeUnderDev(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	dev, other := newWorld(t, new(devCluster).host), newWorld(t)
	list := request{method: "GET", path: "/v1/dev/nodes"}
	judge("GET /v1/dev/nodes", dev.url, list, 200, "")
	judge("GET /v1/dev/nodes", other.url, list, 404, client.CodeNotFound)
	for _, action := range devActions {
		operation := "POST /v1/dev/nodes/{node}/" + action
		on := func(node string) request {
			return request{method: "POST", path: "/v1/dev/nodes/" + node + "/" + action}
		}
		judge(operation, dev.url, on("1"), 200, "")
		judge(operation, dev.url, on("2"), 409, client.CodeRefused)
		judge(operation, dev.url, on("one"), 400, client.CodeInvalid)
		judge(operation, other.url, on("1"), 404, client.CodeNotFound)
	}
}

func TestDevActionsAreGuardedAndAudited(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit")
	audit, err := access.OpenAudit(file, zap.NewNop(), actors.NoMetrics)
	if err != nil {
		t.Fatal(err)
	}
	cluster := new(devCluster)
	w := newWorld(t, cluster.host, withTokens(t, kindTokens), func(c *admin.Config) { c.Audit = audit })
	for _, action := range devActions {
		for _, c := range []struct {
			header map[string]string
			want   int
		}{
			{nil, 401},
			{bearer("G"), 403},
			{map[string]string{"Authorization": "Bearer A", "Origin": "http://other.example"}, 403},
			{map[string]string{"Authorization": "Bearer A", "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}, 403},
			{bearer("A"), 200},
		} {
			if res, body := (request{method: "POST", path: "/v1/dev/nodes/1/" + action, header: c.header}).do(t, w.url); res.StatusCode != c.want {
				t.Errorf("%s with %v: status %d, want %d: %s", action, c.header, res.StatusCode, c.want, body)
			}
		}
	}
	w.http.Close() // waits for the records
	audit.Flush()
	records, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(cluster.done, devActions) || strings.Count(string(records), `"result":"ok"`) != len(devActions) {
		t.Errorf("carried out %q, and recorded:\n%s", cluster.done, records)
	}
}
