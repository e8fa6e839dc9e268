package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/ask"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/deploycheck"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/offline"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/otlp"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	devNodesMax     = 9
	devAdminPort    = 9094             // as a node's own default is, so that commands find node 1 without --server
	devFormTimeout  = time.Minute      // for forming the cluster and creating the demo topic
	devSettleGrace  = 15 * time.Second // after --exit-after, for partitions that are still being placed
	devDrainTimeout = time.Second      // all nodes stop, so there is no other node to transfer leadership to
	devPoll         = 200 * time.Millisecond
)

const devBreakHelp = `

While it runs, "dev stop", "dev kill", "dev start" and "dev restart" in another terminal take a node down and bring it back.`

type devOptions struct {
	nodes      int
	adminPort  int
	port       int // of the app on node 1
	dataDir    string
	ephemeral  bool
	exitAfter  time.Duration
	topic      string // "": none
	partitions uint32
	verbose    bool
	kafka      bool
	// insecureHost and mappedAddress are advertised to Kafka's clients from beyond loopback.
	insecureHost, mappedAddress string
}

func (a program) devCluster() *cobra.Command {
	var o devOptions
	c := &cobra.Command{
		Use: "dev", Short: "Run a whole cluster in this process", Args: cobra.NoArgs,
		Long: `Run a cluster of full nodes in this process, on loopback: QUIC with certificates made on the spot, state on disk, a demo
topic, and a demo kind of durable actors, of which one counts the seconds. The admin API of node 1 is at 127.0.0.1:9094, where the other commands look by default, that of node 2 at :9095, and so
on; each of them is also a page for browsers; a port that is taken is replaced by a free one, and the table shows which.

On a terminal it shows a live table, elsewhere what changes. With -o json it prints one object, the status, once the cluster has
settled: all nodes alive, one leader, the topic's partitions led evenly, with all replicas ready. It fails where that takes
longer than --exit-after and 15 s.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.nodes < 1 || o.nodes > devNodesMax {
				return command.Usage("--nodes is %d, want 1 to %d", o.nodes, devNodesMax)
			}
			if o.adminPort < 0 || o.adminPort > 65535-devNodesMax {
				return command.Usage("--admin-port is %d, want 0 to %d", o.adminPort, 65535-devNodesMax)
			}
			if err := a.checkAppPort(o); err != nil {
				return err
			}
			if err := o.checkKafka(); err != nil {
				return err
			}
			if o.partitions == 0 {
				return command.Usage("--partitions is 0, want 1 or more")
			}
			if o.ephemeral && cmd.Flags().Changed("data-dir") {
				return command.Usage("give either --ephemeral or --data-dir")
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP) // the terminal was closed: drain, as after Ctrl-C
			defer stop()
			return a.dev(ctx, o)
		},
	}
	f := c.Flags()
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes")
	f.IntVar(&o.adminPort, "admin-port", devAdminPort, "port of node 1's admin API; the other nodes take the next ones. 0: any free ports")
	f.StringVar(&o.dataDir, "data-dir", offline.DefaultDataDir, "directory for the state of the nodes")
	f.BoolVar(&o.ephemeral, "ephemeral", false, "use a temporary directory that is removed at the end")
	f.DurationVar(&o.exitAfter, "exit-after", 0, "stop after that long; 0: run until interrupted")
	f.Uint32Var(&o.partitions, "partitions", 6, "partitions of the demo topic")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "log to the standard error instead of node.log in each node's directory")
	if kafkalink.Linked != nil && (a.app.Flags == nil || a.app.Flags.Lookup("kafka") == nil) {
		o.addKafkaFlags(f)
	}
	a.devAppFlags(c, &o)
	c.Long += devBreakHelp
	c.AddCommand(ask.DevCommands(a.Program)...)
	command.Must(c.MarkFlagDirname("data-dir"))
	return c
}

func (a program) dev(ctx context.Context, o devOptions) (err error) {
	if o.ephemeral {
		if o.dataDir, err = os.MkdirTemp("", "rivven-dev-"); err != nil {
			return fmt.Errorf("make a temporary directory: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.dataDir)) }()
	}
	a.Err = zapcore.Lock(zapcore.AddSync(a.Err)) // all nodes write to it
	if o.exposesKafka() {
		_, _ = fmt.Fprintln(a.Err, devInsecureWarning)
	}
	began := time.Now()
	c, err := a.startCluster(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	if o.exitAfter > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, began.Add(o.exitAfter))
		defer cancel()
	}
	if !a.app.empty() || o.kafka {
		return c.runApp(ctx, a)
	}
	c.open()
	if a.Output == command.FormatJSON {
		return c.printOnce(ctx, a)
	}
	return c.show(ctx, a)
}

// cluster holds the nodes that run in this process.
type cluster struct {
	options   devOptions
	app       App // with the demo kind if it has nothing of its own
	nodes     []*devNode
	kinds     []ringactor.Kind      // of the app
	changes   deploycheck.Restart   // since the last program in the directory
	listeners []net.Listener        // the first ones of the app, one for each node or none
	traces    *trace.TracerProvider // nil without a collector
	terminal  *nodeLog              // for what the app logs
	notices   io.Writer             // for what happens to the nodes
	logs      []*os.File
	client    *client.Client
	admin     map[uint64]string
	failed    chan error // a node that stopped by itself, or whose app failed

	// ctx is cancelled by endChanges.
	ctx    context.Context
	cancel context.CancelFunc
	ending sync.Once
}

// startCluster starts the nodes. They serve no clients before open is called.
func (a program) startCluster(ctx context.Context, o devOptions) (started *cluster, err error) {
	c := &cluster{options: o, app: a.app, kinds: a.app.Kinds, notices: a.Err, admin: map[uint64]string{}, failed: make(chan error, 1)}
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			err = errors.Join(err, c.stop())
		}
	}()
	if a.app.Listen != "" { // first, so that no admin API takes the app's ports
		if c.listeners, err = listenFrom(o.port, o.nodes); err != nil {
			return nil, err
		}
	}
	if err := c.prepareNodes(); err != nil {
		return nil, err
	}
	if c.terminal, err = newLogger(config.Log{Level: "info", Format: "console"}, a.Err); err != nil {
		return nil, err
	}
	if a.app.empty() && !o.kafka {
		c.app.Kinds, c.notices = []ringactor.Kind{visits}, io.Discard // its table shows which nodes are down
	} else if c.traces, err = otlp.FromEnvironment(a.app.Name, os.Getenv, c.terminal.Logger); err != nil {
		return nil, command.Usage("%w", err)
	}
	c.app.Kinds = withHistory(c.app.Kinds)
	var addresses []string
	for i, n := range c.nodes {
		if n.log, err = a.devLogger(c, n.config); err != nil {
			return nil, err
		}
		var listener net.Listener
		if c.listeners != nil {
			listener = c.listeners[i]
		}
		g, err := c.start(ctx, n, listener)
		if err != nil {
			return nil, err
		}
		n.last.Store(g)
		addresses = append(addresses, n.config.Admin.Bind)
	}
	c.client, err = client.New(client.Config{Addresses: addresses})
	return c, err
}

// prepareNodes gives each node its configuration, and opens its admin address.
func (c *cluster) prepareNodes() error {
	configs, err := devConfigs(c.options)
	if err != nil {
		return err
	}
	listeners, err := listenFrom(c.options.adminPort, c.options.nodes)
	if err != nil {
		return err
	}
	if c.options.kafka {
		if err := c.options.addKafka(configs); err != nil {
			closeListeners(listeners)
			return err
		}
	}
	for i, cfg := range configs {
		cfg.Admin.Bind = listeners[i].Addr().String()
		c.admin[cfg.ID] = cfg.Admin.Bind
		c.nodes = append(c.nodes, &devNode{config: cfg, admin: listeners[i]})
	}
	return nil
}

// open runs the app, and then serves the admin addresses, through which users can take its nodes down.
func (c *cluster) open() {
	for _, g := range c.running() {
		c.serve(g)
	}
	for _, n := range c.nodes {
		c.serveAdmin(n)
	}
}

func (a program) devLogger(c *cluster, cfg node.Config) (*nodeLog, error) {
	if c.options.verbose {
		log, err := newLogger(config.Log{Level: "info", Format: "console"}, a.Err)
		if err != nil {
			return nil, err
		}
		log.Logger = log.With(zap.Uint64("node_id", cfg.ID))
		return log, nil
	}
	f, err := os.OpenFile(filepath.Join(cfg.DataDir, "node.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open a log file: %w", err)
	}
	_ = f.Chmod(0o600) // older releases have let the group read it; some file systems have no modes
	c.logs = append(c.logs, f)
	var shown []zapcore.Core
	if !a.app.empty() { // the demo's table would be written over
		shown = append(shown, appFaults{c.terminal.With(zap.Uint64("node_id", cfg.ID)).Core()})
	}
	return newLogger(config.Log{Level: "info", Format: "json"}, f, shown...)
}

// stop stops all nodes at once.
func (c *cluster) stop() error {
	c.endChanges()
	running := c.running()
	ctx, cancel := context.WithTimeout(context.Background(), devDrainTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, g := range running {
		all.Go(func() {
			_ = g.Shutdown(ctx) // a drain that is cut short is no fault, and Err has the rest
			g.end()
		})
	}
	all.Wait()
	closeListeners(c.listeners)
	stopTraces(c.traces)
	if c.terminal != nil {
		c.terminal.queue.Flush()
	}
	if c.client != nil {
		c.client.Close()
	}
	for _, n := range c.nodes {
		n.closeAdmin()
	}
	var faults []error
	for _, g := range running {
		faults = append(faults, g.Err())
	}
	for _, f := range c.logs {
		faults = append(faults, f.Close())
	}
	return errors.Join(faults...)
}

// devConfigs creates the directories and certificates, and returns a configuration for each node.
func devConfigs(o devOptions) ([]node.Config, error) {
	ca, err := devCA(filepath.Join(o.dataDir, "tls"))
	if err != nil {
		return nil, err
	}
	ports, err := devPorts(filepath.Join(o.dataDir, "dev.json"), o.nodes)
	if err != nil {
		return nil, err
	}
	var peers, gossip []string
	for i, p := range ports {
		peers = append(peers, fmt.Sprintf("%d@%s", i+1, local(p.Main)))
		gossip = append(gossip, fmt.Sprintf("%d@%s", i+1, local(p.Gossip)))
	}
	configs := make([]node.Config, 0, o.nodes)
	for i, p := range ports {
		cfg := node.Config{
			ID: uint64(i) + 1, Name: ca.TrustDomain, NodeName: fmt.Sprintf("node%d", i+1),
			DataDir: filepath.Join(o.dataDir, fmt.Sprintf("node%d", i+1)), Bind: local(p.Main), Advertise: local(p.Main),
		}
		cfg.Gossip.BindPort = p.Gossip
		if o.nodes > 1 {
			cfg.Peers, cfg.Gossip.KnownPeers = peers, gossip
		}
		cfg.EnsureDefaults()
		err := cfg.CheckTLSFiles(time.Now())
		if errors.Is(err, fs.ErrNotExist) {
			_, err = offline.NodeFiles(ca, cfg.ID, filepath.Join(cfg.DataDir, "tls"), offline.CertOptions{Hosts: []string{"localhost", "127.0.0.1"}})
		}
		if err != nil {
			return nil, err
		}
		configs = append(configs, cfg)
	}
	return configs, nil
}

// devCA reads the certificate authority of an earlier run, or makes one.
func devCA(dir string) (*certs.CA, error) {
	ca, err := certs.LoadCA(filepath.Join(dir, offline.CAFile), filepath.Join(dir, offline.CAKeyFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return ca, err
	}
	if ca, err = certs.NewCA(offline.DefaultClusterName, time.Now(), 0); err != nil {
		return nil, err
	}
	_, err = offline.CAFiles(ca, dir)
	return ca, err
}
