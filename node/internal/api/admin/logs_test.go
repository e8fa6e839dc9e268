//go:build long

package admin_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// exchangeWithLogs gets every documented answer of the routes about logs.
func exchangeWithLogs(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const (
		list, get    = "GET /v1/logs", "GET /v1/topics/{name}/log"
		trim, accept = "POST /v1/topics/{name}/partitions/{partition}/trim", "POST /v1/topics/{name}/partitions/{partition}/accept-loss"
	)
	shop := shoptest.StartWithKind(t, topiclog.Topics("orders", topiclog.Files("events")), new(topictest.App).Kind("own"))
	for _, name := range []string{"orders", "own", "plain"} {
		must(shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: name, Partitions: 1, ReplicationFactor: 1}))(t)
	}
	for range 3 {
		must(topiclog.NewClient(shop.Node).Append(t.Context(), "orders", 0, []byte("tea")))(t)
	}
	shop.Until("the app's own topic has a leader", func() bool { return must(shop.Admin.Topic(t.Context(), "own"))(t).Partitions[0].Leader != 0 })
	base, header := "http://"+shop.AdminAddress(), map[string]string{"Authorization": "Bearer " + shoptest.AdminToken}
	ask := func(operation, name, body string, want int, code client.Code) {
		t.Helper()
		method, path, _ := strings.Cut(strings.NewReplacer("{name}", name, "{partition}", "0").Replace(operation), " ")
		judge(operation, base, request{method: method, path: path, body: body, header: header}, want, code)
	}
	ask(list, "", "", 200, "")
	ask("GET /v1/topic-summaries", "", "", 200, "")
	ask(get, "orders", "", 200, "")
	ask(get, "plain", "", 200, "")
	ask(get, "nil", "", 404, client.CodeNotFound)
	for _, bad := range []string{`{}`, `{"all":true,"offset":1}`, `{"offset":4}`, `{"before":"soon"}`} {
		ask(trim, "orders", bad, 400, client.CodeInvalid)
	}
	ask(trim, "orders", strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
	for _, step := range []struct {
		body  string
		start uint64
	}{{`{"offset":0}`, 0}, {`{"before":"2001-01-01T00:00:00Z"}`, 0}, {`{"offset":2}`, 2}, {`{"offset":1}`, 2}, {`{"before":"2101-01-01T00:00:00Z"}`, 3}, {`{"all":true}`, 3}} {
		ask(trim, "orders", step.body, 200, "")
		shop.Until("the log shows its start after "+step.body, func() bool {
			p := must(shop.Admin.TopicLog(t.Context(), "orders"))(t).Partitions[0]
			return p.Start == step.start && p.End == 3
		})
	}
	ask(accept, "orders", "", 204, "")
	changes := map[string]string{trim: `{"all":true}`, accept: ""}
	for operation, body := range changes {
		ask(operation, "nil", body, 404, client.CodeNotFound)
		ask(operation, "plain", body, 409, client.CodeRefused)
		ask(operation, "own", body, 409, client.CodeRefused)
	}
	header["Content-Type"] = "text/plain"
	ask(trim, "orders", `{}`, 415, client.CodeMediaType)

	w := newWorld(t)
	w.on(muteChanges)
	base, header = w.url, nil
	ask(get, "demo", "", 504, client.CodeTimeout)
	for operation, body := range changes {
		ask(operation, "demo", body, 503, client.CodeUnavailable)
	}
}
