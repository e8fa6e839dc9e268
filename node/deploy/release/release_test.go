package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// TestSameBytesTwice builds the release of one platform twice, in different directories, and looks into it.
func TestSameBytesTwice(t *testing.T) {
	platform := runtime.GOOS + "/" + runtime.GOARCH
	var releases []map[string][]byte
	for range 2 {
		out := filepath.Join(t.TempDir(), "dist")
		if err := build(t.Context(), "../../..", out, []string{platform}); err != nil {
			t.Fatal(err)
		}
		releases = append(releases, readAll(t, out))
	}
	first, second := releases[0], releases[1]
	if len(first) != 3 || len(second) != 3 {
		t.Fatalf("%d and %d files, want an archive, its components and the checksums", len(first), len(second))
	}
	for name, content := range first {
		if !bytes.Equal(content, second[name]) {
			t.Errorf("%s differs", name)
		}
		if name != "SHA256SUMS" && !strings.Contains(string(first["SHA256SUMS"]), fmt.Sprintf("%x  %s\n", sha256.Sum256(content), name)) {
			t.Errorf("SHA256SUMS does not have %s", name)
		}
		switch {
		case strings.HasSuffix(name, ".cdx.json"):
			checkComponents(t, content)
		case strings.HasSuffix(name, ".tar.gz"):
			checkArchive(t, content)
		}
	}
}

func readAll(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if out[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func checkComponents(t *testing.T, text []byte) {
	t.Helper()
	var list bom
	if err := json.Unmarshal(text, &list); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`^urn:uuid:[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`).MatchString(list.SerialNumber) {
		t.Errorf("the serial number is %s", list.SerialNumber)
	}
	if url := list.Components[0].PURL; !strings.HasPrefix(url, "pkg:golang/stdlib@1.") {
		t.Errorf("scanners don't recognise the standard library as %s", url)
	}
	found := false
	for _, c := range list.Components {
		found = found || strings.HasPrefix(c.PURL, "pkg:golang/go.etcd.io/raft/v3@v")
	}
	if !found {
		t.Errorf("raft is not among the %d components", len(list.Components))
	}
}

func checkArchive(t *testing.T, content []byte) {
	t.Helper()
	zipped, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(zipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		_, name, _ := strings.Cut(header.Name, "/")
		text, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	if !strings.Contains(files["man/man1/rivven-node-kv-put.1"], "Set a key") || !strings.Contains(files["THIRD_PARTY_LICENSES"], "go.etcd.io/raft") {
		t.Error("the man pages or the licenses are missing")
	}
	for name, want := range map[string]string{program: "--ephemeral", example: "--demo"} {
		binary := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(binary, []byte(files[name]), 0o700); err != nil { //nolint:gosec // to be executed
			t.Fatal(err)
		}
		out, err := exec.CommandContext(t.Context(), binary, "help", "dev").CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}
