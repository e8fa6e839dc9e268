package raftnode

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/swimnode"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const day = 24 * time.Hour

// warnings receives the lines of a log.
type warnings chan string

func (w warnings) Write(line []byte) (int, error) {
	select {
	case w <- string(line):
	default:
	}
	return len(line), nil
}

// await returns the next line that contains a text.
func (w warnings) await(t *testing.T, text string) string {
	t.Helper()
	for {
		if line := await.Value(t, w); strings.Contains(line, text) {
			return line
		}
	}
}

func loggedSystem() (*actor.ActorSystem, warnings) {
	lines := make(warnings, 1000)
	core := zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), zapcore.AddSync(lines), zap.WarnLevel)
	return live.NewSystem(actors.WithLogger(zap.New(core))).ActorSystem, lines
}

// certificate was issued 300 days ago. It and its CA expire after the given times from now.
func certificate(t *testing.T, left, leftOfCA time.Duration) certs.Source {
	t.Helper()
	const age = 300 * day
	ca, err := certs.NewCA("test", time.Now().Add(-age), age+leftOfCA)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssueNode(1, time.Now().Add(-age), age+left, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate)
	return certs.Static(roots, pair)
}

// alone configures a real node on loopback that has no peers.
func alone(t *testing.T, tls certs.Source) Config {
	t.Helper()
	return Config{Address: freeport.Address(t), TLS: tls, DataDir: t.TempDir(), Group: "sum", Machine: func() consensus.Machine { return &counter{} }}
}

type stoppable interface{ Shutdown(context.Context) error }

func stopAtEnd(t *testing.T, n stoppable, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

var parts = map[string]func(context.Context, *actor.ActorSystem, Config) (stoppable, error){
	"raftnode": func(ctx context.Context, system *actor.ActorSystem, cfg Config) (stoppable, error) {
		return Start(ctx, system, cfg)
	},
	"swimnode": func(ctx context.Context, system *actor.ActorSystem, cfg Config) (stoppable, error) {
		return swimnode.Start(ctx, system, swimnode.Config{Address: cfg.Address, TLS: cfg.TLS})
	},
}

func TestPartsWarnOfTheirCertificate(t *testing.T) {
	foreign := certificate(t, 100*day, 1000*day)
	foreign.Roots = certificate(t, 100*day, 1000*day).Roots
	for _, c := range []struct {
		name, want string
		tls        certs.Source
	}{
		{"valid", "", certificate(t, 30*day+time.Hour, 1000*day)},
		{"expires", "tls cert create --id 1", certificate(t, 30*day-time.Hour, 1000*day)},
		{"CA expires", "its CA expires then, too", certificate(t, 10*day, 10*day)},
		{"expired", "so new connections fail", certificate(t, -time.Hour, 1000*day)},
		{"other CA", "will refuse this node's certificate", foreign},
	} {
		for name, start := range parts {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				system, lines := loggedSystem()
				n, err := start(t.Context(), system, alone(t, c.tls))
				stopAtEnd(t, n, err)
				if err := n.Shutdown(t.Context()); err != nil { // it flushes the log
					t.Fatal(err)
				}
				var log string
				for len(lines) > 0 {
					log += <-lines
				}
				if !strings.Contains(log, c.want) || c.want == "" && strings.Contains(log, "certificate") {
					t.Errorf("got the log %q, want %q", log, c.want)
				}
			})
		}
	}
}

func TestSecondNodeOfASystemNamesTheWay(t *testing.T) {
	tls := certificate(t, 100*day, 1000*day)
	for name, first := range parts {
		t.Run(name, func(t *testing.T) {
			system, _ := loggedSystem()
			n, err := first(t.Context(), system, alone(t, tls))
			stopAtEnd(t, n, err)
			refusals := []error{remote.NewRemote(system, remote.Configure("127.0.0.1", 0, remote.WithDevTLS())).Start()}
			for _, second := range parts {
				_, err := second(t.Context(), system, alone(t, tls))
				refusals = append(refusals, err)
			}
			for _, err := range refusals {
				if !strings.Contains(fmt.Sprint(err), "start only raftnode and set its Config.Membership") {
					t.Errorf("got %v", err)
				}
			}
		})
	}
}

// padded is a counter with a snapshot of 900 KiB, which counts twice in the budget.
type padded struct{ counter }

func (p *padded) Snapshot() (io.WriterTo, error) {
	return bytes.NewReader(fmt.Appendf(nil, "%-921600d", p.sum)), nil
}

func TestWarnsBeforeStateBytesAreUsedUp(t *testing.T) {
	await.Medium(t) // a node without peers waits four seconds for some
	system, lines := loggedSystem()
	cfg := alone(t, certificate(t, 100*day, 1000*day))
	cfg.StateBytes, cfg.Machine = 2<<20, func() consensus.Machine { return &padded{} }
	n, err := Start(t.Context(), system, cfg)
	stopAtEnd(t, n, err)
	if _, err := n.Propose(t.Context(), wrapperspb.Int64(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := n.ask(t.Context(), &consensus.TakeSnapshot{}); err != nil {
		t.Fatal(err)
	}
	if line := lines.await(t, "a budget is running out"); !strings.Contains(line, "of its budget of 2 MiB") || !strings.Contains(line, "StateBytes") {
		t.Errorf("got %s", line)
	}
}

// blocking is a state machine that doesn't return from Apply until it is released.
type blocking struct {
	counter
	entered func()
	release <-chan struct{}
}

func (b *blocking) Apply(e consensus.Entry) (proto.Message, error) {
	b.entered()
	<-b.release
	return b.counter.Apply(e)
}

func TestShutdownWithoutADeadlineReturnsWhileTheMachineBlocks(t *testing.T) {
	await.Long(t) // it waits for the timeout of 30 s
	t.Parallel()
	ctx, entered := context.WithTimeout(t.Context(), time.Minute)
	defer entered()
	release := make(chan struct{})
	cfg := alone(t, certificate(t, 100*day, 1000*day))
	cfg.Machine = func() consensus.Machine { return &blocking{entered: entered, release: release} }
	n, err := Start(t.Context(), actor.NewActorSystem(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Propose(ctx, wrapperspb.Int64(1)); ctx.Err() == nil {
		t.Fatalf("the machine was not called: %v", err)
	}
	returned := make(chan error, 1)
	go func() { returned <- n.Shutdown(context.Background()) }()
	select {
	case err := <-returned:
		if !strings.Contains(fmt.Sprint(err), "an actor blocks") {
			t.Errorf("got %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("Shutdown doesn't return")
	}
	close(release)
	<-n.Done()
}
