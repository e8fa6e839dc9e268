//go:build long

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
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/console"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const token = "s3cret"

func startNode(t *testing.T) *node.Node { return startNodeWithTokens(t, token) }

func startNodeWithTokens(t *testing.T, tokenFile string) *node.Node {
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
	for name, b := range map[string][]byte{"ca.pem": ca.CertificatePEM(), "node.pem": cert, "node.key": key, "token": []byte(tokenFile)} {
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

func TestAnIssuersTokenLastsUntilItExpires(t *testing.T) {
	u, issuer := newUser(t), signintest.StartPlainIssuer(t)
	n := startNodeWithTokens(t, "read-only anna oauth "+issuer.URL+" anna")
	u.Open("http://" + n.AdminAddress() + "/")
	u.Wait("the form for the token", `document.activeElement?.id === "token"`)
	issuer.SetLifetime(15 * time.Second)
	u.enter(issuer.Token("anna"))
	u.Wait("her name", `document.querySelector('header button[title^="anna has the role read-only"]')`)
	u.shows("[role=alert]", "does not accept")
}

// TestPageInBrowser uses the page of a real node as an operator would: with a token, the keyboard, and while things happen.
func TestPageInBrowser(t *testing.T) {
	u := newUser(t)
	n := startNode(t)
	u.Open("http://" + n.AdminAddress() + "/")

	u.Wait("the form for the token", `document.activeElement?.id === "token"`)
	u.Write("wrong")
	u.Press("Enter")
	u.shows("[role=alert]", "does not accept")
	u.Eval(`document.getElementById("token").select()`)
	u.enter(token)
	u.shows("h1", "Healthy")
	u.shows(".kinds", "There are no kinds yet")
	u.click("header a", "Cluster")
	u.Wait("the node with its state and role", `/node1[^]*alive[^]*leader[^]*this node/.test(document.querySelector("table")?.innerText)`)
	u.shows(".partitions", "rivven-node topics create")
	u.shows(".connection", "Live")

	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 5, ReplicationFactor: 1}); err != nil {
		t.Fatal(err)
	}
	u.shows(".events", "topic orders is created with 5 partitions")
	if _, err := c.PutConfig(t.Context(), "a\u202eb", nil); err != nil {
		t.Fatal(err)
	}
	u.shows(".events", `a\u202eb`)
	u.Wait("a ring of five partitions in the color of the node", `document.querySelectorAll(".ring .segment .leader.owner-0").length === 5`)

	u.Eval(`document.querySelector(".ring").focus()`)
	u.Press("ArrowRight")
	u.Press("ArrowRight")
	u.Wait("the selected partition", `document.getElementById(document.querySelector(".ring").getAttribute("aria-activedescendant"))?.getAttribute("aria-label") === "Partition 1: led by node1"`)
	u.Press("Escape")
	u.lacks(".ring [aria-selected=true]", "")
	u.Wait("that all groups are healthy", `/Raft groups([1-9]\d*) of \1 healthy$/.test(document.querySelector(".facts").textContent)`)
	u.lacks(".dev", "")
	u.look("cluster", 1280, "light")
	u.checkErrors()

	breakNode(t, u, n.AdminAddress())

	u.Open("http://" + n.AdminAddress() + "/#topic/orders") // as the previous release wrote it
	u.shows(".partitions", "leads 5")
	u.shows(".connection", "Live")
	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	u.Wait("that the node is gone, with its last state", `document.querySelector(".banner[role=alert]") && document.querySelector("table")`)
	u.checkErrors("ERR_")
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
		for _, m := range regexp.MustCompile(`(?:href=|src=|from |import |url\()"(?:\./|console/)?([a-z-]+\.[a-z0-9]+)"`).FindAllStringSubmatch(text, -1) {
			if path := "/console/" + m[1]; !seen[path] {
				seen[path] = true
				queue = append(queue, path)
			}
		}
	}
	if all, _ := os.ReadDir("page"); len(seen) != len(all) { // the font's license is not linked, and causes.js is generated
		t.Errorf("the page uses %d of %d files: %v", len(seen), len(all), seen)
	}
	for _, other := range [][2]string{{http.MethodPost, "/"}, {http.MethodGet, "/console/"}, {http.MethodGet, "/console/none.js"}, {http.MethodGet, "/v1/status"}} {
		if res, _ := request(other[0], other[1]); res.StatusCode != http.StatusTeapot {
			t.Errorf("%s %s is answered with %d, and not by the next handler", other[0], other[1], res.StatusCode)
		}
	}
}
