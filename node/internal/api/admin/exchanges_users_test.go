//go:build long

package admin_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func exchangeWithUsers(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	open := func(isUpgraded bool, change ...func(*admin.Config)) *world {
		w := newWorld(t, change...)
		for id := uint64(1); id <= 3 && isUpgraded; id++ {
			w.setUp(t, &metadata.RegisterNode{Node: &metadata.Node{
				NodeId: id, Replica: id * 10, Address: fmt.Sprintf("node%d:9093", id), Weight: 1, Generation: 2,
				FeatureLevel: featurelevel.Latest,
			}})
			w.setUp(t, &metadata.SetConfig{Key: users.ReportKey(id), Value: []byte(`{"revision":1000}`)})
		}
		w.on(func(message any) any {
			if _, asksForState := message.(*nodeview.GetState); asksForState {
				return &nodeview.State{Index: w.index, View: w.machine.(*metadata.Machine).State()}
			}
			return nil
		})
		return w
	}
	send := func(w *world, operation, path, body string, want int, code client.Code) {
		t.Helper()
		method, _, _ := strings.Cut(operation, " ")
		judge(operation, w.url, request{method: method, path: path, body: body}, want, code)
	}
	_, hash := access.NewSecret()
	line := func(name, role string) string {
		return fmt.Sprintf(`{"name":%q,"credential":{"role":%q,"hash":%q}}`, name, role, hash)
	}
	lines := func(role string) string { return `{"lines":[` + line("shop", role) + "]}" }
	names := strings.TrimSuffix(strings.Repeat(strings.Repeat("x", 256)+",", 64), ",")
	hugeRole := "kafka:produce=" + names + ";consume=" + names + ";groups=" + names
	const (
		create, update = "POST /v1/users", "PATCH /v1/users/{name}"
		apply, add     = "PUT /v1/users", "POST /v1/users/import"
		revoke, one    = "DELETE /v1/users/{name}", "DELETE /v1/users/{name}/credentials/{id}"
		list, confirm  = "GET /v1/users", "POST /v1/users/confirm"
		firstAdmin     = `{"name":"root","credential":{"role":"admin"}}`
	)
	send(open(false), create, "/v1/users", firstAdmin, 409, client.CodeUnsupported)

	w := open(true)
	send(w, create, "/v1/users", line("shop", "read-only"), 409, client.CodeRefused)
	send(w, add, "/v1/users/import", lines("read-only"), 409, client.CodeRefused)
	send(w, apply, "/v1/users", lines("read-only"), 409, client.CodeRefused)
	send(w, apply, "/v1/users", lines("admin"), 200, "")
	send(w, update, "/v1/users/shop", `{"role":"read-only"}`, 409, client.CodeRefused)
	send(w, revoke, "/v1/users/shop", "", 409, client.CodeRefused)
	send(w, one, "/v1/users/shop/credentials/"+hash[len("sha256:"):][:12], "", 409, client.CodeRefused)
	send(w, confirm, "/v1/users/confirm", `{"revoke":["shop"]}`, 409, client.CodeRefused)
	send(w, create, "/v1/users", firstAdmin, 201, "")
	send(w, add, "/v1/users/import", lines("admin"), 200, "")
	send(w, list, "/v1/users?limit=1", "", 200, "")
	send(w, update, "/v1/users/shop", `{"add":{},"rotate":true,"grace_ms":3600000}`, 200, "")
	send(w, list, "/v1/users", "", 200, "")
	send(w, update, "/v1/users/shop", `{"role":"`+hugeRole+`"}`, 422, client.CodeLimitExceeded)
	send(w, apply, "/v1/users", lines(hugeRole), 422, client.CodeLimitExceeded)
	send(w, one, "/v1/users/shop/credentials/"+hash[len("sha256:"):][:12], "", 200, "")
	send(w, revoke, "/v1/users/shop", "", 200, "")
	send(w, confirm, "/v1/users/confirm", "{}", 200, "")
	_, hash = access.NewSecret()
	send(w, create, "/v1/users", line("big", hugeRole), 422, client.CodeLimitExceeded)
	send(w, add, "/v1/users/import", `{"lines":[`+line("big", hugeRole)+"]}", 422, client.CodeLimitExceeded)
	send(w, update, "/v1/users/typo", `{"role":"admin"}`, 404, client.CodeNotFound)
	send(w, revoke, "/v1/users/typo", "", 404, client.CodeNotFound)
	send(w, one, "/v1/users/root/credentials/typo", "", 404, client.CodeNotFound)
	send(w, confirm, "/v1/users/confirm", `{"revoke":["typo"]}`, 404, client.CodeNotFound)

	hasty := open(true, func(c *admin.Config) { c.RequestTimeout = 200 * time.Millisecond })
	hasty.on(muteChanges)
	for operation, body := range map[string]string{
		list: "", create: firstAdmin, apply: lines("admin"), add: lines("admin"), confirm: "{}",
		update: `{"role":"admin"}`, revoke: "", one: "",
	} {
		_, path, _ := strings.Cut(operation, " ")
		send(hasty, operation, path, body, 504, client.CodeTimeout)
	}
}
