package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

func TestDevShowsItWorks(t *testing.T) {
	stdout, stderr, exit := run(t, "dev", "--admin-port", "0", "--nodes", "3", "--ephemeral", "--exit-after", "1s", "--topic", "demo", "--partitions", "6", "-o", "json")
	if exit != 0 {
		t.Fatal(exit, stdout, stderr)
	}
	d := json.NewDecoder(strings.NewReader(stdout))
	d.DisallowUnknownFields()
	var s client.Status
	if err := d.Decode(&s); err != nil || d.More() {
		t.Fatalf("want one status: %v\n%s", err, stdout)
	}
	led, roles := map[uint64]int{}, map[client.Role]int{}
	for _, n := range s.Nodes {
		roles[n.RaftRole]++
		if n.State != client.StateAlive || n.AppliedIndex == 0 || n.Address == n.GossipAddress {
			t.Errorf("%+v", n)
		}
	}
	if s.ClusterID == "" || s.Leader == 0 || s.Term == 0 || len(s.Nodes) != 3 || roles[client.RoleLeader] != 1 || roles[client.RoleFollower] != 2 {
		t.Errorf("%+v", s)
	}
	if len(s.Topics) != 1 || s.Topics[0].Name != "demo" || len(s.Topics[0].Partitions) != 6 {
		t.Fatalf("%+v", s.Topics)
	}
	for _, p := range s.Topics[0].Partitions {
		led[p.Leader]++
		if len(p.Replicas) != 3 || len(p.ISR) != 3 || p.LeaderEpoch == 0 {
			t.Errorf("%+v", p)
		}
	}
	if fmt.Sprint(led) != "map[1:2 2:2 3:2]" {
		t.Errorf("led unevenly: %v", led)
	}
}

func TestDevKeepsItsStateAndShowsATable(t *testing.T) {
	await.Medium(t)
	dir := filepath.Join(t.TempDir(), "data")
	cluster := regexp.MustCompile(`cluster ([0-9a-f]{32}), leader 1`)
	var ids []string
	for range 2 {
		ctx, interrupt := context.WithTimeout(t.Context(), 30*time.Second)
		complete := func(out []byte) bool { return cluster.Match(out) && bytes.Contains(out, []byte("t      0          1")) }
		stdout, stderr := &awaited{complete: complete, then: interrupt}, &bytes.Buffer{}
		exit := cli.Main(ctx, []string{"dev", "--admin-port", "0", "--nodes", "1", "--data-dir", dir, "--topic", "t", "--partitions", "1"}, stdout, stderr)
		out := stdout.out.String()
		if exit != 0 || !complete(stdout.out.Bytes()) || !strings.Contains(out, "ADMIN") || strings.Contains(out, "\x1b") {
			t.Fatalf("exit %d\n%s%s", exit, out, stderr)
		}
		match := cluster.FindStringSubmatch(out)
		ids = append(ids, match[1])
	}
	if ids[0] != ids[1] {
		t.Fatalf("the second run is of another cluster: %v", ids)
	}
	if log, err := os.ReadFile(filepath.Join(dir, "node1", "node.log")); err != nil || len(log) == 0 {
		t.Fatal("no log: ", err)
	}
}

// awaited is an output that calls then once it is complete.
type awaited struct {
	out      bytes.Buffer
	complete func([]byte) bool
	then     func()
}

func (a *awaited) Write(b []byte) (int, error) {
	n, err := a.out.Write(b)
	if a.complete(a.out.Bytes()) {
		a.then()
	}
	return n, err
}

// logLines returns log entries line by line.
type logLines struct{ lines chan string }

func (l *logLines) Write(b []byte) (int, error) {
	for line := range bytes.Lines(b) {
		select {
		case l.lines <- string(line):
		default: // the test no longer reads
		}
	}
	return len(b), nil
}

// runningNode is a process of "rivven-node run", but in this process.
type runningNode struct {
	admin   string // address of its admin API
	started string // what it logged until it belonged to its cluster
	log     *logLines
	stop    func() int // drains it and returns its exit code
}

// makeCertificate makes a CA in dir/ca and the certificate of node 1 in dir/data/tls.
func makeCertificate(t *testing.T, dir string, options ...string) {
	t.Helper()
	for _, args := range [][]string{
		{"tls", "ca", "create", "--out", filepath.Join(dir, "ca")},
		append([]string{"tls", "cert", "create", "--id", "1", "--ca", filepath.Join(dir, "ca"), "--out", filepath.Join(dir, "data", "tls"), "--host", "127.0.0.1"}, options...),
	} {
		if _, stderr, exit := run(t, args...); exit != 0 {
			t.Fatal(stderr)
		}
	}
}

// startNode runs node 1 with its data in dir/data and returns once it belongs to its cluster. admin is the section of that name.
func startNode(t *testing.T, dir, admin string) *runningNode {
	t.Helper()
	return startNodeWith(t, dir, "node_id: 1", admin)
}

// startNodeWith also takes the line of the configuration that names the node.
func startNodeWith(t *testing.T, dir, identity, admin string) *runningNode {
	t.Helper()
	file := filepath.Join(dir, "cluster.yaml")
	yaml := fmt.Sprintf("cluster:\n  %s\n  node_name: one\n  bind_address: \"127.0.0.1:0\"\n  data_dir: %q\n"+
		"  gossip: {bind_port: -1}\n  admin: {%s}\n", identity, filepath.Join(dir, "data"), admin)
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(context.Background())
	n := &runningNode{log: &logLines{make(chan string, 1024)}}
	exit := make(chan int, 1)
	go func() { exit <- cli.Main(ctx, []string{"run", "--config", file}, os.Stdout, n.log) }()
	n.stop = sync.OnceValue(func() int { interrupt(); return <-exit })
	t.Cleanup(func() { n.stop() })

	address := regexp.MustCompile(`"admin":"([^"]+)"`)
	for {
		select {
		case line := <-n.log.lines:
			n.started += line
			if match := address.FindStringSubmatch(line); match != nil {
				n.admin = match[1]
				return n
			}
		case code := <-exit:
			exit <- code
			t.Fatalf("it ended with %d", code)
		case <-t.Context().Done():
			t.Fatal("no admin address is logged")
		}
	}
}

func TestRunUntilInterrupted(t *testing.T) {
	dir := t.TempDir()
	makeCertificate(t, dir)
	n := startNode(t, dir, `bind_address: "127.0.0.1:0"`)
	if stdout, stderr, code := run(t, "kv", "put", "k", "v", "--server", n.admin); code != 0 {
		t.Fatal(stdout, stderr)
	}
	if code := n.stop(); code != 0 {
		t.Fatalf("exit %d after an interrupt", code)
	}
}

func TestRunOnADirectoryInUseFails(t *testing.T) {
	await.Medium(t)
	dir := t.TempDir()
	if _, stderr, exit := run(t, "dev", "--admin-port", "0", "--nodes", "1", "--data-dir", dir, "--exit-after", "1ms", "-o", "json"); exit != 0 {
		t.Fatal(stderr)
	}
	tls := filepath.Join(dir, "node2", "tls")
	if _, stderr, exit := run(t, "tls", "cert", "create", "--id", "2", "--ca", filepath.Join(dir, "tls"), "--out", tls); exit != 0 {
		t.Fatal(stderr)
	}
	file := filepath.Join(dir, "other.yaml")
	yaml := fmt.Sprintf("cluster:\n  node_id: 2\n  node_name: two\n  bind_address: \"127.0.0.1:0\"\n  data_dir: %q\n"+
		"  gossip: {bind_port: -1}\n  admin: {bind_address: \"off\"}\n  tls: {ca: %q, cert: %q, key: %q}\n",
		filepath.Join(dir, "node1"), filepath.Join(tls, "ca.pem"), filepath.Join(tls, "node.pem"), filepath.Join(tls, "node.key"))
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, exit := run(t, "run", "--config", file)
	if exit != cli.ExitFailure || !strings.Contains(stderr, "node 1") {
		t.Fatalf("a node took the directory of another: %d %s", exit, stderr)
	}
}

func TestDevOnADirectoryThatAnotherDevUses(t *testing.T) {
	dir := t.TempDir()
	node1 := filepath.Join(dir, "node1")
	if err := os.Mkdir(node1, 0o700); err != nil {
		t.Fatal(err)
	}
	lock, err := logstore.LockDirectory(node1)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }()
	_, stderr, exit := run(t, "dev", "--admin-port", "0", "--nodes", "1", "--data-dir", dir, "--exit-after", "1ms")
	if exit != cli.ExitFailure || !strings.Contains(stderr, node1) {
		t.Errorf("exit %d\n%s", exit, stderr)
	}
}

// A cluster of three can't elect a leader when only one of its nodes is started.
func TestDevRefusesFewerNodesThanTheClusterHas(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dev.json"), []byte(`[{"main":1,"gossip":2},{"main":3,"gossip":4},{"main":5,"gossip":6}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, exit := run(t, "dev", "--admin-port", "0", "--nodes", "1", "--data-dir", dir, "--exit-after", "1ms")
	if exit != cli.ExitUsage || !strings.Contains(stderr, "--nodes 3") {
		t.Errorf("exit %d\n%s", exit, stderr)
	}
}
