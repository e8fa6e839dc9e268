//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// patience limits each wait for something that must happen.
const patience = 2 * time.Minute

// programs are the paths of the programs of one version.
type programs struct {
	node string
	app  string // "" for a release without kinds
}

func thisVersion(t testing.TB) programs {
	t.Helper()
	return programs{node: mustProgram(t), app: mustBuild(t, appFolder)}
}

// appCluster is a cluster of internal/app, with its operator and its clients.
type appCluster struct {
	*cluster
	programs programs // for the next start or command
	replicas int      // of new kinds and topics
	flags    []string // of the app
	ports    []int    // of the app's routes, by member
	permits  string   // a directory, if the app is to run the workflow of internal/app/sagas.go
	topic    string   // its name, if the app is to run the partition actors of testdata/partitionactors
	api      *client.Client
	http     *http.Client
	calls    atomic.Uint32
	holders  sync.Map // of incrementLocked, by key
	storedAt sync.Map // when the write of an item began, by key

	transacted transacted

	lacksAppData bool // after a restore, until the nodes with the data of tracked topics have joined
}

func newAppCluster(t testing.TB, count int) *appCluster {
	t.Helper()
	c := &appCluster{cluster: newCluster(t, count), programs: thisVersion(t), replicas: min(count, 3), ports: freeport.Ports(t, count)}
	c.api = c.clientOf(c.members...)
	// A connection that was opened and never used would delay the app's shutdown.
	c.http = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32, IdleConnTimeout: 200 * time.Millisecond}}
	for _, m := range c.members {
		m.app = true // for the default election timeouts
	}
	return c
}

func (c *appCluster) start(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		writeFile(c.t, m.config, []byte(m.yaml()))
		if c.programs.app == "" {
			m.runProgram(c.programs.node, m.environment, "run", "--config", m.config)
			continue
		}
		args := []string{"-config", m.config, "-replicas", strconv.Itoa(c.replicas), "-listen", fmt.Sprint("127.0.0.1:", c.ports[m.id-1])}
		m.runProgram(c.programs.app, append([]string{"APP_PERMITS=" + c.permits, "APP_TOPIC=" + c.topic}, m.environment...), append(args, c.flags...)...)
	}
}

// stop drains a node, which must exit with 0.
func (c *appCluster) stop(m *member) {
	c.t.Helper()
	m.signal(interrupt)
	if code := m.wait(patience); code != 0 {
		c.t.Fatalf("node %d exits with %d:\n%s", m.id, code, m.log.tail(3000))
	}
}

// command runs rivven-node, which must succeed. If it asks a node, that is m.
func (c *appCluster) command(m *member, args ...string) {
	c.t.Helper()
	if out, err := c.try(m, args...); err != nil {
		status, _ := c.try(m, "status")
		c.t.Fatalf("node %d: rivven-node %s: %v\n%s\nstatus:\n%s", m.id, strings.Join(args, " "), err, out, status)
	}
}

func (c *appCluster) try(m *member, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience+10*time.Second)
	defer cancel()
	if !slices.Contains(args, "--config") && !slices.Contains(args, "inspect") && !slices.Contains(args, "verify") {
		args = append(args, "--server", fmt.Sprint("127.0.0.1:", m.admin))
	}
	cmd := exec.CommandContext(ctx, c.programs.node, args...)
	cmd.Dir = c.dir
	return cmd.CombinedOutput()
}

// wait runs the command of that name.
func (c *appCluster) wait(m *member, nodes int) {
	c.t.Helper()
	c.command(m, "wait", "--nodes", strconv.Itoa(nodes), "--timeout", patience.String())
}

// call sends a request to a route of the app. Like a load balancer it takes the nodes in turn, and
// tries the next one if a node gives no answer.
func (c *appCluster) call(ctx context.Context, route, key string, id, amount int64) (int64, error) {
	return c.callFrom(ctx, int(c.calls.Add(1)), route, key, id, amount)
}

// callFrom is call, beginning with the member of an index.
func (c *appCluster) callFrom(ctx context.Context, first int, route, key string, id, amount int64) (int64, error) {
	body := fmt.Sprintf(`{"Key": %q, "ID": %d, "Amount": %d}`, key, id, amount)
	var failures error
	for i := range c.ports {
		port := c.ports[(first+i)%len(c.ports)]
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/%s", port, route), strings.NewReader(body))
		if err != nil {
			return 0, err
		}
		res, err := c.http.Do(request)
		if err != nil {
			failures = errors.Join(failures, err)
			continue
		}
		answer, err := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if err != nil {
			return 0, err
		}
		if res.StatusCode != http.StatusOK {
			return 0, fmt.Errorf("%s %s on node %d: %s", route, key, (first+i)%len(c.ports)+1, bytes.TrimSpace(answer))
		}
		return strconv.ParseInt(string(answer), 10, 64)
	}
	return 0, failures
}
