//go:build long

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/browser"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// dev runs the app on one node until stop is called.
func dev(t *testing.T, dir string, port int) (n *cli.Node, stop func()) {
	t.Helper()
	started, ended := make(chan *cli.Node, 1), make(chan int, 1)
	a := app
	a.Kinds = []ringactor.Kind{rooms.With(ringactor.Partitions(1))}
	a.Serve = func(ctx context.Context, n *cli.Node) error {
		started <- n
		return app.Serve(ctx, n)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		ended <- a.Run(ctx, []string{"dev", "--nodes", "1", "--admin-port", "0", "--port", strconv.Itoa(port), "--data-dir", dir}, io.Discard, t.Output())
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		if code := <-ended; code != 0 {
			t.Errorf("dev exits with %d", code)
		}
	})
	t.Cleanup(stop)
	return await.Value(t, started), stop
}

// TestPageInBrowser chats with the keyboard, while another user talks and the node restarts.
func TestPageInBrowser(t *testing.T) {
	const room = "tea & <b>cake</b>/1"
	b, dir := browser.New(t), t.TempDir()
	// The system gives no such port to others while the node is down.
	n, stop := dev(t, dir, 29_000+rand.IntN(1000))
	var lines [][2]string
	shows := func(what string) {
		t.Helper()
		want, _ := json.Marshal(lines)
		b.Wait(what, fmt.Sprintf(`JSON.stringify([...document.querySelectorAll("li")].map((line) =>
			["bdi", "p"].map((tag) => line.querySelector(tag).textContent))) === JSON.stringify(%s)`, want))
	}
	other := func(name, text string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), await.Limit)
		defer cancel()
		if _, err := ringactor.Request[*Said](ctx, n, rooms, room, &Say{Name: name, Text: text}); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, [2]string{name, text})
	}
	enter := func(text string) {
		t.Helper()
		b.Wait("that the last text is sent", `!document.getElementById("text").readOnly`)
		b.Eval(`document.getElementById("text").select()`)
		b.Write(text)
		b.Press("Enter")
	}

	other("bob", "Is anybody here?")
	b.Open("http://" + n.Listener.Addr().String() + "/?room=tea+%26+%3Cb%3Ecake%3C/b%3E/1")
	shows("what was said before")
	b.Eval(`document.getElementById("name").focus()`)
	b.Write("ann")
	b.Press("Tab")
	enter("I am.")
	lines = append(lines, [2]string{"ann", "I am."})
	shows("the user's own line")

	other("<i>eve</i>\u202e", `<img src=x onerror="document.title = 'run'"> &amp; <script>alert(1)</script>`)
	shows("markup as text")
	b.Wait("no markup", fmt.Sprintf(`!document.querySelector("body :is(img, script, b, i)") && document.title === %q`, "#"+room))
	enter(" ")
	b.Wait("the refusal", `document.querySelector("[role=alert]").innerText.startsWith("Not sent: a name has")`)
	if faults := b.Errors("409 (Conflict)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}

	port := n.Listener.Addr().(*net.TCPAddr).Port
	stop()
	b.Wait("that the node is gone", `document.querySelector("[role=status]").innerText.startsWith("Reconnecting")`)
	n, stop = dev(t, dir, 0) // where the page doesn't find it
	other("bob", "You miss this one.")
	stop()
	enter("And this one has to wait.")
	lines = append(lines, [2]string{"ann", "And this one has to wait."})
	b.Wait("that the text waits", `document.querySelector("[role=alert]").innerText.startsWith("Still sending")`)
	b.Screenshot("chat-reconnecting", nil)
	_, stop = dev(t, dir, port)
	shows("each line once after the restart")
	b.Wait("that all is well", `document.querySelector("[role=status]").innerText === "Live" && !document.querySelector("[role=alert]").innerText`)
	b.Screenshot("chat", nil)
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 360, "height": 420, "deviceScaleFactor": 1, "mobile": true}, nil)
	b.Call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": "dark"}}}, nil)
	b.Wait("a page that fits a phone", `document.documentElement.scrollWidth <= 360`)
	b.Screenshot("chat-phone", nil)

	stop()
	n, _ = dev(t, t.TempDir(), port)
	lines = nil
	other("bob", "The data is gone.")
	shows("a new beginning after the cursor is lost")

	// Imported lines have no events, like those whose events have ended.
	var items []string
	lines = nil
	for i := 1; i <= pageLines+5; i++ {
		items = append(items, fmt.Sprintf(`{"name":"%d","value":{"line":%[1]d,"name":"eve","text":"%[1]d"}}`, i))
		lines = append(lines, [2]string{"eve", strconv.Itoa(i)})
	}
	old := fmt.Sprintf(`{"key":"old","state":{"value":{"lines":%d}},"collections":[{"name":"lines","type":"chat.Said","numbered":true,"items":[%s]}]}`, len(items), strings.Join(items, ","))
	kind, err := ringactor.Inspect(t.Context(), n, rooms.Name)
	if err == nil {
		_, err = kind.Import(t.Context(), []byte(old), 1, "", false)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.Open("http://" + n.Listener.Addr().String() + "/?room=old")
	b.Wait("the last page", fmt.Sprintf(`document.querySelectorAll("li").length === %d && !document.getElementById("earlier").hidden`, pageLines))
	b.Eval(`document.getElementById("earlier").focus()`)
	b.Press("Enter")
	shows("the whole history")
	b.Wait("that nothing is earlier", `document.getElementById("earlier").hidden`)
	if faults := b.Errors("ERR_", "503 (Service Unavailable)", "410 (Gone)", "400 (Bad Request)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}
}
