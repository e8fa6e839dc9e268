//go:build long

package cli_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// devCluster is a running dev of an app that counts, which its test always asks at the admin address of node 1.
type devCluster struct {
	*testing.T
	dir, admin string
	out        *transcript
	interrupt  func() int
	served     chan *cli.Node
	apps       map[uint64]string // the app's address on each node
	first      *cli.Node
	sum        int
}

func startDevCluster(t *testing.T) *devCluster {
	c := &devCluster{T: t, dir: t.TempDir(), served: make(chan *cli.Node, 3), apps: map[uint64]string{}}
	reserveDevPorts(t, c.dir)
	kind := counters(3)
	app := cli.App{Kinds: []ringactor.Kind{kind}, Listen: ":0", Serve: func(_ context.Context, n *cli.Node) error {
		c.served <- n
		err := http.Serve(n.Listener, count(n, kind)) // unlike cli.HTTP, it leaves its connections open
		if n.Config().ID == 1 {
			return errors.New("an error of a node that was taken down")
		}
		return err
	}}
	c.out, c.interrupt = startApp(t, app, "dev", "--admin-port", "0", "--data-dir", c.dir)
	for range 3 {
		c.awaitServe()
	}
	c.must("wait", "--timeout", "5m")
	return c
}

// reserveDevPorts chooses UDP ports that neither the system nor another test gives away while their node is down.
func reserveDevPorts(t *testing.T, dir string) {
	var free []any
	for _, port := range freeport.Ports(t, 6) {
		free = append(free, port)
	}
	ports := fmt.Appendf(nil, `[{"main":%d,"gossip":%d},{"main":%d,"gossip":%d},{"main":%d,"gossip":%d}]`, free...)
	if err := os.WriteFile(filepath.Join(dir, "dev.json"), ports, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (c *devCluster) awaitServe() {
	c.Helper()
	select {
	case n := <-c.served:
		c.apps[n.Config().ID] = n.Listener.Addr().String()
		if c.admin == "" && n.Config().ID == 1 {
			c.first, c.admin = n, n.AdminAddress()
		}
	case <-time.After(appPatience):
		c.Fatalf("Serve is not called:\n%s", c.out)
	}
}

func (c *devCluster) must(args ...string) string {
	c.Helper()
	stdout, stderr, exit := run(c.T, append(args, "--server", c.admin)...)
	if exit != cli.ExitOK {
		c.Fatalf("%q: exit %d\n%s%s\n%s", args, exit, stdout, stderr, c.out)
	}
	return stdout
}

// dev runs a subcommand, and checks which nodes run afterwards.
func (c *devCluster) dev(command, wantRunning string) {
	c.Helper()
	var list client.DevNodes
	if err := json.Unmarshal([]byte(c.must(strings.Fields("dev "+command+" -o json")...)), &list); err != nil {
		c.Fatal(err)
	}
	running := ""
	for _, n := range list.Nodes {
		if n.Running {
			running += fmt.Sprint(n.ID)
		}
	}
	if running != wantRunning || len(list.Nodes) != 3 || list.Nodes[0].Admin != c.admin {
		c.Fatalf("after dev %s: %+v, want %q running", command, list, wantRunning)
	}
	if strings.Contains(command, "start") {
		c.awaitServe()
	}
}

// add counts through the app on a node, and checks that no earlier count is lost.
func (c *devCluster) add(node uint64) {
	c.Helper()
	c.sum += 10
	if got := fetchText(c.apps[node]); got != fmt.Sprint(c.sum, nil) {
		c.Fatalf("node %d answers %q, want %d\n%s", node, got, c.sum, c.out)
	}
}

// connect returns a connection that the app on a node has accepted, and served a request on.
func (c *devCluster) connect(node uint64) net.Conn {
	c.Helper()
	conn, err := net.Dial("tcp", c.apps[node])
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: app\r\n\r\n") // reading reports a failure
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		c.Fatal(err)
	}
	_ = answer.Body.Close() // reads it
	c.sum += 10
	return conn
}

func (c *devCluster) drains(node int) int {
	c.Helper()
	log, err := os.ReadFile(filepath.Join(c.dir, fmt.Sprint("node", node), "node.log"))
	if err != nil {
		c.Fatal(err)
	}
	return strings.Count(string(log), `"msg":"draining"`)
}

func TestDevLetsUsersBreakNodes(t *testing.T) {
	c := startDevCluster(t)
	c.dev("list", "123")

	// The app goes on without a killed node, and so does that node's admin address.
	conn := c.connect(1)
	c.dev("kill 1", "23")
	_ = conn.SetReadDeadline(time.Now().Add(appPatience))
	if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a client of the killed node keeps its connection: %v", err)
	}
	c.add(2)
	if members := c.must("members"); !strings.Contains(members, "node2 (asked)") || strings.Contains(members, "left") || c.drains(1) != 0 {
		t.Errorf("node 2 doesn't stand in, or node 1 has said goodbye:\n%s", members)
	}
	c.dev("restart 1", "123")
	c.must("wait", "--timeout", "5m")
	c.add(1)

	// A running node is drained, also if it serves the request itself.
	c.dev("restart 1", "123")
	c.must("wait", "--timeout", "5m")
	c.dev("stop 2", "13")
	c.dev("stop 2", "13")
	if c.drains(1) != 1 || c.drains(2) != 1 {
		t.Errorf("the nodes were drained %d and %d times, want once each", c.drains(1), c.drains(2))
	}
	c.add(3)

	// Without any node, the address still has the console and a way back.
	c.dev("kill 3", "1")
	c.dev("kill 1", "")
	c.dev("kill 1", "")
	for args, want := range map[string]struct {
		exit int
		text string
	}{"status": {cli.ExitUnavailable, "dev restart 1"}, "dev kill 4": {cli.ExitNotFound, "no node 4"}, "dev stop one": {cli.ExitUsage, "not a node id"}} {
		if _, stderr, exit := run(t, append(strings.Fields(args), "--server", c.admin)...); exit != want.exit || !strings.Contains(stderr, want.text) {
			t.Errorf("%s: exit %d\n%s", args, exit, stderr)
		}
	}
	if page := fetchText(c.admin); !strings.Contains(page, "<html") {
		t.Errorf("the console is gone: %s", page)
	}
	c.dev("restart 2", "2")
	c.must("dev", "start", "2")
	c.dev("start 3", "23") // as the finding about a node that is down advises
	c.add(2)
	if strings.Count(c.out.String(), "node 2 was stopped") != 1 {
		t.Errorf("start has restarted a running node:\n%s", c.out)
	}

	if exit := c.interrupt(); exit != cli.ExitOK || !strings.Contains(c.out.String(), "node 1 was killed\n") {
		t.Errorf("exit %d\n%s", exit, c.out)
	}
}

func TestDevKillsANodeWithUnacknowledgedEvents(t *testing.T) {
	c := startDevCluster(t)
	c.dev("kill 2", "13")
	c.dev("kill 3", "1")
	if err := topiclog.NewClient(c.first).Producer("orders").Send(0, []byte("tea"), nil); err != nil {
		t.Fatal(err)
	}
	c.dev("kill 1", "")
	if log, err := os.ReadFile(filepath.Join(c.dir, "node1", "node.log")); !strings.Contains(string(log), "acknowledgement for 1 event") {
		t.Errorf("the node's log doesn't count the event: %v\n%s", err, log)
	}
}

func TestDevShowsANodeThatIsDown(t *testing.T) {
	out, interrupt := startApp(t, cli.App{Name: "demo"}, "dev", "--nodes", "1", "--admin-port", "0", "--ephemeral")
	out.await(t, "demo   5") // the last partition of its topic
	_, rest, _ := strings.Cut(out.String(), "console: http://")
	admin, _, _ := strings.Cut(rest, " ")
	if stdout, stderr, exit := run(t, "dev", "kill", "1", "--server", admin); exit != cli.ExitOK || !strings.Contains(stdout, "1   down   "+admin) {
		t.Fatalf("exit %d\n%s%s", exit, stdout, stderr)
	}
	out.await(t, "down: node 1  start again: demo dev restart 1\n")
	if exit := interrupt(); exit != cli.ExitOK {
		t.Errorf("exit %d\n%s", exit, out)
	}
}
