package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/browser"
	"github.com/hupe1980/rivven-cluster/node/internal/shoptest"
)

func TestCoordinationInBrowser(t *testing.T) {
	b := browser.New(t)
	shop := shoptest.Start(t)
	const odd, shown = "eu/../<img src=x>\u202e?#", `eu/../<img src=x>\u202e?#`
	c, ctx := shop.Admin.Coordination(), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	holder, waiter := shop.Lease("<b>worker-1</b>"), shop.Lease("worker-2")
	lock, err := holder.Campaign(ctx, odd, []byte("<b>10.0.0.1</b>"))
	must(lock, err)
	must(holder.Acquire(ctx, "uploads", 3))
	must(holder.Lock(ctx, ".."))
	must(holder.Put(ctx, odd, []byte("<b>busy</b>")))
	ops := []coord.Op{coord.Put("logo", []byte{0xff, 0}), coord.Put("motd", []byte(strings.Repeat("long", 100)))}
	for i := range 22 {
		ops = append(ops, coord.Put(fmt.Sprintf("us/%02d", i), []byte("on")))
	}
	must(c.Txn(ctx, coord.Txn{Then: ops}))
	go waiter.Lock(ctx, odd)

	shows, activate := controls(t, b)
	noMarkup := func() {
		t.Helper()
		if b.Eval(`document.querySelectorAll(".coordination img, .coordination b").length`) != 0.0 {
			t.Error("a user's text has become markup")
		}
	}
	b.Open("http://" + shop.AdminAddress() + "/")
	b.Wait("the form for the token", `document.activeElement?.id === "token"`)
	b.Write(shoptest.ViewerToken)
	b.Press("Enter")
	shows(".coordination", "Choose a list")
	activate("[data-list=locks]")
	shows(".coordination .list", shown+"1 of 11", "uploads1 of 30")
	activate(`.coordination [data-name=".."]`)
	shows(".coordination .detail", "Lock ..", "Holds")
	activate(`.coordination [data-name^="eu/"]`)
	shows(".coordination .detail", fmt.Sprintf("Holds%d%d<b>10.0.0.1</b>", holder.ID(), lock.Token()), fmt.Sprint("Waits, 1.", waiter.ID()))
	noMarkup()
	screenshot(t, b, ".coordination", "locks", 1280)

	activate("[data-list=leases]")
	shows(".coordination .list", "<b>worker-1</b>", "worker-2")
	activate(".coordination .list .key")
	shows(".coordination .detail", "granted to alice", "uploads", shown)
	noMarkup()
	screenshot(t, b, ".coordination", "leases", 390)

	activate("[data-list=keys]")
	shows(".coordination .list", shown+"<b>busy</b>", "2 bytes that are no text", "400 characters")
	noMarkup()
	screenshot(t, b, ".coordination", "config", 1280)
	checkNames(t, b)
	activate(".coordination .next")
	shows(".coordination .list", "us/21")
	b.Eval(`document.getElementById("coordination-prefix").focus()`)
	b.Write("eu/")
	b.Press("Enter")
	shows(".coordination .list", shown)
	must(nil, holder.Close(ctx))
	shows(".coordination", "There are no such keys", "It has ended")

	if faults := b.Errors("401 (Unauthorized)", "404 (Not Found)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}
}
