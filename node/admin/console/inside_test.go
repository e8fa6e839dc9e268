package console_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/shoptest"
)

var screenshots = flag.String("console.screenshots", "", "write pictures of the section for a kind into this directory")

// screenshot saves the section at a width, if the flag asks for it. It always checks that nothing is wider.
func (b *browser) screenshot(name string, width int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	if b.eval(`document.documentElement.scrollWidth <= innerWidth`) != true {
		b.t.Errorf("%s: the page is wider than %d pixels", name, width)
	}
	if *screenshots == "" {
		return
	}
	clip := b.eval(`(({ top, height }) => ({ x: 0, y: top + scrollY, width: innerWidth, height, scale: 1 }))(document.querySelector(".inside").getBoundingClientRect())`)
	var shot struct{ Data []byte }
	b.call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true, "clip": clip}, &shot)
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), shot.Data, 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func TestKindInBrowser(t *testing.T) {
	b := newBrowser(t)
	shop := shoptest.Start(t)
	const odd = "eu/<img src=x>\u202e?#"
	shop.Do(odd, "note "+shoptest.Fault, "hourly report", "charge", "send refuse", "send fail", "send note later")
	for i := range 22 {
		shop.Do(fmt.Sprintf("us/o-%02d", i), "note shipped")
	}
	shop.Do("us/"+strings.Repeat("long", 100), "note "+strings.Repeat("long", 100))
	shop.Stuck(4)

	shows := func(selector string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			b.wait(part, fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, part))
		}
	}
	activate := func(selector string) {
		b.eval(fmt.Sprintf(`document.querySelector(%q).focus()`, selector))
		b.press("Enter")
	}
	b.open("http://" + shop.AdminAddress() + "/#kind/order")
	b.wait("the form for the token", `document.activeElement?.id === "token"`)
	b.write(shoptest.ViewerToken)
	b.press("Enter")
	shows(".figures", "Keys24", "Dead letters1", "Inbox2")
	activate("[data-view=keys]")
	shows(".list [role=alert]", "may not read keys and states")

	b.eval(fmt.Sprintf(`sessionStorage.setItem("rivven.token", %q)`, shoptest.SupportToken))
	b.open("http://" + shop.AdminAddress() + "/?again#kind/order")
	shows(".inside", "read when you ask for them")
	activate("[data-view=keys]")
	shows(".list", `eu/<img src=x>\u202e?#`, "us/o-17")
	activate(".list .key")
	shows(".detail", `"cents": 1250`, `named "hourly"`, "Activity, stuck", `the bank says <b>no</b>\u001b[2J\u202e`)
	b.screenshot("keys", 1280)
	activate(".list .next")
	shows(".list", "us/o-21")
	b.eval(`document.getElementById("prefix").focus()`)
	b.write("us/l")
	b.press("Enter")
	b.wait("one key", `document.querySelectorAll(".list .key").length === 1`)
	activate(".list .key")
	shows(".detail pre", "longlong")
	b.screenshot("narrow", 390)

	shop.Do("us/o-07", "note hot")
	activate("[data-view=hot]")
	shows(".list", "Turns per second")
	activate("[data-view=stuck]")
	shows(".list", "Dead letter", "waits for", "rivven-node kinds retry order ")
	activate(".list .key")
	shows(".detail", "Partition")
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": "dark"}}}, nil)
	b.screenshot("stuck", 1280)
	checkNames(t, b)
	if b.eval(`document.querySelectorAll(".inside img, .inside b").length`) != 0.0 {
		t.Error("a user's text has become markup")
	}

	if faults := b.errors("401 (Unauthorized)", "403 (Forbidden)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}
}
