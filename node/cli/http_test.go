package cli_test

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The hardest case is a stream that reaches its handler only after the server began to shut down.
func TestStreamsDontKeepAnAppFromStopping(t *testing.T) {
	kind := counters(1).With(ringactor.ExposeEvent[*wrapperspb.Int64Value]())
	app := cli.App{Kinds: []ringactor.Kind{kind}, Listen: "127.0.0.1:0"}
	app.Serve = func(ctx context.Context, n *cli.Node) error {
		go fetchText(n.Listener.Addr().String() + "/v1/kinds/page/events")
		return cli.HTTP(func(n *cli.Node) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				shuttingDown, cancel := context.WithCancel(r.Context())
				r.Context().Value(http.ServerContextKey).(*http.Server).RegisterOnShutdown(cancel)
				n.Log.Info("in flight")
				<-shuttingDown.Done()
				ringactor.Handler(n, kind).ServeHTTP(w, r)
				n.Log.Info("stream ended", "by_client", r.Context().Err() != nil)
			})
		})(ctx, n)
	}
	out, stop := startApp(t, app, runAlone(t, "--drain-timeout", "2m")...)
	out.await(t, "in flight")
	if exit := stop(); exit != 0 || !regexp.MustCompile(`by_client\W+false`).MatchString(out.String()) {
		t.Fatalf("exit %d\n%s", exit, out)
	}
}

func TestAnAppsOwnStreamsEndWhenItStops(t *testing.T) {
	await.Medium(t)
	kind := counters(1)
	app := cli.App{Kinds: []ringactor.Kind{kind}, Listen: "127.0.0.1:0"}
	app.Serve = func(ctx context.Context, n *cli.Node) error {
		mux := http.NewServeMux()
		streamEnded := make(chan struct{})
		mux.HandleFunc("GET /stream", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			w.(http.Flusher).Flush()
			n.Log.Info("stream is open")
			<-r.Context().Done()
			close(streamEnded)
		})
		mux.HandleFunc("GET /download", func(w http.ResponseWriter, r *http.Request) {
			w.(http.Flusher).Flush()
			n.Log.Info("download is open")
			<-streamEnded
			n.Log.Info("download goes on", "cancelled", r.Context().Err() != nil)
			<-r.Context().Done()
		})
		mux.HandleFunc("GET /late", func(w http.ResponseWriter, r *http.Request) {
			n.Log.Info("late is open")
			<-ctx.Done()
			w.Header().Set("Content-Type", "text/event-stream")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		mux.HandleFunc("GET /poll", func(_ http.ResponseWriter, r *http.Request) {
			n.Log.Info("poll is open")
			for _, err := range ringactor.Watch(r.Context(), n, kind, "quiet") {
				n.Log.Info("poll ended", "unavailable", errors.Is(err, ringactor.ErrUnavailable))
			}
		})
		for _, path := range []string{"/stream", "/download", "/late", "/poll"} {
			go fetchText(n.Listener.Addr().String() + path)
		}
		return cli.HTTP(func(*cli.Node) http.Handler { return mux })(ctx, n)
	}
	out, stop := startApp(t, app, runAlone(t, "--drain-timeout", "1m")...)
	for _, name := range []string{"stream", "download", "late", "poll"} {
		out.await(t, name+" is open")
	}
	exit := stop()
	logged := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(out.String()) }
	if exit != 0 || !logged(`poll ended.*unavailable\W+true`) || !logged(`download goes on.*cancelled\W+false`) {
		t.Fatalf("exit %d\n%s", exit, out)
	}
}
