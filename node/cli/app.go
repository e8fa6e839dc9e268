package cli

import (
	"context"
	"flag"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/child"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/run"
	"github.com/hupe1980/rivven-cluster/node/internal/start/capacity"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// MainWith makes the program a full node that runs an app. It runs the command in os.Args and ends
// the process with its exit code.
//
// The program has all commands of rivven-node. "dev" runs the app on three nodes in one process,
// without a configuration or certificates to create. "run" runs it on one node in production.
// "lock" starts the program a second time to supervise its command. That process may initialize some
// of the app's packages, but never calls main.
//
// While the process is busy, MainWith lets its heap grow by at least 64 MiB between two garbage collections. It leaves
// the collector alone if GOGC is set, if the app calls debug.SetGCPercent, or if the process has less than 1 GiB.
func MainWith(app App) {
	heapfloor.Start(capacity.Memory())
	code, interrupt := app.execute(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
	child.ExitBy(interrupt)
	os.Exit(code)
}

// App is what a program adds to a node. All fields are optional.
type App struct {
	// Name is the program's name in help texts and traces. The default is the name of its file.
	Name string

	// Kinds are the kinds of replicated actors that each node runs.
	Kinds []ringactor.Kind

	// Serve does the app's work, such as answering its clients; see [HTTP]. It is called once for
	// each node, when that belongs to a cluster. Under "dev" the calls run concurrently in one
	// process, so keep what belongs to a node out of global variables. "dev stop" and "dev kill" end
	// one node's call, whose error is then only logged, and "dev restart" calls Serve again.
	//
	// If Serve returns nil, the node keeps running. If it returns an error, the node is drained
	// and the program exits with 1.
	//
	// When the program stops, ctx ends and the listener is closed. The node works until Serve has
	// returned, so that requests in flight can finish. Serve has half of --drain-timeout for that,
	// 15 s by default and under "dev"; then the node is drained, and the program exits with 1.
	// Once ctx has ended, context.Canceled, net.ErrClosed and http.ErrServerClosed count as nil.
	Serve func(ctx context.Context, n *Node) error

	// Listen is the TCP address of Node.Listener, such as ":8080". "run --listen" replaces it.
	// "dev" listens on 127.0.0.1 only: node 1 at this port or at --port, and the other nodes at
	// the next ones. It replaces a port that is taken by a free one, and prints the addresses.
	Listen string

	// Flags become flags of "run" and "dev", with two dashes, and are parsed before a node starts.
	// Empty values and negative durations are refused. A name that these commands have already
	// causes a panic.
	Flags *flag.FlagSet

	// Options apply to each node. They can't replace its log or its registry of metrics.
	Options []node.Option

	// HandOverFirst keeps Serve running, when the program stops, until other nodes have taken over the
	// partitions of topics that this node leads. Set it if your clients connect to a partition's leader,
	// so that they are served until it has moved. The wait ends when no partition has moved for 3 s, or
	// after a quarter of --drain-timeout. It also applies to "dev stop" and "dev restart".
	HandOverFirst bool
}

// Node is a running node, with what an app needs beside it. Pass it to [ringactor.Request].
type Node struct {
	*node.Node

	// Listener accepts the app's clients. It is nil without App.Listen. It is open before the node
	// starts, so early clients wait until App.Serve accepts them. Clients also wait while connections
	// have taken their share of the process's limit of open files, which is at least half.
	Listener net.Listener

	// Log writes to the node's log, with its format and current level. Under "dev" it also writes to
	// the standard error. Debug bundles get each message up to its first colon, without the values
	// of its attributes, so put users' data into attributes.
	Log *slog.Logger

	// Metrics takes the app's own metrics, which the node serves at /metrics.
	Metrics prometheus.Registerer

	// Traces sends spans to the collector that OTEL_EXPORTER_OTLP_ENDPOINT names. Without a
	// collector it records nothing.
	Traces trace.TracerProvider
}

// forCommands returns the app with its defaults, as the commands run and dev take it.
func (a App) forCommands() run.App {
	out := run.App{Name: a.Name, Kinds: a.Kinds, Listen: a.Listen, Flags: a.Flags, Options: a.Options, HandOverFirst: a.HandOverFirst}
	if out.Name == "" {
		out.Name = filepath.Base(os.Args[0])
	}
	if a.Serve != nil {
		out.Serve = func(ctx context.Context, n *run.Node) error { return a.Serve(ctx, (*Node)(n)) }
	}
	return out
}
