package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/browser"
	"github.com/hupe1980/rivven-cluster/node/internal/shoptest"
)

// screenshot saves a section at a width, if RIVVEN_SCREENSHOTS is set. It always checks that nothing is wider.
func screenshot(t *testing.T, b *browser.Browser, section, name string, width int) {
	t.Helper()
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	if b.Eval(`document.documentElement.scrollWidth <= innerWidth`) != true {
		t.Errorf("%s: the page is wider than %d pixels", name, width)
	}
	clip := b.Eval(`(({ top, height }) => ({ x: 0, y: top + scrollY, width: innerWidth, height, scale: 1 }))(document.querySelector("` + section + `").getBoundingClientRect())`)
	b.Screenshot(name, map[string]any{"captureBeyondViewport": true, "clip": clip})
}

// controls returns functions that wait for texts in an element, and press an element's button.
func controls(t *testing.T, b *browser.Browser) (shows func(selector string, parts ...string), activate func(selector string)) {
	shows = func(selector string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			b.Wait(part, fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, part))
		}
	}
	return shows, func(selector string) {
		b.Eval(fmt.Sprintf(`document.querySelector(%q).focus()`, selector))
		b.Press("Enter")
	}
}

func TestKindInBrowser(t *testing.T) {
	b := browser.New(t)
	shop := shoptest.Start(t)
	const odd = "eu/<img src=x>\u202e?#"
	shop.Do(odd, "note "+shoptest.Fault, "hourly report", "charge", "send refuse", "send fail", "send note later")
	shop.Do(odd, "tag "+shoptest.Fault)
	for i := range 22 {
		shop.Do(odd, fmt.Sprint("line text ", i+1))
		shop.Do(fmt.Sprintf("us/o-%02d", i), "note shipped")
	}
	shop.Do("us/"+strings.Repeat("long", 100), "note "+strings.Repeat("long", 100))
	shop.Stuck(4)

	shows, activate := controls(t, b)
	b.Open("http://" + shop.AdminAddress() + "/#kind/order")
	b.Wait("the form for the token", `document.activeElement?.id === "token"`)
	b.Write(shoptest.ViewerToken)
	b.Press("Enter")
	shows(".figures", "Keys24", "Dead letters1", "Inbox2")
	activate("[data-view=keys]")
	shows(".list [role=alert]", "may not read keys and states")

	b.Eval(fmt.Sprintf(`sessionStorage.setItem("rivven.token", %q)`, shoptest.SupportToken))
	b.Open("http://" + shop.AdminAddress() + "/?again#kind/order")
	shows(".inside", "read when you ask for them")
	activate("[data-view=keys]")
	shows(".list", `eu/<img src=x>\u202e?#`, "us/o-17")
	activate(".list .key")
	shows(".detail", `"cents": 1250`, `named "hourly"`, "Activity, stuck", `the bank says <b>no</b>\u001b[2J\u202e`)
	activate(".collections [data-name=lines]")
	shows(".items", `"text 20"`)
	activate(".items .next")
	shows(".items", `"text 22"`)
	activate(".collections [data-name=tags]")
	shows(".items", "<b>no</b>")
	screenshot(t, b, ".inside", "keys", 1280)
	activate(".list .next")
	shows(".list", "us/o-21")
	b.Eval(`document.getElementById("prefix").focus()`)
	b.Write("us/l")
	b.Press("Enter")
	b.Wait("one key", `document.querySelectorAll(".list .key").length === 1`)
	activate(".list .key")
	shows(".detail pre", "longlong")
	screenshot(t, b, ".inside", "narrow", 390)

	shop.Do("us/o-07", "note hot")
	activate("[data-view=hot]")
	shows(".list", "Turns per second")
	activate("[data-view=stuck]")
	shows(".list", "Dead letter", "waits for", "rivven-node kinds retry order ")
	activate(".list .key")
	shows(".detail", "Partition")
	b.Call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": "dark"}}}, nil)
	screenshot(t, b, ".inside", "stuck", 1280)
	checkNames(t, b)
	if b.Eval(`document.querySelectorAll(".inside img, .inside b").length`) != 0.0 {
		t.Error("a user's text has become markup")
	}

	if faults := b.Errors("401 (Unauthorized)", "403 (Forbidden)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}
}
