package admin_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func TestDestructiveRoutesAreLoggedWithoutKeys(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	w := newWorld(t, func(c *admin.Config) { c.Log = zap.New(core) })
	by := "by:user "
	// These end a state or an app's own entry, and lose nothing else.
	harmlessDeletions := []string{"/drain", "/blocked/{node}", "/pause", "/override", "/pin", "/move", "{key...}", "{name...}", "/leases/{id}"}
	fill := strings.NewReplacer("{name}", "x", "{key}", "s3cret", "{node}", "7", "{partition}", "0", "{group}", "x", "{consumer}", "x", "{index}", "x")
	for _, declare := range reflect.ValueOf(client.Operations).Methods() {
		spec := declare.Call(nil)[0].Field(0).Interface().(*operation.Spec)
		method, path, _ := strings.Cut(spec.Route, " ")
		if !spec.Destroys {
			isKnown := slices.ContainsFunc(harmlessDeletions, func(end string) bool { return strings.HasSuffix(path, end) })
			if method == "DELETE" && !isKnown {
				t.Errorf("%s doesn't say that it destroys something", spec.Route)
			}
			continue
		}
		if strings.HasSuffix(path, "/import") {
			path += "?existing=overwrite"
		}
		request{method: method, path: fill.Replace(path)}.do(t, w.url)
		var lines []string
		for _, e := range logged.TakeAll() {
			if e.Message == "destructive operation" {
				lines = append(lines, fmt.Sprint(e.ContextMap()))
			}
		}
		if len(lines) != 1 || !strings.Contains(lines[0], spec.Route) || !strings.Contains(lines[0], by) || strings.Contains(lines[0], "s3cret") {
			t.Errorf("%s has logged %q", spec.Route, lines)
		}
	}
}

func TestTheLineSaysWhatThePathDoesNot(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	w := newWorld(t, func(c *admin.Config) { c.Log = zap.New(core) })
	for want, r := range map[string]request{
		`id="billing-7"`:      {method: "POST", path: "/v1/ledger/abort?id=billing-7"},
		"discard=true":        {method: "POST", path: "/v1/ledger/losses/orders", body: `{"discard":true}`},
		`"accept_types":true`: {method: "PATCH", path: "/v1/kinds/cart", body: `{"accept_types":true}`},
		"accept_loss":         {method: "POST", path: "/v1/topics/t/partitions/0/leader", body: `{"accept_loss":true}`},
	} {
		r.do(t, w.url)
		lines := logged.FilterMessage("destructive operation").All()
		if len(lines) != 1 || !strings.Contains(fmt.Sprint(lines[0].ContextMap()["detail"]), want) {
			t.Errorf("%s has logged %v, want the detail %s", r.path, lines, want)
		}
		logged.TakeAll()
	}
}
