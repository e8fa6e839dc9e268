package cli_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const appPatience = time.Minute

// counters returns a kind that adds ten for each request. It has the name of dev's demo kind.
func counters(replicas uint32) ringactor.Kind {
	k := ringactor.Durable("page", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		sum.Value += 10
		return sum, nil
	})
	k.Partitions, k.ReplicationFactor = 2, replicas
	return k
}

func count(n *cli.Node, k ringactor.Kind) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), appPatience)
		defer cancel()
		sum, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, k, "home", wrapperspb.String(""))
		_, _ = fmt.Fprint(w, sum.GetValue(), err)
	}
}

// transcript is an output in which a test can wait for a text.
type transcript struct {
	mu      sync.Mutex
	text    strings.Builder
	written chan struct{}
}

func newTranscript() *transcript { return &transcript{written: make(chan struct{}, 1)} }

func (s *transcript) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.written <- struct{}{}:
	default:
	}
	return s.text.Write(b)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func (s *transcript) await(t *testing.T, want string) {
	t.Helper()
	for limit := time.After(appPatience); !strings.Contains(s.String(), want); {
		select {
		case <-s.written:
		case <-limit:
			t.Fatalf("no %q in:\n%s", want, s)
		}
	}
}

// startApp runs a command of an app. stop interrupts it and returns its exit code.
func startApp(t *testing.T, app cli.App, args ...string) (out *transcript, stop func() int) {
	out = newTranscript()
	ctx, interrupt := context.WithCancel(t.Context())
	exit := make(chan int, 1)
	go func() { exit <- app.Run(ctx, args, out, out) }()
	stop = sync.OnceValue(func() int { interrupt(); return <-exit })
	t.Cleanup(func() { stop() })
	return out, stop
}

// runAlone returns the arguments that run a new cluster of one node.
func runAlone(t *testing.T, more ...string) []string {
	t.Helper()
	dir := t.TempDir()
	makeCertificate(t, dir)
	file := filepath.Join(dir, "node.yaml")
	yaml := fmt.Sprintf(`cluster: {node_id: 1, bind_address: "127.0.0.1:0", data_dir: %q, gossip: {bind_port: -1}, `+
		`admin: {bind_address: "127.0.0.1:0"}}`, filepath.Join(dir, "data"))
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"run", "--config", file}, more...)
}

// fetchText returns the body of a page, or the text of the error.
func fetchText(address string) string {
	answer, err := http.Get("http://" + address)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

func TestAppInDevServesOnEachNodeAndKeepsItsState(t *testing.T) {
	await.Medium(t)
	taken := httptest.NewServer(http.NotFoundHandler())
	defer taken.Close()
	kind, nodes := counters(3), make(chan *cli.Node, 3)
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	greeting := flags.String("greeting", "", "")
	app := cli.App{
		Kinds:  []ringactor.Kind{kind},
		Listen: strings.TrimPrefix(taken.URL, "http://127.0.0.1"),
		Flags:  flags,
		Serve: cli.HTTP(func(n *cli.Node) http.Handler {
			n.Log.Info(*greeting)
			nodes <- n
			return count(n, kind)
		}),
	}
	dir, sum := t.TempDir(), 0
	for range 2 {
		out, stop := startApp(t, app, "dev", "--admin-port", "0", "--data-dir", dir, "--greeting", "good day")
		out.await(t, "the cluster is ready")
		for range 3 {
			address := (<-nodes).Listener.Addr().String()
			out.await(t, "app: 127.0.0.1:"+strings.TrimPrefix(address, "127.0.0.1:"))
			sum += 10
			if got := fetchText(address); got != fmt.Sprint(sum, nil) {
				t.Fatalf("%s answers %q, want %d", address, got, sum)
			}
		}
		if exit := stop(); exit != 0 || strings.Count(out.String(), "good day") != 3 {
			t.Fatalf("exit %d\n%s", exit, out)
		}
	}
}

func TestAppFinishesRequestsBeforeItsNodeDrains(t *testing.T) {
	spans := newTranscript()
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(spans, r.Body) }))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	kind, answer := counters(1), make(chan string, 1)
	app := cli.App{Name: "the-shop", Kinds: []ringactor.Kind{kind}, Listen: "127.0.0.1:0"}
	app.Serve = func(ctx context.Context, n *cli.Node) error {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /slow", func(w http.ResponseWriter, r *http.Request) {
			n.Log.Info("in flight")
			<-ctx.Done()
			count(n, kind)(w, r)
		})
		go func() { answer <- fetchText(n.Listener.Addr().String() + "/slow") }()
		return cli.HTTP(func(*cli.Node) http.Handler { return mux })(ctx, n)
	}
	out, stop := startApp(t, app, runAlone(t, "--drain-timeout", "2m")...)
	out.await(t, "in flight")
	if exit, got := stop(), <-answer; exit != 0 || got != "10 <nil>" {
		t.Fatalf("exit %d, answer %q\n%s", exit, got, out)
	}
	for _, want := range []string{"the-shop", "GET /slow", "rivven.node_id"} {
		spans.await(t, want)
	}
}

func TestAppIsAFullNode(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the signals and sockets of Linux")
	}
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	systemd := newTranscript()
	go func() { _, _ = io.Copy(systemd, socket) }()
	t.Setenv("NOTIFY_SOCKET", path)
	nodes := make(chan *cli.Node, 1)
	out, stop := startApp(t, cli.App{Serve: func(_ context.Context, n *cli.Node) error {
		n.Metrics.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "shop_orders_total"}))
		nodes <- n
		return nil
	}}, runAlone(t)...)
	systemd.await(t, "READY=1")
	n := <-nodes

	self, _ := os.FindProcess(os.Getpid()) // never fails on Linux
	if err := self.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	out.await(t, "configuration reloaded")

	n.Log.Debug("below the level")
	run(t, "log", "level", "debug", "--server", n.AdminAddress())
	n.Log.Debug("order placed")
	bundle := debugBundleText(t, n.AdminAddress())
	for _, want := range []string{`"logger":"app","msg":"order placed"`, "shop_orders_total", "process_cpu_seconds_total"} {
		if !strings.Contains(bundle, want) {
			t.Errorf("the debug bundle lacks %s", want)
		}
	}
	if exit := stop(); exit != 0 || strings.Contains(out.String(), "below the level") || strings.Contains(out.String(), `\u001b`) {
		t.Errorf("exit %d\n%s", exit, out)
	}
	systemd.await(t, "STOPPING=1")
}

func debugBundleText(t *testing.T, server string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	_, stderr, _ := run(t, "debug", "bundle", file, "--server", server)
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err, stderr)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAppStops(t *testing.T) {
	for name, test := range map[string]struct {
		serve func(context.Context, *cli.Node) error
		exit  int
		want  string
	}{
		"with its context":  {serve: func(ctx context.Context, _ *cli.Node) error { <-ctx.Done(); return ctx.Err() }},
		"with its listener": {serve: func(_ context.Context, n *cli.Node) error { return http.Serve(n.Listener, http.NotFoundHandler()) }},
		"with an error":     {func(ctx context.Context, _ *cli.Node) error { <-ctx.Done(); return errors.New("not flushed") }, 1, "not flushed"},
		"too late":          {func(_ context.Context, n *cli.Node) error { <-n.Done(); return nil }, 1, "has not returned 1s after"},
	} {
		t.Run(name, func(t *testing.T) {
			args := runAlone(t)
			if name == "too late" {
				args = append(args, "--drain-timeout", "2s")
			}
			out, stop := startApp(t, cli.App{Listen: "127.0.0.1:0", Serve: func(ctx context.Context, n *cli.Node) error {
				n.Log.Info("the shop is open")
				return test.serve(ctx, n)
			}}, args...)
			out.await(t, "the shop is open")
			if exit := stop(); exit != test.exit || !strings.Contains(out.String(), test.want) {
				t.Errorf("exit %d\n%s", exit, out)
			}
		})
	}
}

func TestAppFaults(t *testing.T) {
	await.Medium(t)
	taken := httptest.NewServer(http.NotFoundHandler())
	defer taken.Close()
	failing := cli.App{Name: "shop", Listen: "127.0.0.1:0", Serve: func(context.Context, *cli.Node) error {
		return errors.Join(context.Canceled, &client.Error{Code: client.CodeNotFound})
	}}
	dev := func(more string) []string { return strings.Fields("dev --ephemeral --admin-port 0 " + more) }
	for _, test := range []struct {
		app  cli.App
		args []string
		exit int
		want string
	}{
		{failing, runAlone(t), 1, "error: the app failed on node 1"},
		{failing, dev(""), 1, "error: the app failed on node"},
		{failing, dev("-o json"), 1, `"the app failed on node`},
		{failing, runAlone(t, "--listen", taken.Listener.Addr().String()), 1, "another address with --listen"},
		{failing, runAlone(t, "--listen", "8080"), 2, "want HOST:PORT"},
		{failing, dev("--port 65534"), 2, "want 0 to 65533"},
		{failing, dev("--wrong"), 2, "shop dev --help"},
		{cli.App{Listen: "8080"}, dev(""), 2, "want HOST:PORT"},
		{cli.App{Serve: cli.HTTP(nil)}, runAlone(t), 1, "set App.Listen"},
		{cli.App{Kinds: []ringactor.Kind{counters(1), counters(1)}}, dev(""), 1, "page"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), appPatience)
		out := newTranscript()
		if exit := test.app.Run(ctx, test.args, out, out); exit != test.exit || ctx.Err() != nil || !strings.Contains(out.String(), test.want) {
			t.Errorf("%q: exit %d, want %d and %q:\n%s", test.args, exit, test.exit, test.want, out)
		}
		cancel()
	}
}

func TestAppFlagWithATakenNamePanics(t *testing.T) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.String("config", "", "")
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "--config: rename") {
			t.Errorf("the panic is %s", got)
		}
	}()
	cli.App{Flags: flags}.Run(t.Context(), []string{"version"}, io.Discard, io.Discard)
}
