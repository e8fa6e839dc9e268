//go:build long

package cli_test

import (
	"archive/tar"
	"compress/gzip"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
)

// The commands for support, with a real node.
func TestSupportCommands(t *testing.T) {
	p := &program{t, t.TempDir()}
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, data := p.config("node")
	key, err := os.ReadFile(filepath.Join(data, "tls", "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(key)
	bundle := filepath.Join(p.dir, "bundle.tar.gz")
	p.while(config, func(address string) {
		p.must("wait", "--server", address)
		if out := p.must("log", "level", "--server", address); out != "info\n" {
			t.Errorf("the level is %q", out)
		}
		if out := p.must("log", "level", "debug", "--server", address); out != "debug\n" {
			t.Errorf("the new level is %q", out)
		}
		p.must("kv", "put", "password", "s3cret-value", "--server", address)
		out, _, exit := run(t, "check", "perf", "--server", address) // the verdict depends on this machine
		if exit != cli.ExitOK && exit != cli.ExitFailure || !strings.Contains(out, "disk fsync") || !strings.Contains(out, "commits per second") {
			t.Errorf("exit %d: %s", exit, out)
		}
		t.Log(out)
		out, messages, exit := run(t, "debug", "bundle", bundle, "--server", address+",127.0.0.1:1")
		if exit != cli.ExitUnavailable || !strings.Contains(out, "state of 1 of 2 nodes") || !strings.Contains(messages, "lacks 1 node:\n127.0.0.1:1") {
			t.Errorf("exit %d: %s%s", exit, out, messages)
		}
	})
	files := archived(t, bundle)
	for suffix, want := range map[string]string{"/config.yaml": "node_id: 1", "/log.txt": "log level changed", "/status.json": "cluster_id", "errors.txt": "127.0.0.1:1"} {
		found := false
		for name, content := range files {
			found = found || strings.HasSuffix(name, suffix) && strings.Contains(content, want)
		}
		if !found {
			t.Errorf("no %s with %q", suffix, want)
		}
	}
	for name, content := range files {
		for _, secret := range []string{"s3cret-value", "PRIVATE KEY", string(block.Bytes)} {
			if strings.Contains(content, secret) {
				t.Errorf("%s has a secret", name)
			}
		}
	}
}

func archived(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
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
}
