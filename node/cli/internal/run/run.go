package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/otlp"
	"github.com/hupe1980/rivven-cluster/node/config"
)

const (
	tracesTimeout       = 2 * time.Second // for the last spans
	defaultDrainTimeout = 30 * time.Second
)

type runOptions struct {
	file   string // of the configuration; "" if that comes from the environment alone
	listen string // the app's address; "" if it has none
	drain  time.Duration
	start  time.Duration
	paused bool
}

func (a program) node() *cobra.Command {
	var o runOptions
	c := &cobra.Command{
		Use: "run --config FILE", Short: "Run one node until SIGTERM or SIGINT, which drains it", Args: cobra.NoArgs,
		Long: `Run one node. It logs to the standard error.

SIGTERM and SIGINT drain the node: it hands over what it leads, leaves the
cluster and exits with 0. A second signal, at least a second later, ends it at
once. If the node stops because of an error, it exits with 1 and the last line
of its log names the error. It also exits with 1 if the data directory needs a
newer release, or if the running cluster is too old for a rolling upgrade.

SIGHUP reads the configuration again. The log says what has changed, and what
needs a restart. Certificates are read again whenever they change.

Under systemd, use Type=notify-reload: the service is ready once the node
belongs to a cluster.

With OTEL_EXPORTER_OTLP_ENDPOINT, such as http://127.0.0.1:4318, the node sends
traces of API requests to an OpenTelemetry collector. OTEL_TRACES_SAMPLER and
OpenTelemetry's other variables apply.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.runNode(cmd.Context(), o)
		},
	}
	c.Flags().StringVar(&o.file, "config", "", "YAML file; without it, the configuration comes from RIVVEN_ variables alone")
	c.Flags().DurationVar(&o.drain, "drain-timeout", a.app.drainTimeout(), "how long draining may take")
	c.Flags().DurationVar(&o.start, "start-timeout", 5*time.Minute, "how long opening the data may take; 0: no limit")
	if !a.app.empty() {
		c.Flags().BoolVar(&o.paused, "pause-app", false, "run none of the app's code, so that you can drop work that crashes it")
	}
	if a.app.Listen != "" {
		c.Flags().StringVar(&o.listen, "listen", a.app.Listen, "TCP address for the app's clients")
	}
	command.Must(c.MarkFlagFilename("config", "yaml", "yml"))
	return c
}

func (a program) runNode(ctx context.Context, o runOptions) error {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // its default is to end the process, without draining
	defer signal.Stop(hangups)
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE) // its default is to end the process when the reader of the log has gone
	defer signal.Stop(brokenPipes)
	cfg, err := config.Load(o.file)
	if err != nil && o.file == "" {
		return command.Usage("%w\nname a configuration file with --config, or set the variables, such as RIVVEN_NODE_ID", err)
	}
	if err != nil {
		return command.Usage("%w", err)
	}
	if err := cfg.CheckTLSFiles(time.Now()); err != nil {
		return command.Usage("%w", err)
	}
	log, err := newLogger(cfg.Log, a.Err)
	if err != nil {
		return command.Usage("%w", err)
	}
	defer log.queue.Flush()
	traces, err := otlp.FromEnvironment(a.app.Name, os.Getenv, log.Logger)
	if err != nil {
		return command.Usage("%w", err)
	}
	defer stopTraces(traces)
	if o.paused {
		a.app.Options, a.app.Serve, o.listen = append(slices.Clone(a.app.Options), node.WithAppPaused()), nil, ""
	}
	listener, err := listen(o.listen)
	if err != nil {
		return err
	}
	defer closeListener(listener)
	starting, cancel := context.WithTimeout(ctx, cmp.Or(o.start, math.MaxInt64))
	defer cancel()
	n, err := a.app.startNode(starting, cfg, log, traces, nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: raise --start-timeout, which is %v", err, o.start)
	}
	if errors.Is(err, context.Canceled) {
		return nil // a signal came before there was anything to drain
	}
	if err != nil {
		return err
	}
	if listener != nil {
		n.Listener = n.limited(listener)
		n.Log.Info("app listens", "address", listener.Addr().String())
	}
	r := &runner{node: n, app: a.app, file: o.file, drain: o.drain, log: log, systemd: newNotifier(log.Logger)}
	return r.run(ctx, hangups)
}

// stopTraces sends the spans that wait, for a short time.
func stopTraces(traces *trace.TracerProvider) {
	if traces == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), tracesTimeout)
	defer cancel()
	_ = traces.Shutdown(ctx) // logged already
}

// runner runs a node until it stops.
type runner struct {
	node    *Node
	app     App
	file    string // of the configuration; "" if that comes from the environment alone
	drain   time.Duration
	log     *nodeLog
	systemd notifier
}

// run returns when the node has stopped: by itself, or drained because ctx ended or the app failed.
func (r *runner) run(ctx context.Context, hangups <-chan os.Signal) error {
	go r.systemd.ready(ctx, r.node.Node)
	failed := make(chan error, 1)
	service := r.app.serve(ctx, r.node, failed)
	for {
		select {
		case <-r.node.Done():
			return errors.Join(service.stop(r.drain), cmp.Or(r.node.Err(), errors.New("the node stopped")))
		case <-hangups:
			r.reload()
		case err := <-failed:
			r.app.HandOverFirst = false // it serves nobody
			return cmp.Or(r.stop(ctx, service), err)
		case <-ctx.Done():
			return r.stop(ctx, service)
		}
	}
}

// stop ends the app first, because a node that drains refuses its requests.
func (r *runner) stop(ctx context.Context, service *service) error {
	r.systemd.send("STOPPING=1", "STATUS=draining")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.drain)
	defer cancel()
	r.app.handOver(ctx, r.node, r.drain)
	err := service.stop(r.drain)
	return errors.Join(err, r.node.Shutdown(ctx))
}

// reload reads the configuration again. If it has an error, the node keeps the one that it has.
func (r *runner) reload() {
	if r.node.ClusterID() != "" { // otherwise systemd still waits for the start
		r.systemd.reloading()
		defer r.systemd.send("READY=1")
	}
	cfg, err := config.Load(r.file)
	var changed, needRestart []string
	if err == nil {
		changed, needRestart, err = r.node.Reload(cfg)
	}
	problem := actors.Problem{Cause: finding.FileRefused.Cause}
	if err != nil {
		r.log.Error("configuration not reloaded after SIGHUP, nothing has changed", zap.Error(err))
		problem.Message = "its configuration was refused after SIGHUP"
		problem.NextStep = `run "rivven-node config check" on that node, correct the file, and send SIGHUP again`
	}
	actors.ReportProblem(r.node.System(), problem) // without a message, it withdraws an earlier one
	if err != nil {
		return
	}
	for _, warning := range cfg.Warnings() {
		r.log.Warn("reloaded configuration has a warning", zap.String("details", warning))
	}
	r.log.Info("configuration reloaded after SIGHUP", zap.Strings("changed", changed), zap.Strings("need_restart", needRestart))
}
