//go:build long

package cli_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestKafkaGroupsAreShownAndReset(t *testing.T) {
	const idle = shoptest.IdleGroup
	shop := shoptest.StartWithKafkaGroups(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	expect := func(line string, exit int, texts ...string) {
		t.Helper()
		out, messages, got := run(t, strings.Fields(line)...)
		words := strings.Join(strings.Fields(out+messages), " ")
		for _, text := range texts {
			if got != exit || !strings.Contains(words, text) {
				t.Fatalf("%s: exit %d, want %d and %q\n%s%s", line, got, exit, text, out, messages)
			}
		}
	}
	expect("consumers list", 0, idle+" Empty 0 2 orders", "shipping Stable 1 1 orders")
	expect("consumers list -o json", 0, `"consumers": []`, `"kafka_groups": [`)
	expect("consumers describe shipping", 0, "/10.0.0.7", "orders 0 - - packer-", "orders 1 2 1 packer-")
	expect("consumers describe nobody", cli.ExitNotFound, `there is no consumer "nobody"`)
	expect("consumers describe nobody --kafka", cli.ExitNotFound, `no group "nobody"`)
	expect("consumers reset shipping --to start", cli.ExitConflict, "the group has members")
	expect("consumers reset brief --topic orders --to end", 0, "orders")
	expect("consumers delete", cli.ExitUsage, "either the names of groups or --owner")
	expect("consumers delete --owner nobody", 0, "owns no group")
	expect("consumers delete brief --dry-run", 0, "would delete brief")
	expect("consumers delete brief shipping", cli.ExitConflict, "deleted brief", "the group has members")
	expect("consumers delete brief", cli.ExitNotFound, `no group "brief"`)
	expect("topics trim orders --all --dry-run", 0, `"shipping" hasn't handled 1 event`)
	expect("topics delete orders --dry-run", 0, `"`+idle+`" hasn't handled 2 events`)

	expect("consumers reset "+idle+" --to end --dry-run", 0, "orders 0 - 0 orders 1 1 3", "dry run")
	expect("consumers describe "+idle, 0, "orders 1 1 2 -")
	expect("consumers reset "+idle+" 1 --to 3", 0, "orders 1 1 3")
	expect("consumers reset "+idle+" --to 1h", 0, "orders 1 3 0")
	expect("consumers reset new --topic orders --to end", 0, "orders 1 - 3")
	expect("consumers list", 0, idle+" Empty 0 3 orders", "new Empty 0 0 orders")

	shop.Deploy(shoptest.KafkaKinds()...) // a new keeper measures at once
	shop.Until("the lag is a metric", func() bool {
		return strings.Contains(metricsOf(t, shop), `rivven_kafka_group_lag_events{group="shipping"} 1`)
	})

	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	expect("topics delete orders --accept-loss", 0, "is deleted")
	expect("topics create orders --partitions 2 --replication-factor 1", 0, "orders")
	expect("consumers list", 0, "new Empty 0 0 -")
}

func TestLagIsNotExactWhileAPartitionHasNoCommit(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.EuropeToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	out, messages, exit := run(t, "consumers", "list")
	for _, text := range []string{"eu-billing Empty 0 at least 272 eu.orders", "in 1 partition with records: eu.orders/2"} {
		if exit != 0 || !strings.Contains(strings.Join(strings.Fields(out), " "), text) || strings.Contains(out, shoptest.Secret) {
			t.Errorf("exit %d, want %q and only the team's groups\n%s%s", exit, text, out, messages)
		}
	}

	shop.Commit("eu-billing", "eu.orders", 272)
	shop.Deploy(shoptest.KafkaKinds()...) // a new tracker measures at once
	shop.Until("the metric leaves the partition out", func() bool {
		return strings.Contains(metricsOf(t, shop), `rivven_kafka_group_lag_events{group="eu-billing"} 0`)
	})
}

func TestAccessCheckNamesWhatATokenDoesNotCover(t *testing.T) {
	shop := shoptest.StartWithKafkaGroups(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	if _, messages, exit := run(t, "topics", "create", "orders-pii", "--partitions", "1", "--replication-factor", "1"); exit != 0 {
		t.Fatal(messages)
	}
	check := func(role string, want int, texts ...string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "tokens")
		if err := os.WriteFile(file, []byte("read-only grafana g\n"+role+" app a\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		out, messages, exit := run(t, "access", "check", "--file", file)
		for _, text := range texts {
			if exit != want || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				t.Errorf("%s: exit %d, want %d and %q\n%s%s", role, exit, want, text, out, messages)
			}
		}
	}
	check("kafka:consume=orders;groups=ship", 1,
		"ADD app consume topic orders-pii orders- app groups group shipping shipping grafana may not read keys")
	check("kafka:consume=orders,orders-;groups=ship,shipping", 0, "covers all present names")
}

func metricsOf(t *testing.T, shop *shoptest.Shop) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+shop.AdminAddress()+"/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+shoptest.AdminToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestListOfConsumersSaysNothingOfKafkaWithoutGroups(t *testing.T) {
	_, expect := withUnreadEvent(t)
	for _, line := range []string{"consumers list", "consumers list -o json"} {
		if out := expect(line, 0, "billing"); strings.Contains(strings.ToLower(out), "kafka") {
			t.Errorf("%s:\n%s", line, out)
		}
	}
}

func TestDeployCheckLeavesOutKafkaGroups(t *testing.T) {
	b, shop := newWorkbench(t), newEditedShop("")
	// dev waits for all kinds of an app, but that of share groups is created only with the first of them.
	kinds := slices.DeleteFunc(kafkagroups.Kinds(), func(k ringactor.Kind) bool { return k.Name == sharekind.Name })
	b.deploy(append(kinds, shop.kinds...)...)
	b.until(func() error {
		return b.command(nil, "kinds describe "+kafkagroups.KeeperName, 0, kafkagroups.KeeperName)
	})
	b.until(func() error { return b.command(shop.kinds, "deploy check", 0, "0 errors, 0 warnings") })
}
