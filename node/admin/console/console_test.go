package console_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/admin/console"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/browser"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const token = "s3cret"

func startNode(t *testing.T) *node.Node {
	t.Helper()
	dir := t.TempDir()
	ca, err := certs.NewCA("rivven", time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := ca.IssueNode(1, time.Now(), 0, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := certs.EncodeNode(certificate)
	if err != nil {
		t.Fatal(err)
	}
	path := func(name string) string { return filepath.Join(dir, name) }
	for name, b := range map[string][]byte{"ca.pem": ca.CertificatePEM(), "node.pem": cert, "node.key": key, "token": []byte(token)} {
		if err := os.WriteFile(path(name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n, err := node.Start(t.Context(), live.NewSystem().ActorSystem, node.Config{
		ID: 1, NodeName: "node1", Bind: "127.0.0.1:0", DataDir: path("data"), TLS: config.TLSFiles(path("ca.pem"), path("node.pem"), path("node.key")),
		Gossip: config.Gossip{BindPort: config.AnyPort}, Admin: config.Admin{Bind: "127.0.0.1:0", TokenFile: path("token")},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	return n
}

// TestPageInBrowser uses the page of a real node as an operator would: with a token, the keyboard, and while things happen.
func TestPageInBrowser(t *testing.T) {
	b := browser.New(t)
	n := startNode(t)
	b.Open("http://" + n.AdminAddress() + "/")

	b.Wait("the form for the token", `document.activeElement?.id === "token"`)
	b.Write("wrong")
	b.Press("Enter")
	b.Wait("that the token is wrong", `document.querySelector("[role=alert]")?.innerText.includes("does not accept")`)
	b.Eval(`document.getElementById("token").select()`)
	b.Write(token)
	b.Press("Enter")
	b.Wait("the verdict", `document.querySelector("h1[role=status]")?.innerText.trim() === "Healthy"`)
	b.Wait("the node with its state and role", `/node1[^]*alive[^]*leader[^]*this node/.test(document.querySelector("table").innerText)`)
	b.Wait("that there are no partitions", `document.querySelector(".partitions").innerText.includes("rivven-node topics create")`)
	b.Wait("the connection", `document.querySelector(".connection").innerText.startsWith("Live")`)
	if faults := b.Errors("401 (Unauthorized)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}

	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 5, ReplicationFactor: 1}); err != nil {
		t.Fatal(err)
	}
	b.Wait("the event", `document.querySelector(".events").innerText.includes("topic orders is created with 5 partitions")`)
	if _, err := c.PutConfig(t.Context(), "a\u202eb", nil); err != nil {
		t.Fatal(err)
	}
	b.Wait("a key that doesn't reverse its sentence", `document.querySelector(".events").innerText.includes("a\\u202eb")`)
	b.Wait("a ring of five partitions in the color of the node", `document.querySelectorAll(".ring .segment .leader.owner-0").length === 5`)

	b.Eval(`document.querySelector(".ring").focus()`)
	b.Press("ArrowRight")
	b.Press("ArrowRight")
	b.Wait("the selected partition", `document.getElementById(document.querySelector(".ring").getAttribute("aria-activedescendant"))?.getAttribute("aria-label") === "Partition 1: led by node1"`)
	b.Press("Escape")
	b.Wait("no selected partition", `!document.querySelector(".ring [aria-selected=true]")`)
	b.Wait("that all groups are healthy", `/Groups([1-9]\d*) of \1 healthy$/.test(document.querySelector(".facts").textContent)`)
	checkNames(t, b)

	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.Wait("that the node is gone, with its last state", `document.querySelector(".banner[role=alert]") && document.querySelector("table")`)
	if faults := b.Errors("ERR_", "503 (Service Unavailable)"); len(faults) > 0 {
		t.Errorf("the page reports errors: %q", faults)
	}
}

// checkNames fails if a screen reader can't name an element that the keyboard reaches.
func checkNames(t *testing.T, b *browser.Browser) {
	t.Helper()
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
	b.Call("Accessibility.getFullAXTree", nil, &tree)
	named := 0
	for _, n := range tree.Nodes {
		for _, p := range n.Properties {
			if n.Ignored || p.Name != "focusable" || p.Value.Value != true {
				continue
			}
			if name, _ := n.Name.Value.(string); name == "" {
				t.Errorf("a focusable element with the role %v has no name", n.Role.Value)
			}
			named++
		}
	}
	if named < 6 { // the document, the select, the ring, the details and the filters
		t.Errorf("%d focusable elements", named)
	}
}

func TestHandler(t *testing.T) {
	server := httptest.NewServer(console.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })))
	defer server.Close()
	request := func(method, path string, header ...string) (*http.Response, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		if len(header) == 2 {
			r.Header.Set(header[0], header[1])
		}
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return res, string(body)
	}

	res, index := request(http.MethodGet, "/")
	policy := res.Header.Get("Content-Security-Policy")
	if !strings.HasPrefix(policy, "default-src 'none';") || strings.Contains(policy, "unsafe") {
		t.Errorf("Content-Security-Policy is %q", policy)
	}
	if found := regexp.MustCompile(`<style|\sstyle=|\son[a-z]+=|<script[^>]*>[^<]`).FindString(index); found != "" {
		t.Errorf("the page has inline code, which browsers will not execute: %s", found)
	}
	// Everything that the page refers to exists.
	queue, seen := []string{"/"}, map[string]bool{"/": true}
	for len(queue) > 0 {
		res, text := request(http.MethodGet, queue[0])
		if res.StatusCode != http.StatusOK || res.Header.Get("Content-Type") == "" {
			t.Errorf("%s: status %d, type %q", queue[0], res.StatusCode, res.Header.Get("Content-Type"))
		}
		if again, _ := request(http.MethodGet, queue[0], "If-None-Match", res.Header.Get("ETag")); again.StatusCode != http.StatusNotModified {
			t.Errorf("%s: status %d for an unchanged file", queue[0], again.StatusCode)
		}
		queue = queue[1:]
		for _, m := range regexp.MustCompile(`(?:href=|src=|from |url\()"(?:\./|console/)?([a-z-]+\.[a-z0-9]+)"`).FindAllStringSubmatch(text, -1) {
			if path := "/console/" + m[1]; !seen[path] {
				seen[path] = true
				queue = append(queue, path)
			}
		}
	}
	if len(seen) != 12 { // index, style, eight scripts, icon, font
		t.Errorf("the page has %d files: %v", len(seen), seen)
	}
	for _, other := range [][2]string{{http.MethodPost, "/"}, {http.MethodGet, "/console/"}, {http.MethodGet, "/console/none.js"}, {http.MethodGet, "/v1/status"}} {
		if res, _ := request(other[0], other[1]); res.StatusCode != http.StatusTeapot {
			t.Errorf("%s %s is answered with %d, and not by the next handler", other[0], other[1], res.StatusCode)
		}
	}
}
