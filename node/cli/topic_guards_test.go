//go:build long

package cli_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// withUnreadEvent starts a node whose consumer "billing" hasn't handled the only event of the topic "orders", in
// partition 1. expect runs a command once, and returns its output.
func withUnreadEvent(t *testing.T) (shop *shoptest.Shop, expect func(line string, exit int, texts ...string) string) {
	shop = shoptest.StartWithStuckConsumer(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	return shop, func(line string, exit int, texts ...string) string {
		t.Helper()
		out, messages, got := run(t, strings.Fields(line)...)
		for _, text := range append(texts, "") {
			if got != exit || !strings.Contains(out+messages, text) {
				t.Fatalf("%s: exit %d, want %d and %q\n%s%s", line, got, exit, text, out, messages)
			}
		}
		return out + messages
	}
}

const unreadEvent = `warning: consumer "billing" hasn't handled 1 event`

func TestDryRunOfTrimRemovesNothing(t *testing.T) {
	shop, expect := withUnreadEvent(t)
	if _, err := topiclog.NewClient(shop.Node).Append(t.Context(), "orders", 1, []byte("milk"), []byte("honey")); err != nil {
		t.Fatal(err)
	}
	expect("topics trim orders --all --dry-run", 0, "1          3      3", "nothing was removed", "hasn't handled 3 events")
	expect("topics trim orders 1 --offset 1 --dry-run -o json", 0, `"removed": 1`, `"dry_run": true`)
	if out := expect("topics trim orders --before 1d --dry-run", 0, "1          0      0"); strings.Contains(out, "warning") {
		t.Errorf("no event would go, but the output is:\n%s", out)
	}
	expect("topics trim orders 1 --offset 1", cli.ExitUsage, unreadEvent, "nothing was removed", "--accept-loss")
	expect("topics trim orders 1 --offset 1 --accept-loss", 0, "1          1      1", unreadEvent)
	expect("topics trim orders 1 --offset 0 --dry-run", 0, "1          1      0")
}

func TestDeleteAsksBeforeItRemovesUnreadEvents(t *testing.T) {
	_, expect := withUnreadEvent(t)
	expect("topics create other --replication-factor 1", 0)
	if out := expect("topics delete other", 0); strings.Contains(out, "warning") {
		t.Errorf("the topic has no consumer, but the output is:\n%s", out)
	}
	expect("topics delete orders", cli.ExitUsage, unreadEvent, "nothing was removed", "--accept-loss")
	expect("topics describe orders", 0)
	expect("topics delete orders --accept-loss", 0, unreadEvent, "is deleted")
}

func TestProtectedTopicIsNotDeleted(t *testing.T) {
	_, expect := withUnreadEvent(t)
	expect("topics update orders --set log.protected=true", 0)
	expect("topics delete orders", cli.ExitUsage, "is protected", "log.protected")
	expect("topics delete orders --dry-run", cli.ExitUsage, "is protected")
	expect("topics delete orders --accept-loss", cli.ExitUsage, "is protected")
	expect("topics update orders --set log.protected=yes", cli.ExitUsage, "want true or false")
	expect("topics update orders --set log.protected=false", 0)
	expect("topics delete orders --dry-run", 0, unreadEvent, "would be deleted")
	expect("topics delete orders --accept-loss", 0, "is deleted")

	// A failed adoption still frees the name.
	expect("topics create lost --replication-factor 1 --set log.protected=true --adopt "+strings.Repeat("ab", 16), cli.ExitNotFound, "no node stores")
	expect("topics describe lost", cli.ExitNotFound)
}

func TestCommandsReadTheSameTimes(t *testing.T) {
	withUnreadEvent(t)
	durations := []string{"2w", "1d12h", "7D"}
	times := append([]string{"2020-12-24 18:00:00", "2020-12-24T18:00", "2020-12-24 18:00Z"}, durations...)
	for line, values := range map[string][]string{
		"topics list --timeout=":                  durations,
		"topics update orders --set=log.max_age=": durations,
		"topics trim orders --before=":            times,
		"consumers reset billing --dry-run --to=": times,
	} {
		for _, value := range values {
			args := strings.Fields(line)
			args[len(args)-1] += value
			if _, messages, exit := run(t, args...); exit != 0 {
				t.Errorf("%q: %s", args, messages)
			}
		}
	}
}

func TestDeleteAndTrimAskIfAGroupHasNeverCommittedInAPartition(t *testing.T) {
	shop := shoptest.StartWithKafkaGroups(t)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	for topic, second := range map[string]int{"unread": 3, "read": 0} {
		shop.NewTopic(topic, 2, second)
		shop.Commit("picky-"+topic, topic, 2) // all of partition 0, and nothing in partition 1
	}
	for _, c := range []struct {
		line string
		exit int
	}{
		{"trim unread --all", cli.ExitUsage},
		{"delete unread", cli.ExitUsage},
		{"delete unread --accept-loss", 0},
		{"trim read --all", 0},
		{"delete read", 0},
	} {
		out, messages, exit := run(t, strings.Fields("topics "+c.line)...)
		isNamed := strings.Contains(messages, `group "picky-`)
		asks := strings.Contains(messages, "add --accept-loss")
		if exit != c.exit || isNamed != strings.Contains(c.line, "unread") || asks != (c.exit != 0) {
			t.Errorf("%s: exit %d, want %d\n%s%s", c.line, exit, c.exit, out, messages)
		}
	}
}
