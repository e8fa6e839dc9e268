//go:build long

package cli_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestBackupSaveEncryptsForTheClustersKeys(t *testing.T) {
	dir := t.TempDir()
	makeCertificate(t, dir)
	key := filepath.Join(dir, "backup.key")
	out, _, _ := run(t, "backup", "keygen", key)
	public := regexp.MustCompile(`age1\w+`).FindString(out)
	settings := fmt.Sprintf("node_id: 1\n  backup: {to: %q, every: 1s, encrypt_to: [%s]}", t.TempDir(), public)
	n := startNodeWith(t, dir, settings, `bind_address: "127.0.0.1:0"`)
	t.Setenv("RIVVEN_SERVER", n.admin)
	expect := func(want int, text string, args ...string) {
		t.Helper()
		if out, messages, exit := run(t, args...); exit != want || !strings.Contains(out+messages, text) {
			t.Fatalf("%q: exit %d, want %d and %q\n%s%s", args, exit, want, text, out, messages)
		}
	}
	save := func(name string, flags ...string) (path string, isPlain bool) {
		t.Helper()
		path = filepath.Join(dir, name)
		expect(0, "", append([]string{"backup", "save", path}, flags...)...)
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return path, strings.Contains(string(content), "s3cret")
	}
	expect(0, "", "kv", "put", "password", "s3cret")
	path, isPlain := save("default")
	if isPlain {
		t.Fatal("the backup is plain text")
	}
	expect(0, "every partition", "backup", "inspect", path, "--identity", key)
	if _, isPlain := save("plain", "--unencrypted"); !isPlain {
		t.Error("--unencrypted has encrypted the backup")
	}
	checkBackupsOverHTTP(t, n.admin, key)
	expect(2, "unencrypted", "backup", "save", filepath.Join(dir, "both"), "--unencrypted", "--encrypt-to", public)

	hasPoint := regexp.MustCompile(`"point": [1-9]`)
	for deadline := time.Now().Add(time.Minute); ; <-time.After(50 * time.Millisecond) {
		status, _, _ := run(t, "status", "-o", "json")
		if hasPoint.MatchString(status) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cluster has no restore point: %s", status)
		}
	}
	n.stop()
	t.Setenv("RIVVEN_SERVER", startNode(t, dir, `bind_address: "127.0.0.1:0"`).admin) // it has lost the setting
	expect(2, "--encrypt-to", "backup", "save", filepath.Join(dir, "refused"))
	if _, isPlain := save("named", "--encrypt-to", public); isPlain {
		t.Error("--encrypt-to has left the backup plain")
	}
}

// checkBackupsOverHTTP downloads backups of a cluster that encrypts them, and stores the text "s3cret".
func checkBackupsOverHTTP(t *testing.T, server, key string) {
	t.Helper()
	for query, wantsPlain := range map[string]bool{"": false, "?unencrypted=true": true} {
		answer, err := http.Get("http://" + server + "/v1/backup" + query)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		path := filepath.Join(t.TempDir(), "download")
		if err := errors.Join(err, os.WriteFile(path, content, 0o600)); err != nil {
			t.Fatal(err)
		}
		if isPlain := strings.Contains(string(content), "s3cret"); isPlain != wantsPlain {
			t.Errorf("GET /v1/backup%s gives plain text: %t", query, isPlain)
		}
		if out, messages, exit := run(t, "backup", "inspect", path, "--identity", key); exit != 0 {
			t.Errorf("GET /v1/backup%s can't be read: %s%s", query, out, messages)
		}
	}
}
