//go:build long

package console_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestLogsInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithKind(t, topiclog.Topics("*", topiclog.Files("events")))
	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.click("header a", "Logs")
	u.shows(".topics", "No node stores such a log")
	u.shows(".disks", "data", "%")

	logs := topiclog.NewClient(shop.Node)
	for _, name := range []string{"orders", "payments"} {
		if _, err := shop.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: name, Partitions: 24, ReplicationFactor: 1}); err != nil {
			t.Fatal(err)
		}
		if _, err := logs.Append(t.Context(), name, 21, make([][]byte, 1001)...); err != nil {
			t.Fatal(err)
		}
	}
	u.shows(".topics", "orders")
	u.click("header a", "App")
	u.shows("section.logs", "orders", "payments")
	u.click("section.logs a", "orders")
	u.click(".detail a", "Next page")
	u.shows(".detail", "1,001", "leads")
	u.look("logs", 1280, "light")
	u.look("logs-narrow", 390, "dark")
	u.checkErrors()
}

func TestConsumersInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithStuckConsumer(t).AdminAddress() + "/")
	u.enter(shoptest.SupportToken)
	u.click("header a", "Logs")
	u.click(".consumers a", "billing")
	u.shows(".detail", "failing", "offset 0: <b>card 4711</b>")
	u.look("consumers", 1280, "light")
	u.look("consumers-narrow", 390, "dark")
	u.checkErrors()
}

func TestKafkaGroupsInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithKafkaGroups(t).AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.click("header a", "Logs")
	u.shows(".groups", shoptest.IdleGroup, "Empty", "shipping", "Stable")
	u.click(".groups a", shoptest.IdleGroup)
	u.shows(".detail", "Partitions of the group "+shoptest.IdleGroup, "orders")
	u.click(".groups a", "shipping")
	u.shows(".detail", "packer on /10.0.0.7", "none yet")
	u.look("kafka-groups", 1280, "light")
	u.look("kafka-groups-narrow", 390, "dark")
	u.checkErrors()
}
