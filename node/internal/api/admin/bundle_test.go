package admin_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
)

// A bundle has the state of the node, but neither its token nor values of the configuration.
func TestBundleHasNoSecrets(t *testing.T) {
	const token, value = "s3cret-token", "s3cret-value"
	w := newWorld(t, withTokens(t, token), func(c *admin.Config) {
		c.Program.RecentLog = func() []byte { return []byte("a line of the log\n") }
		c.Program.Settings = func() string { return "cluster:\n  node_id: 1\n" }
	})
	c, err := client.New(client.Config{Addresses: []string{w.url}, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.PutConfig(t.Context(), "password", []byte(value)); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := c.DebugBundle(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(&b)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		files[header.Name] = string(content)
	}
	for name, want := range map[string]string{
		"config.yaml": "node_id: 1", "log.txt": "a line of the log", "status.json": `"diagnosis"`, "members.json": "node2:9093", "peers.json": "node2:9093", "raft.json": "groups",
		"metrics.txt": "rivven_test_up", "goroutines.txt": "TestBundleHasNoSecrets", "events.txt": "data: ", "build.txt": "go", "plan.json": "moves",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s has no %q: %.200s", name, want, files[name])
		}
	}
	if len(files["heap.pprof"]) == 0 {
		t.Error("no heap profile")
	}
	for name, content := range files {
		if strings.Contains(content, token) || strings.Contains(content, value) {
			t.Errorf("%s has a secret", name)
		}
	}
}
