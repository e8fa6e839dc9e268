package cli_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestCommandsShowAndChangeALimit(t *testing.T) {
	shop := shoptest.StartWithLimit(t, ringactor.Limit("bank", ringactor.Running(5), ringactor.Rate(1, time.Hour)))
	expect := commandsFor(t, shop)
	uses := func(want client.LimitUsage) {
		t.Helper()
		shop.Until("the limit has that use", func() bool {
			list, err := shop.Admin.Limits(t.Context())
			return err == nil && list.Limits[0].Usage != nil && *list.Limits[0].Usage == want
		})
	}
	shop.Mended.Store(true)
	shop.Do("a", "charge", "charge", "charge")
	uses(client.LimitUsage{Started: 1, Waiting: 2, Tenants: 1})
	expect("limits list", 0, "bank", "5 running, 1 in 1h0m0s")

	expect("limits set bank --rate 3/1h", 0, "5 running, 3 in 1h0m0s", "its code allows 5 running, 1 in 1h0m0s")
	uses(client.LimitUsage{Started: 3})
	expect("limits set bank --per-tenant 2", 0, "5 running, 2 per tenant, 3 in 1h0m0s")
	expect("limits reset bank -o json", 0, `"override": {}`)

	expect("limits set bank", 2, "give --running")
	expect("limits set bank --running 0", 2, "at least 1")
	expect("limits set bank --running 65537", 2, "want 1 to 65536")
	for _, rate := range []string{"100", "0/1s", "1/0s", "1/1500us", "x/1s", "1/m"} {
		expect("limits set bank --rate "+rate, 2, "such as 100/1m")
	}
	expect("limits reset post", 3, `no limit "post"`)
	t.Setenv("RIVVEN_TOKEN", shoptest.ViewerToken)
	expect("limits list", 0, "bank")
	expect("limits set bank --running 9", 7, "admin")
}
