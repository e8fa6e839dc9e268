package admin

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

// Any key arrives unchanged, and never changes the route.
func FuzzRouter(f *testing.F) {
	for _, key := range []string{"", "a", "/", "a//b/", ".", "..", "../status", "%2F", "{key}", "a b\xff"} {
		f.Add(key)
	}
	const segment, rest = "GET /v1/keys/{key}/history", "GET /v1/config/{key...}"
	all := newRouter([]route{{pattern: "GET /v1/status"}, {pattern: "GET /v1/config"}, {pattern: segment}, {pattern: rest}})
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
			if got := all.find(&http.Request{Method: http.MethodHead, URL: u}); got.pattern != want || got.values["key"] != key {
				t.Errorf("%s has the route %q and the key %q, want %q and %q", path, got.pattern, got.values["key"], want, key)
			}
		}
	})
}

// Without a permission, every token that may read the status would see the data of a kind.
func TestRoutesIntoAKindNeedAPermission(t *testing.T) {
	s := &Server{cfg: Config{System: actor.NewActorSystem()}}
	defer s.cfg.System.Shutdown()
	for _, r := range s.routeTable() {
		if strings.Contains(r.pattern, kindsPath+"{name}/") && r.needs == 0 {
			t.Errorf("%s needs no permission", r.pattern)
		}
	}
}
