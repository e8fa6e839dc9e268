//go:build long

package cli_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestCommandsShowAndTrimLogs(t *testing.T) {
	kind := topiclog.Topics("*", topiclog.Files("events"))
	shop := shoptest.StartWithKind(t, kind)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	o := &operator{t: t, kind: kind, server: shop.AdminAddress()}
	if _, err := shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 520, ReplicationFactor: 1}); err != nil { // two pages
		t.Fatal(err)
	}
	for range 3 {
		if _, err := topiclog.NewClient(shop.Node).Append(t.Context(), "orders", 519, []byte("tea")); err != nil {
			t.Fatal(err)
		}
	}
	for _, bad := range []string{"", "--all=false", "--all --before 1h", "--offset 1", "519 --offset 1 --before 1h", "--before soon", "--before 2999-01-01", "x --all"} {
		o.sees("topics trim orders "+bad, cli.ExitUsage, "")
	}
	o.sees("topics list", 0, "SIZE")
	o.sees("topics list -o json", 0, `"replicas": 520`)
	o.sees("topics describe orders", 0, "519        0      3")
	o.sees("topics trim orders 519 --before 7d", 0, "519        0      0")
	o.sees("topics trim orders 519 --offset 1", 0, "519        1      1")
	o.sees("topics trim orders --all", 0, "519        3      2")
	o.sees("topics describe orders -o json", 0, `"start": 3`)
}

func TestCommandsGuardCompactedTopics(t *testing.T) {
	kind := topiclog.Topics("*", topiclog.Files("events"))
	shop := shoptest.StartWithKind(t, kind)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	o := &operator{t: t, kind: kind, server: shop.AdminAddress()}
	o.sees("topics create prices --partitions 1 --replication-factor 1 --set log.compact=true --set log.compact.max_lag=1s", 0, "")
	tea := topiclog.Record{Key: []byte("tea"), Data: []byte("3")}
	if _, err := topiclog.NewClient(shop.Node).AppendRecords(t.Context(), "prices", 0, nil, tea, tea); err != nil {
		t.Fatal(err)
	}
	o.sees("topics describe prices -o json", 0, `"kept_records": 1`)
	o.sees("topics describe prices", 0, "KEPT RECORDS")
	o.sees("topics trim prices --all --dry-run", cli.ExitUsage, "is compacted")
	o.sees("topics elect prices 0 --accept-loss --dry-run", 0, "can also lack old keys")
	o.sees("topics add-partitions prices --total 2", cli.ExitUsage, "old values would stay")
	o.sees("topics add-partitions prices --total 1", 0, "")
	o.sees("topics add-partitions prices --total 2 --accept-old-values -o json", 0, `"partition": 1`)
}

func TestRetentionIsResumedForAllTopics(t *testing.T) {
	kind := topiclog.Topics("*", topiclog.Files("events"))
	shop := shoptest.StartWithKind(t, kind)
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	o := &operator{t: t, kind: kind, server: shop.AdminAddress()}
	for name, settings := range map[string]string{ // as a restore leaves them
		"first":     "old.max_age=1d",
		"both":      "old.max_age=7d --set old.max_bytes=1GB",
		"raised":    "old.max_age=7d --set log.max_age=30d",
		"own":       "old.max_age=young",
		"unlimited": "log.max_age=-1", // although the cluster has no default
	} {
		o.sees("topics create "+name+" --partitions 1 --replication-factor 1 --set "+settings, 0, "")
	}
	hasSettings := func(want map[string]string) {
		t.Helper()
		for name, settings := range want {
			topic, err := shop.Admin.Topic(t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			delete(topic.Settings, "log.records")
			delete(topic.Settings, "log.key_hash")
			if fmt.Sprint(topic.Settings) != "map["+settings+"]" {
				t.Errorf("%s has the settings %v, want %q", name, topic.Settings, settings)
			}
		}
	}
	for _, bad := range []string{"", "first --all", "first both"} {
		o.sees("topics resume-retention "+bad, cli.ExitUsage, "either the name of a topic or --all")
	}
	o.sees("topics resume-retention missing", cli.ExitNotFound, "")
	o.follows(o.sees("status", 70, "retention of 2 topics"), "topics resume-retention")
	o.sees("topics resume-retention first", 0, "on again for 1 topic")
	hasSettings(map[string]string{"first": "log.max_age:1d", "both": "old.max_age:7d old.max_bytes:1GB"})
	o.sees("topics resume-retention --all", 0, "on again for 1 topic")
	hasSettings(map[string]string{"both": "log.max_age:7d log.max_bytes:1GB", "raised": "log.max_age:30d old.max_age:7d", "own": "old.max_age:young", "unlimited": ""})
	o.sees("topics resume-retention --all", 0, "nothing was changed")
}
