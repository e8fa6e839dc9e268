//go:build long

package console_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/browser"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// shownFault is shoptest.Fault as the page must show it.
const shownFault = `the bank says <b>no</b>\u001b[2J\u202e`

// user operates the console. Each of its steps waits for what it needs.
type user struct {
	*browser.Browser
	t      *testing.T
	clicks int
}

func newUser(t *testing.T) *user {
	t.Helper()
	return &user{Browser: browser.New(t), t: t}
}

// enter gives the page a token.
func (u *user) enter(token string) {
	u.t.Helper()
	u.Wait("the form for the token", `document.activeElement?.id === "token"`)
	u.Write(token)
	u.Press("Enter")
	u.shows("header nav", "Topics")
}

// become changes the token, and stays on the page.
func (u *user) become(token string) {
	u.t.Helper()
	u.click("header button", "Forget token")
	u.enter(token)
}

// visit goes to an address within the console, and waits for the heading of its page.
func (u *user) visit(fragment, heading string) {
	u.t.Helper()
	u.Eval(fmt.Sprintf(`location.hash = %q`, fragment))
	u.Wait(heading, fmt.Sprintf(`document.querySelector("h1")?.textContent === %q`, heading))
}

func find(selector, text string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%q)].find((e) => e.textContent.includes(%q))`, selector, text)
}

// shows waits for each text in one of the elements.
func (u *user) shows(selector string, texts ...string) {
	u.t.Helper()
	for _, text := range texts {
		u.Wait(text+" in "+selector, find(selector, text))
	}
}

// lacks waits until none of the elements has the text.
func (u *user) lacks(selector, text string) {
	u.t.Helper()
	u.Wait("no "+text+" in "+selector, "!"+find(selector, text))
}

// click uses the first of the elements that has the text. If that changes the address, it returns when the page has taken note.
func (u *user) click(selector, text string) {
	u.t.Helper()
	u.clicks++
	for clicked := false; !clicked; { // the element may go between the two calls
		u.shows(selector, text)
		clicked = u.Eval(`new Promise((resolve) => {
			const [element, before] = [`+find(selector, text)+`, location.hash];
			if (element?.hash && element.hash !== before) addEventListener("hashchange", () => resolve(true), { once: true });
			else resolve(Boolean(element));
			element?.focus();
			element?.click();
		})`) == true
	}
}

// fill replaces the text of a field, which keeps the focus.
func (u *user) fill(selector, text string) {
	u.t.Helper()
	u.shows(selector, "")
	u.Eval(fmt.Sprintf(`((field) => (field.focus(), field.select()))(document.querySelector(%q))`, selector))
	u.Write(text)
}

// confirm answers the question of an action with the keyboard, and waits for its notice.
func (u *user) confirm(question, notice string) {
	u.t.Helper()
	u.shows("dialog[open] h2", question)
	u.Wait("the focus on the harmless button", `document.activeElement.textContent === "Go back"`)
	u.Press("Tab")
	u.Press("Enter")
	u.shows(".notice", notice)
	u.lacks("dialog", "")
}

// look checks the page in a layout, and saves a picture of it if RIVVEN_SCREENSHOTS is set.
func (u *user) look(name string, width int, scheme string) {
	u.t.Helper()
	u.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	u.Call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	if u.Eval(`document.documentElement.scrollWidth <= innerWidth`) != true {
		u.t.Errorf("%s: the page is wider than %d pixels", name, width)
	}
	if u.Eval(`document.querySelectorAll("#app b, #app img:not(.brand img)").length`) != 0.0 {
		u.t.Errorf("%s: a user's text has become markup", name)
	}
	if u.Eval(`/[\u001b\u202e]/.test(document.title + document.body.textContent)`) != false {
		u.t.Errorf("%s: a user's control character is not escaped", name)
	}
	u.checkNames(name)
	u.Screenshot(name, map[string]any{"captureBeyondViewport": true})
}

// checkNames fails if a screen reader can't name an element that the keyboard reaches.
func (u *user) checkNames(page string) {
	u.t.Helper()
	var tree struct {
		Nodes []struct {
			Ignored    bool
			Role, Name struct{ Value any }
			Properties []struct {
				Name  string
				Value struct{ Value any }
			}
		}
	}
	u.Call("Accessibility.getFullAXTree", nil, &tree)
	named := 0
	for _, n := range tree.Nodes {
		for _, p := range n.Properties {
			if n.Ignored || p.Name != "focusable" || p.Value.Value != true {
				continue
			}
			if name, _ := n.Name.Value.(string); name == "" {
				u.t.Errorf("%s: a focusable element with the role %v has no name", page, n.Role.Value)
			}
			named++
		}
	}
	if named < 3 { // a dialog has that many
		u.t.Errorf("%s: %d focusable elements", page, named)
	}
}

// checkErrors fails for what the page has reported. It first asks without a token, and whether it runs under dev. On a slow
// machine a read may fail, and is repeated.
func (u *user) checkErrors(expected ...string) {
	u.t.Helper()
	if faults := u.Errors(append(expected, "401 (Unauthorized)", "/v1/dev/nodes", "503 (Service", "504 (Gateway")...); len(faults) > 0 {
		u.t.Errorf("the page reports errors: %q", faults)
	}
}

// audited waits for a record of a change in the audit stream, and returns how many there are with that path.
func audited(shop *shoptest.Shop, principal, path, result string) (count int) {
	shop.Until("the audit stream has "+path, func() bool {
		text, _ := os.ReadFile(shop.AuditFile)
		for line := range strings.Lines(string(text)) {
			var r access.Record
			if json.Unmarshal([]byte(line), &r) == nil && r.Method == "POST" && r.Principal == principal && strings.HasPrefix(r.Path, path) && r.Result == result {
				count++
			}
		}
		return count > 0
	})
	return count
}
