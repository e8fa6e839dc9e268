//go:build long

package console_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
)

func TestOfflineTopicInBrowser(t *testing.T) {
	u, app := newUser(t), &topictest.App{}
	shop := shoptest.StartWithKind(t, app.Kind("log"))
	for _, name := range []string{"log", "plain"} {
		if _, err := shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: name, Partitions: 12, ReplicationFactor: 1}); err != nil {
			t.Fatal(err)
		}
	}
	shop.Until("the topic is healthy", func() bool {
		status, err := shop.Admin.Status(t.Context())
		return err == nil && status.Redundancy.TopicPartitions.Healthy == 12
	})
	app.Wipe(1)
	shop.Deploy(app.Kind("log"))

	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.shows(".findings", "There is no leader in 12 partitions", "--accept-loss")
	u.click(".findings a", "Partitions of log")
	u.shows(".facts", "12 offline")
	u.shows(".topic-health li", "log/0 is offline. Node 1 has lost the last copy that was in sync", "and 2 more")
	u.shows(".ring", "12 without leader")
	u.look("topic-offline", 1280, "light")
	u.look("topic-offline-narrow", 390, "dark")

	u.Eval(`location.hash = "#/cluster?topic=plain"`)
	u.shows(".topic-health", "This topic is untracked")
	u.lacks(".partitions", "in sync")

	for i := range 21 { // more than the summary lists
		if _, err := shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: fmt.Sprintf("z%02d", i), Partitions: 3, ReplicationFactor: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if err := shop.Admin.PauseBalance(t.Context()); err != nil {
		t.Fatal(err)
	}
	u.shows(".facts", "23 topics", "paused")
	u.Eval(`location.hash = "#/cluster?topic=z20"`)
	u.shows(".legend", "leads 3")
	u.shows(".partitions select", "z19")
	u.checkErrors()
}
