package cli_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

func TestCommandsChangeATopic(t *testing.T) {
	expect := commandsFor(t, shoptest.Start(t))
	expect("topics create t --replication-factor 1 --min-in-sync 2", 2, "above the replication factor 1")
	expect("topics create t --adopt 12", 2, "32 hexadecimal digits")
	expect("topics create t --replication-factor 1 --unclean-election -o json", 0, `"unclean_election": true`, `"tracked": false`)
	expect("topics describe t", 0, "untracked  online")
	expect("topics add-partitions t", 2, "total")
	expect("topics add-partitions t --total 3 -o json", 0, `"partition": 2`)
	expect("topics add-partitions t --total 3", 0)
	expect("topics update t", 2, "nothing to change")
	expect("topics update t --replication-factor 0", 2, "at least 1")
	expect("topics update t --min-in-sync 0 -o json", 0, `"min_in_sync_follows": true`)
	expect("topics update t --min-in-sync 2", 2, "replication factor 1")
	expect("topics update t --replication-factor 2", 4, "can't have replication factor 2")
	expect("topics update t --unclean-election=false", 0)
	expect("topics reassign t 1 --to 9", 2, "node 9 is not registered")
	expect("topics reassign t one --to 1", 2, "not the number of a partition")
	expect("topics reassign t 3 --to 1", 3, "t/3 does not exist")
	expect("topics reassign t 1 --to 1", 0, "online  pinned")
	expect("topics cancel-move t 1", 2, "not moving")
	expect("topics unpin t 1", 0, "online  -")
	expect("topics elect t 1 --node 1", 0, "prefers node 1")
	expect("topics track t", 2, "name the node that has its data")
	expect("topics track t 0=1 1=1 2=1", 2, "no node declares replicas")
	expect("topics watch t[", 2, "not a pattern")
	expect("events", 0, "topic t has grown to 3 partitions", "unclean elections false")
}

func TestCommandsChangeTheSettingsOfATopic(t *testing.T) {
	expect := commandsFor(t, shoptest.Start(t))
	expect("wait", 0)
	expect("topics create t --replication-factor 1 --set log.max_age=7", 2, "log.max_age", "such as 90s")
	expect("topics create t --replication-factor 1 --set log.max_age=7d --set note=a,b=<i>\u202e\u009b", 0, "log.max_age  7d", `a,b=<i>\u202e\u009b`)
	expect("topics update t --set log.max_bytes", 2, "want KEY=VALUE")
	expect("topics update t --set a=1 --set a=2", 2, "given twice")
	expect("topics update t --set a=1 --unset a", 2, "given twice")
	expect("topics update t --set a=\xff", 2, "UTF-8")
	expect("topics update t --set a=\x1b[2J", 2, "control characters")
	expect("topics update t --set log.max_bytes=500", 2, "at least 1KiB")
	expect("topics update t --unset log.maxage", 2, `"log.maxage" is unknown`)
	expect("topics update u --set a=1", 3, "does not exist")
	expect("topics update t --set log.max_bytes=10GB --unset note --unset absent", 0)
	expect("topics describe t -o json", 0, "\"settings\": {\n    \"log.max_age\": \"7d\",\n    \"log.max_bytes\": \"10GB\"\n  }")
	expect("events", 0, "topic t has changed its settings: absent, log.max_bytes, note")
	expect("topics update t --set retention.ms=1000 --set log.max_age=1w", 0, "warning: the setting retention.ms has no effect", "warning: the setting log.max_age has no effect")
}

func TestCreatingATopicWithoutEventsWarns(t *testing.T) {
	commandsFor(t, shoptest.Start(t))("wait", 0)
	const warning = "stores no events"
	for name, format := range map[string]string{"a": "table", "b": "json"} {
		stdout, stderr, exit := run(t, "topics", "create", name, "--replication-factor", "1", "-o", format)
		if exit != 0 || strings.Contains(stdout, warning) || !strings.Contains(stderr, warning) || !strings.Contains(stderr, "logs.topics") {
			t.Errorf("exit code %d, with the output\n%s\nand the messages\n%s", exit, stdout, stderr)
		}
	}
	var out strings.Builder
	exit := cli.App{Name: "shop"}.Run(t.Context(), []string{"topics", "create", "c", "--replication-factor", "1"}, &out, &out)
	if exit != 0 || strings.Contains(out.String(), warning) {
		t.Errorf("an app's command has exit code %d, and prints\n%s", exit, &out)
	}
}
