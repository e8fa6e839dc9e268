package cli_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
)

func TestStatusSumsUpTopics(t *testing.T) {
	await.Medium(t)
	app := &topictest.App{}
	shop := shoptest.StartWithKind(t, app.Kind("tracked"))
	expect := commandsFor(t, shop)
	expect("topics create tracked --partitions 25 --replication-factor 1", 0)
	for i := range 25 {
		expect(fmt.Sprintf("topics create plain%02d --partitions 80 --replication-factor 1", i), 0)
	}
	expect("wait", 0)
	expect("status", 0, "plain00  80          untracked", "and 6 more; 26 topics have 2025 partitions (tracked: 25 healthy)")

	app.Wipe(1)
	shop.Deploy(app.Kind("tracked"))
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	shop.Until("all partitions are offline", func() bool {
		out, _, _ := run(t, "status")
		return strings.Contains(out, "tracked  25          25 offline") && strings.Contains(out, "and 5 more; --all lists them")
	})
	lines := func(args ...string) int {
		out, _, _ := run(t, args...)
		return strings.Count(out, "\n")
	}
	if short, long := lines("status"), lines("status", "--all"); short > 80 || long < 2025+25 {
		t.Errorf("the status has %d lines, and %d with --all", short, long)
	}
	var whole client.Status
	out, _, _ := run(t, "status", "-o", "json")
	if err := json.Unmarshal([]byte(out), &whole); err != nil || len(whole.Topics) != 26 || len(whole.TopicHealth[0].Unhealthy) != 25 || whole.TopicSummary != nil {
		t.Errorf("error %v in the JSON, or it isn't the whole status: %.500s", err, out)
	}
	summary, err := shop.Admin.StatusSummary(t.Context())
	if body, _ := json.Marshal(summary); err != nil || len(body) > 10_000 {
		t.Errorf("the summary has %d bytes: %v", len(body), err)
	}
}

func TestCommandsPauseTheBalance(t *testing.T) {
	expect := commandsFor(t, shoptest.Start(t))
	expect("wait", 0)
	for range 2 {
		expect("partitions pause-balance", 0, "are paused")
	}
	expect("status", 0, "the moves for balance are paused")
	expect("partitions plan", 0, "the moves for balance are paused")
	expect("kv delete cluster$leader-zone/balance-paused", 2, "reserved")
	for range 2 {
		expect("partitions resume-balance -o json", 0, `"balance_paused": false`)
	}
	expect("partitions plan", 0, "all replicas are where they should be")
	if out, _, _ := run(t, "status"); strings.Contains(out, "paused") {
		t.Errorf("the status is\n%s", out)
	}
}
