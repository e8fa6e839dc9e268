//go:build long

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func TestMain(m *testing.M) {
	if file := os.Getenv(appEnvironment); file != "" {
		runApp(file)
		return
	}
	if version := os.Getenv(versionEnvironment); version != "" {
		os.Exit(runShopVersion(version))
	}
	if version := os.Getenv(tillEnvironment); version != "" {
		os.Exit(runTillVersion(version))
	}
	if services := os.Getenv(ordersEnvironment); services != "" {
		os.Exit(runOrders(services))
	}
	if orders := os.Getenv(metersEnvironment); orders != "" {
		runMeters(orders)
		return
	}
	if partitions := os.Getenv(feedsEnvironment); partitions != "" {
		runFeeds(partitions)
		return
	}
	if os.Getenv(customersEnvironment) != "" {
		os.Exit(runCustomers())
	}
	if os.Getenv(busyEnvironment) != "" {
		for sum := sha256.Sum256(nil); ; {
			sum = sha256.Sum256(sum[:])
		}
	}
	code := m.Run()
	removePrograms()
	os.Exit(code)
}

// cluster is a set of processes with their certificates and files.
type cluster struct {
	t       testing.TB
	dir     string
	ca      *certs.CA
	members []*member
}

// member is one node and its current process.
type member struct {
	c           *cluster
	id          int
	main        int // ports
	gossip      int
	admin       int
	config      string
	peers       []string // of raft.peers; nil: all members
	environment []string
	app         bool   // run the test's own program with durable actors, not rivven-node
	binary      string // path of rivven-node; "" builds this version
	host        string // of the main address; "" is 127.0.0.1
	bind        string // "" is the main address
	moreYAML    string // further keys below "cluster"

	mu      sync.Mutex
	process *exec.Cmd
	ended   chan struct{}
	log     *output
}

func newCluster(t testing.TB, count int) *cluster {
	t.Helper()
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: t.TempDir(), ca: ca}
	for i := range count {
		c.add(i + 1)
	}
	return c
}

// add prepares a member with a certificate and free ports, but does not start it.
func (c *cluster) add(id int) *member {
	c.t.Helper()
	ports := freeport.Ports(c.t, 3)
	m := &member{c: c, id: id, main: ports[0], gossip: ports[1], admin: ports[2], config: filepath.Join(c.dir, fmt.Sprintf("node%d.yaml", id)), log: &output{}}
	c.members = append(c.members, m)
	c.certify(c.ca, uint64(id), m.dataDir())
	return m
}

func (m *member) dataDir() string { return filepath.Join(m.c.dir, "data"+strconv.Itoa(m.id)) }
func (m *member) address() string { return fmt.Sprintf("%s:%d", cmp.Or(m.host, "127.0.0.1"), m.main) }

func (c *cluster) certify(ca *certs.CA, id uint64, dataDir string) {
	c.t.Helper()
	certificate, err := ca.IssueNode(id, time.Now(), time.Hour, "127.0.0.1", "localhost", "node1", "node2", "node3")
	if err != nil {
		c.t.Fatal(err)
	}
	writeCertificate(c.t, filepath.Join(dataDir, "tls"), ca, certificate)
}

func writeCertificate(t testing.TB, dir string, ca *certs.CA, certificate *tls.Certificate) {
	t.Helper()
	cert, key, err := certs.EncodeNode(certificate)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"ca.pem": ca.CertificatePEM(), "node.pem": cert, "node.key": key} {
		writeFile(t, filepath.Join(dir, name), b)
	}
}

func writeFile(t testing.TB, path string, b []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// yaml returns the member's configuration: the keys of seedYAML, with faster gossip and a short grace period.
func (m *member) yaml() string {
	peers := m.peers
	if peers == nil {
		for _, other := range m.c.members {
			peers = append(peers, other.address())
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "cluster:\n  node_id: %d\n  bind_address: %q\n  data_dir: %q\n", m.id, cmp.Or(m.bind, m.address()), m.dataDir())
	if m.bind != "" {
		fmt.Fprintf(&b, "  advertise_address: %q\n", m.address())
	}
	fmt.Fprintf(&b, "  raft:\n    peers: [%s]\n", quoted(peers))
	if !m.app {
		fmt.Fprintf(&b, "    election_timeout_min_ms: 300\n    election_timeout_max_ms: 600\n")
	}
	fmt.Fprintf(&b, "  gossip:\n    bind_port: %d\n    protocol_period_ms: 300\n    suspect_timeout_ms: 1500\n", m.gossip)
	fmt.Fprintf(&b, "  partitioning:\n    replication_factor: 3\n    failover_grace_ms: 1000\n")
	fmt.Fprintf(&b, "  admin:\n    bind_address: \"127.0.0.1:%d\"\n", m.admin)
	return b.String() + m.moreYAML
}

func quoted(list []string) string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = strconv.Quote(s)
	}
	return strings.Join(out, ", ")
}

// start writes the configuration and runs the process.
func (m *member) start() {
	m.c.t.Helper()
	writeFile(m.c.t, m.config, []byte(m.yaml()))
	if m.app {
		m.runProgram(os.Args[0], append(m.environment, appEnvironment+"="+m.config))
		return
	}
	m.run("run", "--config", m.config)
}

func (m *member) run(args ...string) {
	t := m.c.t
	t.Helper()
	path := m.binary
	if path == "" {
		var err error
		if path, err = program(); err != nil {
			t.Fatal(err)
		}
	}
	m.runProgram(path, m.environment, args...)
}

func (m *member) runProgram(path string, environment []string, args ...string) {
	t := m.c.t
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.Env = m.c.dir, append(os.Environ(), environment...)
	cmd.Stdout, cmd.Stderr = m.log, m.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	m.process, m.ended = cmd, ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		if t.Failed() {
			t.Logf("node %d:\n%s", m.id, m.log.tail(12_000))
		}
	})
}

func (m *member) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.process.Process.Signal(s)
}

// kill sends SIGKILL and waits until the process has exited.
func (m *member) kill() {
	m.signal(syscall.SIGKILL)
	<-m.ended
}

// wait returns the exit code.
func (m *member) wait(limit time.Duration) int {
	m.c.t.Helper()
	select {
	case <-m.ended:
		return m.process.ProcessState.ExitCode()
	case <-time.After(limit):
		m.c.t.Fatalf("node %d still runs after %v:\n%s", m.id, limit, m.log.tail(4000))
		return -1
	}
}

// metric reads a counter without labels, or returns 0 if it does not exist.
func (m *member) metric(ctx context.Context, name string) float64 { return m.sumOfLines(ctx, name+" ") }

// metricSum adds up a counter over all its labels.
func (m *member) metricSum(ctx context.Context, name string) float64 {
	return m.sumOfLines(ctx, name+"{")
}

func (m *member) sumOfLines(ctx context.Context, prefix string) (sum float64) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/metrics", m.admin), nil)
	if err != nil {
		m.c.t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	defer func() { _ = res.Body.Close() }()
	b, _ := io.ReadAll(res.Body)
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, prefix) {
			v, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			sum += v
		}
	}
	return sum
}

func (m *member) client() *client.Client {
	m.c.t.Helper()
	return m.c.clientOf(m)
}

func (c *cluster) clientOf(members ...*member) *client.Client {
	c.t.Helper()
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", m.admin))
	}
	cl, err := client.New(client.Config{Addresses: addresses, Timeout: 5 * time.Second})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	return cl
}

func (c *cluster) startAll() {
	c.t.Helper()
	for _, m := range c.members {
		m.start()
	}
	c.ready(c.members...)
}

func (c *cluster) ready(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		cl := m.client()
		c.until(fmt.Sprintf("node %d is ready", m.id), 60*time.Second, func(ctx context.Context) error {
			_, err := cl.Ready(ctx)
			return err
		})
	}
}

// until polls a condition, because processes don't report when they are done.
func (c *cluster) until(what string, limit time.Duration, ok func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var last error
	for {
		if err := ok(ctx); err == nil {
			return
		} else if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			c.t.Fatalf("%s: not within %v: %v", what, limit, last)
		}
	}
}

func (c *cluster) status(m *member) *client.Status {
	c.t.Helper()
	var status *client.Status
	cl := m.client()
	c.until("status", 20*time.Second, func(ctx context.Context) (err error) {
		status, err = cl.Status(ctx)
		return err
	})
	return status
}

// leader returns the leader of the metadata group according to the given members.
func (c *cluster) leader(seenBy *member) *member {
	c.t.Helper()
	var leader *member
	cl := seenBy.client()
	c.until("a leader", 30*time.Second, func(ctx context.Context) error {
		status, err := cl.Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range c.members {
			if uint64(m.id) == status.Leader {
				leader = m
				return nil
			}
		}
		return errors.New("no leader is known")
	})
	return leader
}

// output stores what a process prints.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func (o *output) tail(n int) string {
	s := o.String()
	return s[max(0, len(s)-n):]
}

func (o *output) lines(having ...string) []string {
	var out []string
lines:
	for line := range strings.Lines(o.String()) {
		for _, h := range having {
			if !strings.Contains(line, h) {
				continue lines
			}
		}
		out = append(out, line)
	}
	return out
}
