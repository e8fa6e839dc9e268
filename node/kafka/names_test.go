//go:build long

package kafka_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
)

// startWithTokens starts one node, and returns a function that signs in with a token.
func startWithTokens(t *testing.T, lines string, options ...node.Option) (*cluster, func(token string) wire) {
	file := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(file, []byte(lines), 0o600))
	c := startNodes(t, 1, func(cfg *node.Config) { cfg.Admin.TokenFile = file }, options...)
	return c, func(token string) wire {
		w := c.dial(0)
		wantCode(t, token, codeFor(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + token)})(w), nil)
		return w
	}
}

func TestATokenDoesNotReachLongerNames(t *testing.T) {
	c, signIn := startWithTokens(t, "admin root root\nkafka:consume=orders;groups=billing;manage=team1 app app\n")
	root, app := signIn("root"), signIn("app")
	for _, name := range []string{"orders", "orders-pii", "team1", "team10"} {
		wantCode(t, name, root.createTopic(name, 1), nil)
	}
	c.until("the groups are served", func() bool { return root.commit("billing-eu", "orders", 7, "") == 0 })
	c.until("transactions are served", func() bool { return codeFor(initOf("billing-eu", 1000))(root) == 0 })

	wantCode(t, "its topic", app.fetch(fetchRequest("orders", 0))[0].ErrorCode, nil)
	wantCode(t, "a longer topic", app.fetch(fetchRequest("orders-pii", 0))[0].ErrorCode, kerr.TopicAuthorizationFailed)
	wantCode(t, "its group", app.commit("billing", "orders", 1, ""), nil)
	wantCode(t, "a longer group", app.commit("billing-eu", "orders", 1, ""), kerr.GroupAuthorizationFailed)
	wantCode(t, "deleting its topic", app.deleteTopic("team1"), nil)
	wantCode(t, "deleting a longer topic", app.deleteTopic("team10"), kerr.TopicAuthorizationFailed)

	const thread = "-0b5c7f4e-93d1-4c0a-8f27-6a1e5d3b9c42-1"
	for id, want := range map[string]*kerr.Error{
		"billing":             nil,
		"billing" + thread:    nil,
		"billing-eu":          kerr.TransactionalIDAuthorizationFailed,
		"billing-eu" + thread: kerr.TransactionalIDAuthorizationFailed,
	} {
		find := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: id, CoordinatorType: 1}
		wantCode(t, "finding "+id, codeFor(find)(app), want)
		wantCode(t, "taking "+id, codeFor(initOf(id, 1000))(app), want)
	}
	wantCode(t, "an id as a group", app.commit("billing"+thread, "orders", 1, ""), kerr.GroupAuthorizationFailed)
}

func TestAReadOnlyTokenSeesOffsetsWithoutTheirTexts(t *testing.T) {
	c, signIn := startWithTokens(t, "admin root root\nread-only grafana grafana\nread-only+states support support\n")
	root := signIn("root")
	wantCode(t, "the topic", root.createTopic("orders", 1), nil)
	c.until("the groups are served", func() bool { return root.commit("billing", "orders", 7, "s3cret") == 0 })
	for token, want := range map[string]string{"root": "s3cret", "support": "s3cret", "grafana": ""} {
		if got := signIn(token).committed(5, "billing", "orders"); got.Offset != 7 || *got.Metadata != want {
			t.Errorf("%s sees the offset %d with %q, want 7 with %q", token, got.Offset, *got.Metadata, want)
		}
	}
}
