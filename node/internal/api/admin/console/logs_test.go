//go:build long

package console_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The page shows shoptest.OddGroup and shoptest.OddID like this.
const (
	shownGroup = `eu-<b>night</b> shift/?#%\u001b[2J\u202e`
	shownID    = `eu-<img src=x>&id=\u001b\u202e`
)

// rows waits until the rows of the first table in an element have these titles, in this order.
func (u *user) rows(selector string, titles ...string) {
	u.t.Helper()
	all := fmt.Sprintf(`[...document.querySelector(%q)?.querySelectorAll("th[scope=row]") ?? []]`, selector+" table")
	want := strings.Join(titles, "\n")
	u.Wait("the rows "+want, fmt.Sprintf(`%s.map((e) => e.textContent).join("\n") === %q`, all, want))
}

// cell waits until the row with a title has a text in a column, and fails if that can't be seen.
func (u *user) cell(title, column, text string) {
	u.t.Helper()
	cell := fmt.Sprintf(`%s?.parentNode.querySelector(%q)`, find("tbody th", title), `[data-label="`+column+`"]`)
	u.Wait(fmt.Sprintf("%s as the %s of %s", text, column, title), fmt.Sprintf(`%s?.textContent.includes(%q)`, cell, text))
	if u.Eval(cell+`.checkVisibility()`) != true {
		u.t.Errorf("the column %s is hidden", column)
	}
}

func (u *user) search(text string) {
	u.t.Helper()
	u.fill("input[name=find]", text)
	u.Press("Enter")
}

// looks checks a page in a wide and a narrow window, with both schemes. The window is narrow afterwards.
func (u *user) looks(name string) {
	u.t.Helper()
	u.look(name, 1280, "light")
	u.look(name+"-narrow", 360, "dark")
}

func TestTopicPagesInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithKind(t, topiclog.Topics("*", topiclog.Files("events")))
	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.click("header a", "Topics")
	u.shows(".list", "There are no topics yet")

	shop.NewTopic("orders", append(make([]int, 21), 1001)...)
	shop.NewTopic("us.refunds.v7", 9000)
	settings := client.TopicOptions{Settings: &client.TopicSettings{"log.max_age": "7d", "owner": "<b>ops</b>"}}
	if _, err := shop.Admin.CreateTopicWith(t.Context(), client.CreateTopic{Name: "audit", Partitions: 1, ReplicationFactor: 1}, settings); err != nil {
		t.Fatal(err)
	}
	u.click("header a", "App")
	u.rows("section.topics", "audit", "orders", "us.refunds.v7")
	u.click("section.topics a", "orders")
	u.click(".tabs a", "Partitions")
	u.click(".pager a", "Next page")
	u.cell("21", "End", "1,001")
	u.cell("21", "Replicas", "node1 leads")
	u.looks("topic-partitions")
	u.visit("#/topics/audit?view=settings", "audit")
	u.cell("log.max_age", "Value", "7d")
	u.cell("owner", "Value", "<b>ops</b>")
	u.looks("topic-settings")
	u.visit("#/topics/nosuch", "nosuch")
	u.shows("[role=alert]", "nosuch")

	u.click("header a", "Topics")
	u.click(".order a", "Size")
	u.rows(".list", "us.refunds.v7", "orders", "audit")
	for _, text := range []string{"refunds", " us.refunds.v7 ", "V7 us"} {
		u.search("nothing")
		u.shows(".list", "No topic has “nothing” in its name")
		u.search(text)
		u.rows(".list", "us.refunds.v7")
	}
	u.visit("#/topics?sort=rate", "Topics")
	shop.Until("the busiest topic comes first", func() bool {
		shop.Fill("audit", 1000)
		return u.Eval(`document.querySelector(".list tbody th")?.textContent === "audit" &&
			document.querySelector('.list td[data-label="Events/s"]').textContent !== "0"`) == true
	})
	u.checkErrors("404 (Not Found)")
}

func TestClusterPageShowsTheUsersTopicsInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithLogs(t).AdminAddress() + "/#/cluster")
	u.enter(shoptest.ViewerToken)
	u.Wait("a topic of the user", `document.querySelector(".partitions select")?.value === "topic/orders"`)
	u.shows(".facts dt", "Raft groups")
	u.shows(".disks", "data", "%")
	u.shows(".legend", "leads 2")
	u.looks("cluster-topic")
	u.Eval(`location.hash = "#/cluster?topic=nosuch"`)
	u.shows(".partitions [role=alert]", `The cluster has no topic "nosuch"`)
	u.lacks(".ring", "")
	u.checkErrors()
}

func TestConsumersInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithStuckConsumer(t).AdminAddress() + "/#/topics/orders?view=groups")
	u.enter(shoptest.SupportToken)
	u.cell("billing", "State", "failing in 1 partition")
	u.click(".list a", "billing")
	u.cell("1", "State", "offset 0: <b>card 4711</b>")
	u.looks("consumer")
	u.click("header a", "Topics")
	u.cell("orders", "Highest lag", "1")
	u.visit("#/logs?consumer=billing", "billing")
	u.checkErrors()
}

func TestQueuesInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithQueues(t).AdminAddress() + "/#/groups")
	u.enter(shoptest.ViewerToken)
	u.cell("mailer", "State", "App's queue, 1 dead record")
	u.cell("packing", "State", "Empty share group, 1 dead record")
	u.click(".list a", "packing")
	u.cell("orders", "Unfinished", "2")
	u.shows(".summary", "consumers dead", "Oldest")
	u.looks("share-group")
	u.click("header a", "Groups")
	u.click(".list a", "mailer")
	u.cell("orders", "Dead", "1")
	u.checkErrors()
}

func TestKafkaGroupsInBrowser(t *testing.T) {
	u := newUser(t)
	u.Open("http://" + shoptest.StartWithKafkaGroups(t).AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.click("header a", "Groups")
	u.rows(".list", shoptest.IdleGroup, "shipping")
	u.click(".order a", "Members")
	u.rows(".list", "shipping", shoptest.IdleGroup)
	u.looks("groups")
	u.cell("shipping", "State", "Stable")
	u.cell("shipping", "Topics", "orders")
	u.click(".list a", "shipping")
	u.shows(".offsets", "packer on /10.0.0.7", "none yet")
	u.cell("packer-", "Partitions", "2")
	u.Wait("the time of the last commit", find(".facts div", "Last commit")+`?.querySelector("time")`)
	u.looks("group")
	u.cell("orders", "Offset", "none yet")
	u.click(".offsets a", "orders")
	u.click(".tabs a", "Groups")
	u.cell(shoptest.IdleGroup, "Lag in this topic", "2")
	u.checkErrors()
}

func TestLagsAndTransactionsInBrowser(t *testing.T) {
	u, shop := newUser(t), shoptest.StartWithTeams(t)
	u.Open("http://" + shop.AdminAddress() + "/#/groups?sort=lag")
	u.enter(shoptest.ViewerToken)
	u.rows(".list", shownGroup, "eu-billing", "hush-audit")
	u.cell("eu-billing", "Lag", "at least 272")
	u.cell("eu-billing", "Topics", "no commit in eu.orders/2")
	u.looks("groups-odd")
	u.search("NIGHT</b> shift")
	u.rows(".list", shownGroup)
	u.click(".list a", shownGroup)
	u.shows(".facts", "7,002")
	u.looks("group-odd")
	u.visit("#/groups/eu-billing", "eu-billing")
	u.shows(".summary", "at least 272", "The group has no commit in eu.orders/2")
	u.visit("#/topics?sort=lag", "Topics")
	u.rows(".list", "us.hush", "eu.orders", "eu.refunds")
	u.cell("eu.orders", "Highest lag", "at least 272")
	u.looks("topics")

	u.click("header a", "Transactions")
	u.rows(".list", "hush-writer", shownID)
	u.lacks(".list button", "Abort")
	u.become(shoptest.AdminToken)
	u.visit("#/topics/us.hush?view=transactions", "us.hush")
	u.rows(".list", shownID)
	u.looks("topic-transactions")
	u.click(".list button", "Abort")
	u.confirm("Abort the transaction of "+shownID, "is aborted")
	u.shows(".list", "No transaction is open")
	audited(shop, "alice", "/v1/ledger/abort", "ok")
	u.click("header a", "Transactions")
	u.rows(".list", "hush-writer")
	u.checkErrors()
}

func TestTeamInBrowser(t *testing.T) {
	u, shop := newUser(t), shoptest.StartWithTeams(t)
	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.AdminToken) // what an earlier token has read must not stay
	u.shows("section.topics", "us.hush")
	u.become(shoptest.EuropeToken)
	checkSecrecy := func() {
		t.Helper()
		if page := fmt.Sprint(u.Eval(`document.documentElement.outerHTML`)); strings.Contains(page, shoptest.Secret) {
			t.Errorf("the page tells of others: %s", page)
		}
	}
	u.rows(".list", "eu.orders", "eu.refunds")
	u.cell("eu.refunds", "Highest lag", "2")
	u.Wait("only the team's pages", `document.querySelector("header nav").textContent === "TopicsGroupsTransactions"`)
	checkSecrecy()
	u.looks("team")
	u.click(".list a", "eu.refunds")
	u.shows(".record-view", "5 records")
	u.looks("topic-records")
	u.click(".tabs a", "Groups")
	u.lacks(".record-view", "")
	u.rows(".list", shownGroup)
	u.click(".tabs a", "Partitions")
	u.cell("0", "Replicas", "node 1 leads")
	u.click("header a", "Groups")
	u.rows(".list", shownGroup, "eu-billing")
	checkSecrecy()
	u.click(".list a", shownGroup)
	u.rows(".offsets", "eu.refunds")
	checkSecrecy()
	u.click("header a", "Transactions")
	u.rows(".list", shownID)
	u.lacks(".list button", "Abort")
	checkSecrecy()
	shop.BeginIn("hush-refunder", "", "eu.refunds")
	u.visit("#/topics/eu.refunds?view=transactions", "eu.refunds")
	u.shows(".list", "None of your transactions is open")
	u.visit("#/cluster", "Not found")
	u.checkErrors()
	if audit, _ := os.ReadFile(shop.AuditFile); strings.Contains(string(audit), "forbidden") {
		t.Errorf("the page has asked for what the team may not see: %s", audit)
	}

	u.visit("#/topics/us.hush", "us.hush")
	u.shows("[role=alert]", "doesn't cover the topic")
	u.visit("#/groups/hush-audit", "hush-audit")
	u.shows("[role=alert]", "doesn't cover the group")
	u.checkErrors("403 (Forbidden)")
}

// TestStalledGroupInBrowser takes a minute, because it waits for four of the tracker's reviews.
func TestStalledGroupInBrowser(t *testing.T) {
	t.Parallel()
	u, shop := newUser(t), shoptest.StartWithTeams(t)
	shop.Deploy(shoptest.KafkaKinds()...) // a new tracker measures at once
	u.Open("http://" + shop.AdminAddress() + "/#/groups/eu-billing")
	u.enter(shoptest.EuropeToken)
	u.shows(".history", "At most 272")
	shop.Fill("eu.orders", 500)
	u.shows(".facts", "growing", "At most 772")
	shop.Until("the group is stalled", func() bool {
		g, err := shop.Admin.KafkaGroup(t.Context(), "eu-billing")
		return err == nil && !g.StalledSince.IsZero()
	})
	u.shows(".callout", "The group is stalled", "Its lag has grown")
	u.looks("group-stalled")
	u.visit("#/groups?sort=rate", "Groups")
	u.rows(".list", "eu-billing", shownGroup)
	u.cell("eu-billing", "State", "stalled")
	shop.Commit("eu-billing", "eu.orders", 700)
	u.lacks(".list", "stalled")
	u.checkErrors()
}
