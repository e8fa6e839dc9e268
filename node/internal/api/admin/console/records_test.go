//go:build long

package console_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// records waits until the view has the records at some places, such as "1/4 1/0", and no others.
func (u *user) records(places string) {
	u.t.Helper()
	u.Wait("the records "+places, fmt.Sprintf(
		`[...document.querySelectorAll(".record-view ol > li")].map((row) => row.dataset.key).join(" ") === %q`, places))
}

// chooseRecords sets some fields of the form, clears the others, and submits it.
func (u *user) chooseRecords(fields map[string]string) {
	u.t.Helper()
	u.shows(".record-view form", "Show")
	for _, name := range []string{"start", "offset", "time", "partition", "contains", "within"} {
		u.Eval(fmt.Sprintf(`document.querySelector(".record-view form").elements[%q].value = %q`, name, fields[name]))
	}
	u.click(".record-view form button", "Show")
}

func (u *user) openRecord(place string) {
	u.t.Helper()
	u.click(fmt.Sprintf(`.record-view [data-key=%q] > button`, place), "")
}

func appendRecords(t *testing.T, shop *shoptest.Shop, topic string, partition uint32, records ...topiclog.Record) {
	t.Helper()
	if _, err := topiclog.NewClient(shop.Node).AppendRecords(t.Context(), topic, partition, nil, records...); err != nil {
		t.Fatal(err)
	}
}

func TestRecordsInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithRecords(t)
	u.Open("http://" + shop.AdminAddress() + "/#/topics/orders")
	u.enter(shoptest.ConsumerToken)
	lookAtRecords(u)
	findRecords(u)
	followRecords(u, shop)
	audited(shop, "reader", "/v1/topics/orders/records/read", "ok")

	u.become(shoptest.ProducerToken)
	u.shows(".record-view [role=alert]", "may not see the records", "--consume orders")
	u.become(shoptest.ViewerToken)
	u.shows(".tabs", "Partitions")
	u.lacks(".record-view", "")
	u.become(shoptest.AdminToken)
	searchLongLog(u, shop)
	u.checkErrors("403 (Forbidden)", "400 (Bad Request)")
}

func lookAtRecords(u *user) {
	u.records("1/8 1/7 1/6 1/5 1/4 1/3 1/2 1/1 1/0")
	for place, mark := range map[string]string{"1/8": "lost transaction", "1/7": "open transaction", "1/6": "aborted", "1/4": "tombstone"} {
		u.shows(fmt.Sprintf(`[data-key=%q] .record-mark`, place), mark)
	}
	u.lacks(`[data-key="1/5"] .record-mark`, "")
	for _, place := range []string{"1/0", "1/1", "1/2", "1/3", "1/7"} {
		u.openRecord(place)
	}
	u.shows(`[data-key="1/0"] pre`, "{\n  \"id\": 9007199254740993,\n  \"2\": \"<b>two</b>\",\n  \"1\": [],\n  \"id\": 1.50,\n"+
		`  "note": "a, \"b\": {c}"`+"\n}")
	u.shows(`[data-key="1/0"] .opened`, "trace = 4711")
	u.shows(`[data-key="1/1"] .opened li`, shownFault+" = "+shownFault, "none = null")
	u.shows(`[data-key="1/2"] pre`, "00 ff fe 41 76 72 6f 0a", "...Avro.")
	u.lacks(`[data-key="1/3"] pre`, "needle")
	u.look("records", 1280, "light")
	u.click(`[data-key="1/3"] button`, "Show all")
	u.shows(`[data-key="1/3"] pre`, "needle")
	u.look("records-narrow", 360, "dark")
}

func findRecords(u *user) {
	u.fill(`.record-view [name="contains"]`, "NEEDLE")
	u.Press("Enter")
	u.records("1/3")
	u.shows(".record-view [role=status]", "Searched all: 1 match")
	u.chooseRecords(map[string]string{"contains": "<b>no</b>", "within": "key"})
	u.records("1/1")
	u.chooseRecords(map[string]string{"within": "tombstones"})
	u.records("1/4")
	u.chooseRecords(map[string]string{"start": "offset", "offset": "6"})
	u.shows(".record-view [role=alert]", "An offset needs a partition")
	u.chooseRecords(map[string]string{"start": "offset", "offset": "6", "partition": "1"})
	u.records("1/6 1/7 1/8")
	u.Eval(`history.back()`)
	u.shows(".record-view [role=alert]", "An offset needs a partition")
	u.chooseRecords(map[string]string{"start": "time", "time": time.Now().Add(-48 * time.Hour).Format("2006-01-02T15:04")})
	u.records("1/0 1/1 1/2 1/3 1/4 1/5 1/6 1/7 1/8")
	u.look("records-from-a-time", 360, "light")
	u.chooseRecords(map[string]string{"start": "time", "time": time.Now().Add(48 * time.Hour).Format("2006-01-02T15:04")})
	u.shows(".record-view", "There are no records here")
}

func followRecords(u *user, shop *shoptest.Shop) {
	u.chooseRecords(map[string]string{"partition": "0"})
	u.Wait("the address of the partition", `location.hash.includes("partition=0")`)
	appendRecords(u.t, shop, "orders", 0, topiclog.Record{Data: []byte("first")})
	u.click(".record-view button", "Follow")
	u.records("0/0")
	u.fill(`.record-view [name="contains"]`, "half a word")
	appendRecords(u.t, shop, "orders", 0, topiclog.Record{Data: []byte("second")})
	u.records("0/1 0/0")
	if u.Eval(`document.activeElement.value`) != "half a word" {
		u.t.Error("a new record has disturbed the user's typing")
	}
	appendRecords(u.t, shop, "orders", 0, make([]topiclog.Record, 300)...)
	u.shows(`.record-view ol > li:first-child`, "0 / 301")
	u.click(".record-view button", "Refresh")
	u.shows(".record-view [role=status]", "50 records of up to 302")
	u.click(".record-view button", "Older records")
	u.shows(`.record-view ol > li:last-child`, "0 / 202")
}

// The test writes the node's answers, because a single node can't lose one partition and keep another.
func TestFollowingThroughFaultsInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithRecords(t)
	u.Open("http://" + shop.AdminAddress() + "/#/topics/orders")
	u.enter(shoptest.ConsumerToken)
	u.shows(".record-view [role=status]", "9 records")
	u.Eval(`window.fetch = ((fetch) => (url, options) => {
		if (!String(url).includes("/records/")) return fetch(url, options);
		return new Promise((resolve) => window.pending = { resolve, query: JSON.parse(options.body) });
	})(window.fetch)`)
	answer := func(from, skipped string, offsets ...int) {
		t.Helper()
		u.Wait("a request from "+from, fmt.Sprintf(`window.pending && (pending.query.from ?? "a cursor") === %q`, from))
		records := ""
		for _, offset := range offsets {
			records += fmt.Sprintf(`{partition: 1, offset: %d, time: "2026-12-24T18:00:00Z", value: "", value_size: 0},`,
				offset)
		}
		u.Eval(fmt.Sprintf(`pending.resolve(Response.json({
			records: [%s], skipped: [%s], next: "n", newer: "n", total: 0, remaining: 0, scanned_bytes: 0,
		})); window.pending = null`, records, skipped))
	}
	u.click(".record-view button", "Follow")
	answer("newest", "", 2, 1, 0)
	u.records("1/2 1/1 1/0")
	answer("a cursor", `{partition: 0, unavailable: true, waiting: true, from: 4, to: 4, why: "it doesn't answer"}`)
	u.shows(".record-view", "Partition 0 waits at offset 4")
	answer("a cursor", `{partition: 1, replaced: true, from: 1, to: 3, why: "a loss was accepted"}`, 1)
	u.records("1/1 1/0")
	u.shows(".record-view", "Partition 1 is read again from offset 1")
	u.lacks(".record-view", "waits")
	u.checkErrors()
}

// searchLongLog needs a log that takes more than one round of a search.
func searchLongLog(u *user, shop *shoptest.Shop) {
	topic := client.CreateTopic{Name: "hay", Partitions: 1, ReplicationFactor: 1}
	compressed := client.TopicOptions{Settings: &client.TopicSettings{"log.compression": "s2"}}
	if _, err := shop.Admin.CreateTopicWith(u.t.Context(), topic, compressed); err != nil {
		u.t.Fatal(err)
	}
	appendRecords(u.t, shop, "hay", 0, topiclog.Record{Key: []byte("needle"), Data: []byte("found")})
	straw := topiclog.Record{Data: bytes.Repeat([]byte("straw "), 170_000)}
	for range 1500 { // more than the 1 GiB of a round, and the 256 MiB by which its last request may exceed that
		appendRecords(u.t, shop, "hay", 0, straw)
	}
	// The page notes each request for records, and whether it is over.
	u.Eval(`window.reads = []; window.fetch = ((fetch) => (url, options) => {
		if (String(url).includes("/records/")) reads.push(options.signal);
		return fetch(url, options);
	})(window.fetch)`)
	u.visit("#/topics/hay?contains=needle&within=key", "hay")
	u.shows(".record-view button", "Search on")
	u.shows(".record-view", "Nothing has matched so far")
	u.look("records-search", 1280, "light")
	u.click(".record-view button", "Search on")
	u.records("0/0")

	u.click(".record-view button", "Refresh")
	u.shows(".record-view button", "Stop")
	u.click(".tabs a", "Settings")
	u.lacks(".record-view", "")
	if u.Eval(`reads.at(-1).aborted`) != true {
		u.t.Error("the search goes on after its view has gone")
	}
	if urls := fmt.Sprint(u.Eval(`performance.getEntriesByType("resource").map((r) => r.name)`)); strings.Contains(urls, "needle") {
		u.t.Errorf("a URL has the search term: %s", urls)
	}
}
