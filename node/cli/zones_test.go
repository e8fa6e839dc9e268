package cli_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

func TestCommandsPreferAZone(t *testing.T) {
	shop := shoptest.Start(t)
	expect := commandsFor(t, shop)
	awaitStatus := func(text string, shown bool) {
		t.Helper()
		shop.Until("the status is healthy, and follows the preference", func() bool {
			out, _, exit := run(t, "status")
			return exit == 0 && strings.Contains(out, text) == shown
		})
	}
	expect("wait", 0)
	expect("partitions prefer-zone", 2, "either a zone or --clear")
	expect("partitions prefer-zone a --clear", 2, "either a zone or --clear")
	expect("partitions prefer-zone a --kind k --topic t", 2, "either --kind or --topic")
	expect("partitions prefer-zone a --kind a.b", 2, "kind name")
	expect("partitions prefer-zone a --topic a/b", 2, "topic name")
	expect("partitions prefer-zone \x1b[1m", 2, "printable")
	expect("partitions prefer-zone "+strings.Repeat("a", 129), 2, "1 to 128 bytes")
	expect("kv put cluster$leader-zone/other a", 2, "reserved")

	expect("partitions prefer-zone west --kind order", 0, "kind order prefers leaders in zone west", "no node is in that zone")
	awaitStatus("(such as order/0), but it has no nodes", true)
	expect("partitions prefer-zone --clear --kind order", 0, "no preferred zone")
	awaitStatus("west", false)
}
