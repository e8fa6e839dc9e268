//go:build long

package cli_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

func TestListsGiveAProgramAllRows(t *testing.T) {
	const count = 130
	shop := shoptest.Start(t)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	for i := range count {
		shop.Do(fmt.Sprint("row-", i), "note n")
		shop.Do("tagged", fmt.Sprint("tag row-", i))
	}
	for _, line := range []string{"kinds keys order", "kinds items order tagged tags"} {
		out, messages, exit := run(t, strings.Fields(line)...)
		if rows := strings.Count(out, "\nrow-"); exit != 0 || rows != count {
			t.Errorf("%s: exit %d with %d rows, want %d\n%s", line, exit, rows, count, messages)
		}
	}
}

func TestDeletingAnOwnersGroupsFailsIfSomeAreLeft(t *testing.T) {
	shop := shoptest.StartWithKafkaGroups(t)
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	groups := kafkagroups.NewClient(shop.Node.System()).For("anna")
	join := kafkagroups.Join{Session: 10 * time.Minute, ProtocolType: "consumer", Protocols: []kafkagroups.Protocol{{Name: "range"}}}
	if _, err := groups.Join(t.Context(), "busy", join); err != nil {
		t.Fatal(err)
	}
	topic, err := shop.Admin.Topic(t.Context(), "orders")
	if err == nil {
		offsets := &groupspb.TopicOffsets{Topic: "orders", TopicId: topic.ID, Offsets: []*groupspb.Offset{{Offset: 0}}}
		err = groups.Commit(t.Context(), "quiet", &groupspb.Caller{Generation: -1}, offsets)
	}
	if err != nil {
		t.Fatal(err)
	}
	out, messages, exit := run(t, "consumers", "delete", "--owner", "anna")
	if exit != cli.ExitConflict || !strings.Contains(out, "deleted quiet") || !strings.Contains(messages, "are left: busy") {
		t.Errorf("exit %d\n%s%s", exit, out, messages)
	}
}
