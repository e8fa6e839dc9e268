//go:build long

package console_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	recordView   = ".record-view"
	recordStatus = ".record-view [role=status]"
	recordRows   = `document.querySelectorAll(".record-view ol > li")`
)

// holdReads makes the page's reads of records wait until the test calls release().
const holdReads = `window.held = new Promise((resolve) => window.release = resolve);
	window.realFetch ??= window.fetch;
	window.fetch = async (url, options) => {
		if (String(url).includes("/records/")) await held;
		return realFetch(url, options);
	}`

func (u *user) recordCount(count int) {
	u.t.Helper()
	u.Wait(fmt.Sprint(count, " rows"), fmt.Sprintf(`%s.length === %d`, recordRows, count))
}

func (u *user) keepsFocus(after string) {
	u.t.Helper()
	u.Wait("the focus within the view after "+after, `document.activeElement.closest(".record-view")`)
}

func repeated(count int, value string) []topiclog.Record {
	records := make([]topiclog.Record, count)
	for i := range records {
		records[i].Data = []byte(value)
	}
	return records
}

func TestRecordsClaimOnlyWhatWasReadInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithRecords(t)
	u.Open("http://" + shop.AdminAddress() + "/#/topics")
	u.enter(shoptest.AdminToken)
	for _, step := range []func(*user, *shoptest.Shop){
		stopSearches, pageThroughMatches, followBatches, followTransactions, tellNamesApart, forgiveTyping, retryReads, endAuditedFollowing,
	} {
		step(u, shop)
	}
	u.checkErrors()
}

func stopSearches(u *user, _ *shoptest.Shop) {
	u.Eval(holdReads)
	u.visit("#/topics/orders?contains=needle", "orders")
	u.click(recordView+" button", "Stop")
	u.shows(recordStatus, "Stopped")
	u.lacks(recordView, "No record matches")
	u.click(recordView+" button", "Search on")
	u.click(recordView+" button", "Follow")
	u.click(recordView+" button", "Follow")
	u.shows(recordStatus, "Stopped")
	u.lacks(recordView, "No record matches")
	u.Eval(`release()`)
	u.click(recordView+" button", "Search on")
	u.records("1/3")
	u.shows(recordStatus, "Searched all")
	u.keepsFocus("Search on")

	u.openRecord("1/3")
	u.click(recordView+" button", "Show all")
	u.lacks(recordView+" button", "Show all")
	u.keepsFocus("Show all")
	u.click(recordView+" a", "Read on from here")
	u.records("1/3 1/4 1/5 1/6 1/7 1/8")
	u.keepsFocus("Read on from here")
}

func pageThroughMatches(u *user, shop *shoptest.Shop) {
	shop.NewTopic("matches", 0)
	appendRecords(u.t, shop, "matches", 0, repeated(639, "tea")...)
	u.visit("#/topics/matches?start=oldest&contains=tea", "matches")
	for read := 50; read < 639; read += 50 {
		u.shows(recordStatus, fmt.Sprint(": ", read, " matches"))
		u.Wait("the end of a page", `!document.querySelector(".record-view [aria-disabled]")`)
		u.click(recordView+" button", "Later records")
		if read == 500 {
			u.Wait("the focus on the first new row", `document.activeElement.closest("li")?.dataset.key === "0/500"`)
		}
	}
	u.shows(recordView, "Searched all: 639 matches", "Rows 501 to 639")
	u.recordCount(139)
	u.click(recordView+" button", "Previous rows")
	u.recordCount(500)
	u.shows(recordView+" li:first-child", "0 / 0")
}

func followBatches(u *user, shop *shoptest.Shop) {
	shop.NewTopic("idle", 3)
	u.visit("#/topics/idle", "idle")
	u.shows(recordStatus, "3 records")
	u.click(recordView+" button", "Follow")
	u.recordCount(3)
	appendRecords(u.t, shop, "idle", 0, repeated(60, "tea")...)
	u.recordCount(63)
	appendRecords(u.t, shop, "idle", 0, repeated(2000, "tea")...)
	u.shows(recordView, "skipped to the newest records")
	u.shows(recordView+" li:first-child", "0 / 2062")
}

func followTransactions(u *user, shop *shoptest.Shop) {
	const count = 12
	shop.NewTopic("paid", 0, 0)
	u.visit("#/topics/paid", "paid")
	u.click(recordView+" button", "Follow")
	u.shows(recordView, "Waiting for records")
	check := func(_ any, err error) {
		if err != nil {
			u.t.Fatal(err)
		}
	}
	ctx, book := u.t.Context(), topiclog.LedgerOf(shop.Node.System())
	var ends []*ledger.End
	for i := range count {
		id := fmt.Sprint("payer-", i)
		started, err := book.Init(ctx, &ledger.Init{Id: id, TimeoutMs: ledger.MaxTimeout.Milliseconds()})
		check(started, err)
		number, err := book.Join(ctx, &ledger.Join{Id: id, Identity: started.Identity, MayAdd: true, Topics: []string{"paid"}})
		check(number, err)
		check(topiclog.RawOf(topiclog.NewClient(shop.Node)).AppendIn(ctx, number, "paid", uint32(i%2), repeated(1, id)))
		ends = append(ends, &ledger.End{Id: id, Identity: started.Identity, Commit: i%3 > 0})
	}
	marks := func(open, aborted int) {
		const counted = `document.querySelectorAll(".record-mark.open").length === %d && document.querySelectorAll(".record-mark.aborted").length === %d`
		u.Wait(fmt.Sprintf("%d open and %d aborted records", open, aborted), fmt.Sprintf(counted, open, aborted))
	}
	marks(count, 0)
	for _, end := range ends {
		check(book.End(ctx, end))
	}
	marks(0, count/3)
	u.recordCount(count)
}

func tellNamesApart(u *user, shop *shoptest.Shop) {
	shop.NewTopic("names", 0)
	hebrew := []topiclog.Header{{Key: "שם", Value: []byte("ערך")}}
	for _, key := range []string{"alice", "alice ", "alice\u200b"} {
		appendRecords(u.t, shop, "names", 0, topiclog.Record{Key: []byte(key), Data: []byte("👩‍👩‍👧"), Headers: hebrew})
	}
	u.visit("#/topics/names?start=oldest", "names")
	u.recordCount(3)
	keys := u.Eval(`[...document.querySelectorAll(".record-key")].map((key) => key.innerText).join()`)
	if want := `alice,alice␣,alice\u200b`; keys != want {
		u.t.Errorf("the keys are shown as %q, want %q", keys, want)
	}
	u.shows(".record-value", "👩‍👩‍👧")
	u.openRecord("0/0")
	u.Wait("the header's name to the left of its value",
		`(([name, value]) => value && name.getBoundingClientRect().x < value.getBoundingClientRect().x)([...document.querySelectorAll(".opened li code")])`)
}

func forgiveTyping(u *user, _ *shoptest.Shop) {
	u.visit("#/topics/orders", "orders")
	u.chooseRecords(map[string]string{"contains": "needle "})
	u.records("1/3")
	u.click(".tabs a", "Settings")
	u.click(".tabs a", "Records")
	u.records("1/3")

	u.visit("#/topics/idle", "idle")
	u.chooseRecords(map[string]string{"start": "offset", "offset": "1e3"})
	u.shows(recordView+" li:first-child", "0 / 1000")
	u.Eval(`location.hash = "#/topics/idle?start=offset&offset=ten"`)
	u.shows(recordView+" [role=alert]", "must be a whole number")
}

func retryReads(u *user, _ *shoptest.Shop) {
	u.Eval(`window.isDown = true; window.fetch = (url, options) => isDown && String(url).includes("/records/")
		? Response.json({ code: "unavailable", message: "the partition has no leader" }, { status: 503 }) : realFetch(url, options)`)
	u.visit("#/topics/names", "names")
	u.shows(recordView+" [role=alert]", "no leader. The page tries again")
	u.Eval(`isDown = false`)
	u.recordCount(3)
	u.lacks(recordView+" [role=alert]", "")
}

func endAuditedFollowing(u *user, _ *shoptest.Shop) {
	u.click(recordView+" button", "Follow")
	u.shows(recordStatus, "Following")
	u.Eval(`Date.now = ((now) => () => now() + 301_000)(Date.now)`)
	u.shows(recordView, "Following has stopped after five minutes")
}
