package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// Any key arrives unchanged, and never changes the route.
func FuzzRouter(f *testing.F) {
	for _, key := range []string{"", "a", "/", "a//b/", ".", "..", "../status", "%2F", "{key}", "a b\xff"} {
		f.Add(key)
	}
	const segment, rest = "GET /v1/keys/{key}/history", "GET /v1/config/{key...}"
	var table []route
	for _, pattern := range []string{"GET /v1/status", "GET /v1/config", segment, rest} {
		table = append(table, route{Spec: &operation.Spec{Route: pattern}})
	}
	all := newRouter(table)
	f.Fuzz(func(t *testing.T, key string) {
		escaped := url.PathEscape(key)
		for path, want := range map[string]string{
			"/v1/keys/" + escaped + "/history":                      segment,
			"/v1/config/" + escaped:                                 rest,
			"/v1/config/" + strings.ReplaceAll(escaped, "%2F", "/"): rest,
		} {
			if key == "" && want == segment {
				want = ""
			}
			u, err := url.ParseRequestURI(path)
			if err != nil {
				t.Fatal(err)
			}
			got := all.find(&http.Request{Method: http.MethodHead, URL: u})
			if pattern := cmp.Or(got.Spec, &operation.Spec{}).Route; pattern != want || got.values["key"] != key {
				t.Errorf("%s has the route %q and the key %q, want %q and %q", path, pattern, got.values["key"], want, key)
			}
		}
	})
}

// Without a permission, every token that may read the status would see the data of a kind.
func TestRoutesIntoAKindNeedAPermission(t *testing.T) {
	s := &Server{cfg: Config{System: actor.NewActorSystem()}}
	defer s.cfg.System.Shutdown()
	for _, r := range s.routeTable() {
		if strings.Contains(r.Route, kindsPath+"{name}/") && permissions[r.Needs] == 0 {
			t.Errorf("%s needs no permission", r.Route)
		}
	}
}
