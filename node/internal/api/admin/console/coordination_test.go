//go:build long

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestCoordinationInBrowser(t *testing.T) {
	u := newUser(t)
	shop := shoptest.StartWithLimit(t, ringactor.Limit("bank", ringactor.Running(4)))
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

	u.Open("http://" + shop.AdminAddress() + "/#/coordination")
	u.enter(shoptest.SupportToken)
	u.shows(".list", shown+"1 of 11", "uploads1 of 30")
	u.click(`[aria-label="Lock .."]`, "")
	u.shows(".detail", "Lock ..", "Holds")
	u.click(".list a", shown)
	u.shows(".detail", fmt.Sprintf("Holds%d%d<b>10.0.0.1</b>", holder.ID(), lock.Token()), fmt.Sprint("Waits, 1.", waiter.ID()))
	u.look("locks", 1280, "light")

	u.click(".tabs a", "Limits")
	u.shows(".list", "bank4 at once")
	u.click(".tabs a", "Leases")
	u.shows(".list", "<b>worker-1</b>", "worker-2")
	u.click(".list a", fmt.Sprint(holder.ID()))
	u.shows(".detail", "granted to alice", "uploads", shown)
	u.look("leases", 390, "light")

	u.click(".tabs a", "Configuration")
	u.shows(".list", shown+"<b>busy</b>", "2 bytes that are no text", "400 characters")
	u.look("config", 1280, "dark")
	u.click(".list a", "Next page")
	u.shows(".list", "us/21")
	u.fill(".finder input", "eu/")
	u.Press("Enter")
	u.shows(".list", shown)
	u.click(".list a", fmt.Sprint(holder.ID()))
	must(nil, holder.Close(ctx))
	u.shows(".coordination", "There are no such keys", "It has ended")
	u.checkErrors("404 (Not Found)")
}
