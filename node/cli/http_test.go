package cli_test

import (
	"context"
	"net/http"
	"regexp"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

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
