//go:build long

package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

const oddKey, shownOddKey = "eu/<img src=x>\u202e?#", `eu/<img src=x>\u202e?#`

func TestKindInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithKind(t, shoptest.Rooms)
	shop.Do(oddKey, "note "+shoptest.Fault, "hourly report", "charge", "send refuse", "send fail", "send note later")
	for i := range 22 {
		shop.Do(oddKey, fmt.Sprint("line text ", i+1))
		shop.Do(fmt.Sprintf("us/o-%02d", i), "note shipped")
	}
	shop.Do(oddKey, "publish 7", "tag "+shoptest.Fault)
	shop.Do("us/"+strings.Repeat("long", 100), "note "+strings.Repeat("long", 100))
	shop.Stuck(4)

	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.ViewerToken)
	u.shows(".kinds [data-key=order]", "Durable actors", "1 dead letter")
	u.Wait("a chart of the backlog", `document.querySelector("[data-key=order] [data-label=Backlog] .line")?.getAttribute("d")`)
	u.look("app-narrow", 390, "light")
	u.click(".findings a", "Dead letters of order")
	u.shows(".figures", "Keys24", "1 dead letter", "2 inbox")
	u.shows(".list [role=alert]", "may not read keys and states")

	u.become(shoptest.SupportToken)
	u.shows(".list", "Dead letter", shownFault, "rivven-node kinds retry order ")
	if u.Eval(`document.querySelectorAll("[aria-haspopup]").length`) != 0.0 {
		t.Error("a read-only token is offered actions")
	}
	findKeys(u)
	readKey(u)
	u.become(shoptest.AdminToken)
	operateKind(u, shop)
	findActors(u, shop)
	u.checkErrors()
	postFromAnotherSite(t, u, shop)
}

func findKeys(u *user) {
	u.click(".tabs a", "Keys")
	u.shows(".list", shownOddKey, "us/o-17")
	u.look("keys", 1280, "light")
	u.click(".list a", "Next page")
	u.shows(".list", "us/o-21")
	u.fill(".finder input", "us/l")
	u.Press("Enter")
	u.Wait("one key", `document.querySelectorAll(".list tbody a").length === 1 && location.hash.includes("prefix=us%2Fl")`)
	u.look("keys-narrow", 390, "light")
	u.click(".list a", "longlong")
	u.shows(".state pre", "longlong")
	u.look("long-key", 390, "dark")

	u.visit("#/kinds/order?view=index", "order")
	u.click(".list td a", "shipped")
	u.shows(".list", "22 entries", "us/o-00", "Value 2 is")
	u.look("index", 1280, "light")
	u.fill(".finder [name=at_least]", "1251")
	u.Press("Enter")
	u.shows(".list", "No key has such values")
	for view, text := range map[string]string{"Hottest": "Read at", "Locked": "No transaction", "Paused": "No key is paused", "Pending": `named "hourly"`} {
		u.click(".tabs a", view)
		u.shows(".list", text)
	}
	u.visit("#/kinds/order/keys/..", "..")
	u.shows("main", "use the command line")
	u.visit("#/kinds/%3Cb%3Enone", "Not found")
	u.look("missing", 390, "light")
}

func findActors(u *user, shop *shoptest.Shop) {
	shop.Enter("lobby", oddKey)
	u.Eval(`location.hash = "#/kinds/room"`)
	u.shows(".list", "Longest mailbox", "Dead letters")
	u.look("actors", 1280, "light")
	u.click(".tabs a", "Active keys")
	u.shows(".list", "lobby", shownOddKey)
	u.look("actors-narrow", 390, "light")
	u.fill(".finder input", "kitchen")
	u.Press("Enter")
	u.shows(".list", "No active key begins like that")
}

func readKey(u *user) {
	u.visit("#/kinds/order", "order")
	u.click(".list a", shownOddKey)
	u.Wait("the focus on the heading", `document.activeElement.matches("h1")`)
	u.shows(".state", `"cents": 1250`)
	u.shows(".pending", `named "hourly"`, "stuck", shownFault)
	u.shows(".history", "publish 7", "changed items")
	u.shows(".events", "<b>event</b> 7")
	u.shows(".items", `"text 10"`)
	u.look("key", 1280, "dark")
	u.click(".events a", "Older")
	u.shows(".events", "<b>event</b> 1")
	u.click(".history a", "Older")
	u.shows(".history", "line text 15")
	u.click(".items a", "Next page")
	u.shows(".items", `"text 20"`)
	u.click(".items a", "tags")
	u.shows(".items", shownFault)
	u.look("key-narrow", 390, "light")
}

// operateKind begins on the page of the odd key.
func operateKind(u *user, shop *shoptest.Shop) {
	u.click(".title button", "Pause")
	u.shows("dialog[open]", shownOddKey, "under the name alice")
	u.look("question", 390, "light")
	u.Press("Escape")
	u.lacks("dialog", "")
	u.Wait("the focus back on the button", `document.activeElement.textContent === "Pause"`)
	u.Press("Enter")
	u.confirm("Pause order", "Paused")
	u.shows(".callout", "This key has been paused")
	u.click(".title button", "Resume")
	u.confirm("Resume order", "Resumed")
	u.lacks(".callout", "paused")
	if n := audited(shop, "alice", "/v1/kinds/order/pause?key=eu", "ok"); n != 1 {
		u.t.Errorf("the key was paused %d times, although one of two questions was declined", n)
	}

	u.visit("#/kinds/order?view=stuck&place=dead_letters", "order")
	u.click(".list button", "Drop")
	u.confirm("Drop StringValue", "Dropped")
	u.shows(".list", "Nothing is stuck")
	audited(shop, "alice", "/v1/kinds/order/pending/drop?id=", "ok")
	u.click(".choices a", "All")
	u.click(".list button", "Retry all")
	u.confirm("Retry all that is stuck in order", "Retried")
	audited(shop, "alice", "/v1/kinds/order/pending/retry?all=true", "ok")

	u.click(".title button", "Pause")
	u.confirm("Pause all of order", "Paused")
	u.shows(".callout", "This kind has been paused")
	u.click(".title button", "Resume")
	u.confirm("Resume all of order", "Resumed")
	shop.Mended.Store(true) // or the node waits for its activities
}

// A node without tokens has no other protection, so the refusal must be for the origin, and not for the missing token.
func postFromAnotherSite(t *testing.T, u *user, shop *shoptest.Shop) {
	const path = "/v1/kinds/copy/pause?all"
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><form method="post" target="sink" action="http://%s%s"></form><iframe name="sink"></iframe>`, shop.AdminAddress(), path)
	}))
	defer other.Close()
	u.Open(other.URL)
	u.shows("iframe", "")
	u.Eval(`document.forms[0].submit()`)
	audited(shop, "", path, "forbidden")
}
