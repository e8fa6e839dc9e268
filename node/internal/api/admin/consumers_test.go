//go:build long

package admin_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// exchangeWithConsumers gets every documented answer of the routes about consumers.
func exchangeWithConsumers(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const get, reset = "GET /v1/consumers/{consumer}", "POST /v1/consumers/{consumer}/reset"
	shop := shoptest.StartWithStuckConsumer(t)
	for token, sees := range map[string]bool{shoptest.SupportToken: true, shoptest.ViewerToken: false} {
		c := must(client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: token}))(t)
		if p := must(c.Consumer(t.Context(), "billing"))(t).Partitions[1]; strings.Contains(p.Error, "4711") != sees || p.ErrorTime == nil {
			t.Errorf("%s sees %+v", token, p)
		}
	}
	header := map[string]string{"Authorization": "Bearer " + shoptest.SupportToken}
	ask := func(operation, name, body string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(strings.ReplaceAll(operation, "{consumer}", name), " ")
		judge(operation, "http://"+shop.AdminAddress(), request{method: method, path: path, body: body, header: header}, want, code)
	}
	ask("GET /v1/consumers", "", "", 200, "")
	ask(get, "billing", "", 200, "")
	ask(get, "a.b", "", 400, client.CodeInvalid)
	ask(get, "nil", "", 404, client.CodeNotFound)
	ask(reset, "billing", `{"end":true}`, 403, client.CodeForbidden)
	header["Authorization"] = "Bearer " + shoptest.AdminToken
	for _, bad := range []string{`{}`, `{"start":true,"end":true}`, `{"offset":0}`, `{"partitions":[1],"offset":2}`} {
		ask(reset, "billing", bad, 400, client.CodeInvalid)
	}
	ask(reset, "billing", `{"partitions":[3],"end":true}`, 404, client.CodeNotFound)
	ask(reset, "billing", strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
	ask(reset, "billing", `{"end":true}`, 200, "")
	if _, err := shop.Admin.Durable("rivven-consumer-billing").PauseKey(t.Context(), "orders/2"); err != nil {
		t.Fatal(err)
	}
	ask(reset, "billing", `{"end":true}`, 504, client.CodeUnknownOutcome)
	header["Content-Type"] = "text/plain"
	ask(reset, "billing", `{}`, 415, client.CodeMediaType)
}

// exchangeWithKafkaGroups gets every documented answer of the routes about the groups of Kafka's clients.
func exchangeWithKafkaGroups(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const get, reset, end = "GET /v1/kafka-groups/{group}", "POST /v1/kafka-groups/{group}/reset", `{"to":{"end":true}}`
	shop := shoptest.StartWithKafkaGroups(t)
	header := map[string]string{"Authorization": "Bearer " + shoptest.ViewerToken}
	ask := func(operation, name, body string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(strings.ReplaceAll(operation, "{group}", url.PathEscape(name)), " ")
		judge(operation, "http://"+shop.AdminAddress(), request{method: method, path: path, body: body, header: header}, want, code)
	}
	ask("GET /v1/kafka-groups", "", "", 200, "")
	ask(get, "shipping", "", 200, "")
	ask(get, strings.Repeat("x", 256), "", 400, client.CodeInvalid)
	ask(get, "nil", "", 404, client.CodeNotFound)
	ask(reset, shoptest.IdleGroup, end, 403, client.CodeForbidden)
	header["Authorization"] = "Bearer " + shoptest.AdminToken
	for _, bad := range []string{`{}`, `{"to":{"start":true,"end":true}}`, `{"to":{"offset":0}}`, `{"to":{"partitions":[1],"offset":4}}`} {
		ask(reset, shoptest.IdleGroup, bad, 400, client.CodeInvalid)
	}
	ask(reset, shoptest.IdleGroup, `{"to":{"partitions":[2],"end":true}}`, 404, client.CodeNotFound)
	ask(reset, "shipping", end, 409, client.CodeRefused)
	ask(reset, shoptest.IdleGroup, strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
	ask(reset, shoptest.IdleGroup, end, 200, "")
	const remove = "DELETE /v1/kafka-groups/{group}"
	ask(reset, "brief", `{"topic":"orders","to":{"end":true}}`, 200, "")
	ask(remove, strings.Repeat("x", 256), "", 400, client.CodeInvalid)
	ask(remove, "shipping", "", 409, client.CodeRefused)
	ask(remove, "brief", "", 204, "")
	ask(remove, "brief", "", 404, client.CodeNotFound)
	header["Content-Type"] = "text/plain"
	ask(reset, shoptest.IdleGroup, `{}`, 415, client.CodeMediaType)
}
