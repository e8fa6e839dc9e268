package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/otlp"
	"github.com/hupe1980/rivven-cluster/node/config"
)

const tracesTimeout = 2 * time.Second // for the last spans

func (a program) node() *cobra.Command {
	var file string
	var drain, start time.Duration
	c := &cobra.Command{
		Use: "run --config FILE", Short: "Run one node until SIGTERM or SIGINT, which drains it", Args: cobra.NoArgs,
		Long: `Run one node. It logs to the standard error.

SIGTERM and SIGINT drain the node: it hands over what it leads, leaves the
cluster and exits with 0. A second signal, at least a second later, ends it at
once. If the node stops because of an error, it exits with 1 and the last line
of its log names the error.

SIGHUP reads the configuration again. The log says what has changed, and what
needs a restart. Certificates are read again whenever they change.

Under systemd, use Type=notify-reload: the service is ready once the node
belongs to a cluster.

With OTEL_EXPORTER_OTLP_ENDPOINT, such as http://127.0.0.1:4318, the node sends
traces of API requests to an OpenTelemetry collector. OTEL_TRACES_SAMPLER and
OpenTelemetry's other variables apply.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			hangups := make(chan os.Signal, 1)
			signal.Notify(hangups, syscall.SIGHUP) // its default is to end the process, without draining
			defer signal.Stop(hangups)
			cfg, err := config.Load(file)
			if err != nil && file == "" {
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
			traces, err := otlp.FromEnvironment(os.Getenv, log.Logger)
			if err != nil {
				return command.Usage("%w", err)
			}
			defer stopTraces(traces)
			starting, cancel := context.WithTimeout(cmd.Context(), cmp.Or(start, math.MaxInt64))
			defer cancel()
			n, err := startNode(starting, cfg, log, withTraces(traces)...)
			if errors.Is(err, context.DeadlineExceeded) {
				return fmt.Errorf("%w: raise --start-timeout, which is %v", err, start)
			}
			if errors.Is(err, context.Canceled) {
				return nil // a signal came before there was anything to drain
			}
			if err != nil {
				return err
			}
			r := &runner{node: n, file: file, drain: drain, log: log, systemd: newNotifier(log.Logger)}
			return r.run(cmd.Context(), hangups)
		},
	}
	c.Flags().StringVar(&file, "config", "", "YAML file; without it, the configuration comes from RIVVEN_ variables alone")
	c.Flags().DurationVar(&drain, "drain-timeout", 30*time.Second, "how long draining may take")
	c.Flags().DurationVar(&start, "start-timeout", 5*time.Minute, "how long opening the data may take; 0: no limit")
	command.Must(c.MarkFlagFilename("config", "yaml", "yml"))
	return c
}

func withTraces(traces *trace.TracerProvider) []node.Option {
	if traces == nil {
		return nil
	}
	return []node.Option{node.WithTracerProvider(traces)}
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

// startNode runs a node on its own actor system. Its metrics include those of the Go runtime and of the process.
func startNode(ctx context.Context, cfg node.Config, log *nodeLog, options ...node.Option) (*node.Node, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return node.Start(ctx, newActorSystem(log.Logger), cfg,
		append(options, node.WithLogger(log.Logger), log.control(), node.WithMetrics(registry, registry))...)
}

// runner runs a node until it stops.
type runner struct {
	node    *node.Node
	file    string // of the configuration; "" if that comes from the environment alone
	drain   time.Duration
	log     *nodeLog
	systemd notifier
}

// run returns when the node has stopped: with the error if it stopped by itself, or after draining it when ctx ends.
func (r *runner) run(ctx context.Context, hangups <-chan os.Signal) error {
	go r.systemd.ready(ctx, r.node)
	for {
		select {
		case <-r.node.Done():
			if err := r.node.Err(); err != nil {
				return err
			}
			return errors.New("the node stopped")
		case <-hangups:
			r.reload()
		case <-ctx.Done():
			r.systemd.send("STOPPING=1", "STATUS=draining")
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.drain)
			defer cancel()
			return r.node.Shutdown(ctx)
		}
	}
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
	if err != nil {
		r.log.Error("configuration not reloaded after SIGHUP, nothing has changed", zap.Error(err))
		return
	}
	for _, warning := range cfg.Warnings() {
		r.log.Warn("reloaded configuration has a warning", zap.String("details", warning))
	}
	r.log.Info("configuration reloaded after SIGHUP", zap.Strings("changed", changed), zap.Strings("need_restart", needRestart))
}
