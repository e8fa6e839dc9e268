// Package browser lets tests use pages in Chromium.
package browser

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// Browser is a headless Chromium with one tab. It is controlled through two pipes
// (https://chromedevtools.github.io/devtools-protocol/): requests and answers are JSON, each followed by a zero byte.
type Browser struct {
	t       *testing.T
	in      *os.File
	session string

	mu       sync.Mutex
	next     int
	waiting  map[int]chan answer
	messages []string // Errors and warnings that the page caused
}

type answer struct {
	result json.RawMessage
	err    error
}

const browserTimeout = time.Minute // for one call; a busy machine is slow

// New starts Chromium, or skips the test if it is not installed.
func New(t *testing.T) *Browser {
	t.Helper()
	name := os.Getenv("CHROMIUM")
	for _, candidate := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if _, err := exec.LookPath(candidate); err == nil && name == "" {
			name = candidate
		}
	}
	if name == "" {
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal("chromium is not installed")
		}
		t.Skip("chromium is not installed: install it, or name a browser in CHROMIUM")
	}
	flags := []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(), "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--window-size=1280,900",
	}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox") // Chromium does not start as root otherwise
	}
	requests, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	out, answers, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	cmd := exec.Command(name, append(flags, "about:blank")...)
	cmd.ExtraFiles = []*os.File{requests, answers} // file descriptors 3 and 4
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = requests.Close(), answers.Close() // the browser has them
	b := &Browser{t: t, in: in, waiting: map[int]chan answer{}}
	read := make(chan struct{})
	go func() {
		defer close(read)
		b.read(out)
	}()
	t.Cleanup(func() {
		_ = in.Close() // then the browser ends
		<-read
		if err := cmd.Wait(); t.Failed() {
			t.Logf("browser: %v\n%s", err, log.String())
		}
	})
	var target struct{ TargetID string }
	b.Call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.Call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	b.Call("Runtime.enable", nil, nil)
	b.Call("Log.enable", nil, nil)
	return b
}

// read receives answers and events until the browser ends.
func (b *Browser) read(out *os.File) {
	defer func() { _ = out.Close() }()
	for lines := bufio.NewReaderSize(out, 1<<16); ; {
		text, err := lines.ReadBytes(0)
		b.mu.Lock()
		if err != nil {
			for _, w := range b.waiting {
				w <- answer{err: errors.New("the browser has ended")}
			}
			b.waiting = nil
			b.mu.Unlock()
			return
		}
		var m struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
			Method string
			Params struct {
				Entry            struct{ Level, Text, URL string }
				ExceptionDetails json.RawMessage
			}
		}
		switch err := json.Unmarshal(bytes.TrimSuffix(text, []byte{0}), &m); {
		case err != nil:
			b.messages = append(b.messages, err.Error())
		case m.Error != nil:
			b.waiting[m.ID] <- answer{err: errors.New(m.Error.Message)}
		case m.ID != 0:
			b.waiting[m.ID] <- answer{result: m.Result}
		case m.Method == "Log.entryAdded" && m.Params.Entry.Level == "error":
			b.messages = append(b.messages, m.Params.Entry.Text+" "+m.Params.Entry.URL)
		case m.Method == "Runtime.exceptionThrown":
			b.messages = append(b.messages, string(m.Params.ExceptionDetails))
		}
		b.mu.Unlock()
	}
}

// Errors returns what the page reported since the last call, without messages that contain one of the expected texts.
func (b *Browser) Errors(expected ...string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []string
next:
	for _, m := range b.messages {
		for _, text := range expected {
			if strings.Contains(m, text) {
				continue next
			}
		}
		out = append(out, m)
	}
	b.messages = nil
	return out
}

// Call calls a method of the protocol, and decodes its answer into result unless that is nil.
func (b *Browser) Call(method string, params map[string]any, result any) {
	b.t.Helper()
	b.mu.Lock()
	if b.waiting == nil {
		b.mu.Unlock()
		b.t.Fatalf("%s: the browser has ended", method)
	}
	b.next++
	id, done := b.next, make(chan answer, 1)
	b.waiting[id] = done
	b.mu.Unlock()
	request := map[string]any{"id": id, "method": method, "params": params}
	if b.session != "" {
		request["sessionId"] = b.session
	}
	text, err := json.Marshal(request)
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := b.in.Write(append(text, 0)); err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
	timeout := time.NewTimer(browserTimeout)
	defer timeout.Stop()
	select {
	case a := <-done:
		if a.err == nil && result != nil {
			a.err = json.Unmarshal(a.result, result)
		}
		if a.err != nil {
			b.t.Fatalf("%s: %v", method, a.err)
		}
	case <-timeout.C:
		b.t.Fatalf("%s: no answer after %v", method, browserTimeout)
	}
}

// Open loads a page. Use Wait to find out when it has content.
func (b *Browser) Open(url string) {
	b.t.Helper()
	b.Call("Page.navigate", map[string]any{"url": url}, nil)
}

// Eval returns the value of a JavaScript expression. It waits for promises.
func (b *Browser) Eval(expression string) any {
	b.t.Helper()
	var out struct {
		Result struct {
			Value       any
			Description string
		}
		ExceptionDetails json.RawMessage
	}
	b.Call("Runtime.evaluate", map[string]any{"expression": expression, "awaitPromise": true, "returnByValue": true}, &out)
	if out.ExceptionDetails != nil {
		b.t.Fatalf("%s: %s", expression, out.Result.Description)
	}
	return out.Result.Value
}

// Wait returns when a JavaScript expression is true. It is evaluated after each change of the document or
// of the focus.
func (b *Browser) Wait(what, expression string) {
	b.t.Helper()
	found := b.Eval(fmt.Sprintf(`new Promise((resolve) => {
		const check = () => { if (%s) { observer.disconnect(); document.removeEventListener("focusin", check); resolve(true) } };
		const observer = new MutationObserver(check);
		observer.observe(document, { subtree: true, childList: true, attributes: true, characterData: true });
		document.addEventListener("focusin", check);
		setTimeout(() => resolve(false), 40000);
		check();
	})`, expression))
	if found != true {
		b.t.Fatalf("%s: not shown after 40 s. The page shows:\n%v", what, b.Eval("document.body.innerText"))
	}
}

// Press sends a key to the element that has the focus.
func (b *Browser) Press(key string) {
	b.t.Helper()
	codes := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27, "ArrowRight": 39}
	event := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": codes[key]}
	if key == "Enter" {
		event["text"] = "\r"
	}
	b.Call("Input.dispatchKeyEvent", event, nil)
	event["type"] = "keyUp"
	delete(event, "text")
	b.Call("Input.dispatchKeyEvent", event, nil)
}

// Write types a text into the element that has the focus.
func (b *Browser) Write(text string) {
	b.t.Helper()
	b.Call("Input.insertText", map[string]any{"text": text}, nil)
}

// Screenshot saves a picture of the page in the directory that RIVVEN_SCREENSHOTS names, if any.
// options are those of Page.captureScreenshot, and may be nil.
func (b *Browser) Screenshot(name string, options map[string]any) {
	b.t.Helper()
	dir := os.Getenv("RIVVEN_SCREENSHOTS")
	if dir == "" {
		return
	}
	var picture struct{ Data []byte }
	b.Call("Page.captureScreenshot", options, &picture)
	if err := os.WriteFile(filepath.Join(dir, name+".png"), picture.Data, 0o600); err != nil {
		b.t.Fatal(err)
	}
}
