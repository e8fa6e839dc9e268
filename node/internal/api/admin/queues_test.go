//go:build long

package admin_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// exchangeWithQueues gets every documented answer of the routes about dead records.
func exchangeWithQueues(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	shop := shoptest.StartWithQueues(t)
	for token, sees := range map[string]bool{shoptest.SupportToken: true, shoptest.ViewerToken: false} {
		c := must(client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: token}))(t)
		if r := must(c.QueueDead(t.Context(), "mailer", ""))(t).Records[0]; strings.Contains(r.Error, "4711") != sees {
			t.Errorf("%s sees %+v", token, r)
		}
	}
	for _, q := range []struct{ route, parameter, name, kind string }{
		{"/v1/consumers/{consumer}/dead", "{consumer}", "mailer", "rivven-queue-mailer"},
		{"/v1/kafka-groups/{group}/dead", "{group}", "packing", "rivven-kafka-shares"},
	} {
		header := map[string]string{"Authorization": "Bearer " + shoptest.ViewerToken}
		ask := func(method, name, query, body string, want int, code client.Code) {
			t.Helper()
			r := request{method: method, path: strings.ReplaceAll(q.route, q.parameter, name) + query, body: body, header: header}
			judge(method+" "+q.route, "http://"+shop.AdminAddress(), r, want, code)
		}
		ask("GET", q.name, "", "", 200, "")
		ask("GET", q.name, "?from=nowhere", "", 400, client.CodeInvalid)
		ask("GET", "nil", "", "", 404, client.CodeNotFound)
		ask("POST", q.name, "", `{"drop":true}`, 403, client.CodeForbidden)
		header["Authorization"] = "Bearer " + shoptest.AdminToken
		ask("POST", q.name, "", `{"drop":true,"retry":true}`, 400, client.CodeInvalid)
		ask("POST", q.name, "", `{"drop":true,"offsets":[2]}`, 404, client.CodeNotFound)
		ask("POST", q.name, "", strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
		key := q.name + "/orders/0"
		must(shop.Admin.Durable(q.kind).PauseKey(t.Context(), key))(t)
		ask("POST", q.name, "", `{"drop":true}`, 504, client.CodeUnknownOutcome)
		must(shop.Admin.Durable(q.kind).ResumeKey(t.Context(), key))(t)
		ask("POST", q.name, "", `{"drop":true}`, 200, "")
		header["Content-Type"] = "text/plain"
		ask("POST", q.name, "", `{}`, 415, client.CodeMediaType)
	}
}
