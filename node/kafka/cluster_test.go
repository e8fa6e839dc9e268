//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/extensions"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// cluster is three real nodes in this process, which serve Kafka's clients on loopback.
type cluster struct {
	t          testing.TB
	ctx        context.Context
	ca         *certs.CA
	configs    []node.Config
	options    []node.Option
	extensions []extensions.Extension
	nodes      []*node.Node
}

// startCluster returns once a topic can have three replicas. configure may be nil.
func startCluster(t testing.TB, configure func(cfg *node.Config)) *cluster {
	t.Helper()
	return startNodes(t, 3, configure)
}

func startNodes(t testing.TB, count int, configure func(cfg *node.Config), options ...node.Option) *cluster {
	t.Helper()
	return newCluster(t, count, configure, options...).startAll()
}

func newCluster(t testing.TB, count int, configure func(cfg *node.Config), options ...node.Option) *cluster {
	t.Helper()
	if _, isTest := t.(*testing.T); isTest {
		buffers.Poison()
	}
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 6*time.Minute)
	c := &cluster{t: t, ctx: ctx, ca: ca, options: options, nodes: make([]*node.Node, count)}
	var peers []string
	for range count {
		peers = append(peers, freeport.Address(t))
	}
	for i, address := range peers {
		cfg := node.Config{
			ID: uint64(i + 1), NodeName: fmt.Sprint("node", i+1), Bind: address, Peers: peers, DataDir: t.TempDir(),
			Gossip: config.Gossip{BindPort: config.AnyPort}, Admin: config.Admin{Bind: "127.0.0.1:0"},
			Kafka: config.Kafka{Bind: freeport.Address(t)},
		}
		c.certify(cfg)
		if configure != nil {
			configure(&cfg)
		}
		c.configs = append(c.configs, cfg)
	}
	t.Cleanup(func() {
		cancel()
		for _, n := range c.nodes {
			if n != nil {
				_ = n.Shutdown(ctx) // without a drain, since ctx has ended
			}
		}
	})
	return c
}

// with gives each node an extension of its actor system. A running system can't safely take one.
func (c *cluster) with(extension extensions.Extension) *cluster {
	c.extensions = append(c.extensions, extension)
	return c
}

func (c *cluster) startAll() *cluster {
	c.t.Helper()
	for i := range c.nodes {
		c.start(i)
	}
	for _, n := range c.nodes {
		must(c.t, n.WaitReady(c.ctx))
		must(c.t, n.Topics().Ensure(c.ctx, "ready", topic.Config{Partitions: 1, ReplicationFactor: len(c.nodes)}))
	}
	return c
}

func (c *cluster) certify(cfg node.Config) {
	issued, err := c.ca.IssueNode(cfg.ID, time.Now(), time.Hour, "127.0.0.1")
	must(c.t, err)
	certificate, key, err := certs.EncodeNode(issued)
	must(c.t, err)
	dir := filepath.Join(cfg.DataDir, "tls")
	must(c.t, os.Mkdir(dir, 0o700))
	for name, content := range map[string][]byte{"ca.pem": c.ca.CertificatePEM(), "node.pem": certificate, "node.key": key} {
		must(c.t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
}

// start starts a node, or starts it again at the same addresses.
func (c *cluster) start(i int) {
	log := zap.NewNop()
	if testing.Verbose() {
		log = zaptest.NewLogger(c.t, zaptest.Level(zap.WarnLevel)).Named(c.configs[i].NodeName)
	}
	system := live.NewSystem().ActorSystem
	for _, extension := range c.extensions {
		system.Extensions.Register(extension)
	}
	n, err := node.Start(c.ctx, system, c.configs[i], append([]node.Option{node.WithLogger(log)}, c.options...)...)
	must(c.t, err)
	c.nodes[i] = n
	host, _, _ := net.SplitHostPort(c.configs[i].Kafka.Bind)
	_, port, _ := net.SplitHostPort(n.KafkaAddress())
	c.configs[i].Kafka.Bind = net.JoinHostPort(host, port)
}

// address is where a node listens for Kafka's clients.
func (c *cluster) address(i int) string {
	_, port, _ := net.SplitHostPort(c.configs[i].Kafka.Bind)
	return net.JoinHostPort("127.0.0.1", port)
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	defaults := []kgo.Opt{kgo.SeedBrokers(c.address(0), c.address(1), c.address(2)), kgo.MetadataMinAge(50 * time.Millisecond)}
	client, err := kgo.NewClient(append(defaults, opts...)...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// create creates a topic with records.
func (c *cluster) create(name string, partitions int) {
	c.t.Helper()
	must(c.t, c.nodes[0].Topics().Create(c.ctx, name, topic.Config{Partitions: partitions, ReplicationFactor: 3}))
}

// poll returns the next records of a client.
func (c *cluster) poll(client *kgo.Client, count int) (records []*kgo.Record) {
	c.t.Helper()
	for len(records) < count {
		fetches := client.PollRecords(c.ctx, count-len(records))
		must(c.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// until repeats a check of something that no event announces.
func (c *cluster) until(what string, isDone func() bool) {
	c.t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for !isDone() {
		select {
		case <-ticker.C:
		case <-c.ctx.Done():
			c.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// wire is a connection without a client's retries, on which a test can send anything.
type wire struct {
	t testing.TB
	net.Conn
}

func (c *cluster) dial(i int) wire {
	c.t.Helper()
	socket, err := net.Dial("tcp", c.address(i))
	must(c.t, err)
	deadline, _ := c.ctx.Deadline()
	must(c.t, socket.SetDeadline(deadline))
	c.t.Cleanup(func() { socket.Close() })
	return wire{c.t, socket}
}

func (w wire) send(requests ...kmsg.Request) {
	w.t.Helper()
	_, err := w.Write(kafka.Frames(requests...))
	must(w.t, err)
}

func (w wire) receive(request kmsg.Request) kmsg.Response {
	w.t.Helper()
	response, err := kafka.ReadAnswer(w, request)
	must(w.t, err)
	return response
}

func (w wire) ask(request kmsg.Request) kmsg.Response {
	w.t.Helper()
	w.send(request)
	return w.receive(request)
}

func wantCode(t testing.TB, what string, got int16, want *kerr.Error) {
	t.Helper()
	if kerr.TypedErrorForCode(got) != want {
		t.Errorf("%s: got %v, want %v", what, kerr.ErrorForCode(got), want)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
