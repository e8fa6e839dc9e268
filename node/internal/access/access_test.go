package access

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/actors"
)

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	next := path + ".next"
	if err := os.WriteFile(next, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(next, mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, path); err != nil {
		t.Fatal(err)
	}
}

func TestTokensFollowTheirFile(t *testing.T) { synctest.Test(t, tokensFollowTheirFile) }

func tokensFollowTheirFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	write(t, file, "old-secret\n", 0o600)
	core, logs := observer.New(zap.InfoLevel)
	tokens, err := OpenTokens(file, zap.New(core))
	if err != nil {
		t.Fatal(err)
	}
	expect := func(token string, want Principal) {
		t.Helper()
		if got, ok := tokens.Authenticate(token); got != want || ok != (want != Principal{}) {
			t.Errorf("%q is the token of %+v, %v; want %+v", token, got, ok, want)
		}
	}
	expect("old-secret", Principal{"admin", Admin})
	expect("", Principal{})

	token, line := NewToken(Principal{"grafana", ReadOnly})
	write(t, file, "# users\nadmin alice s3cret # until May\n\n"+line+"\n", 0o600)
	expect("old-secret", Principal{})
	expect("s3cret", Principal{"alice", Admin})
	expect(token, Principal{"grafana", ReadOnly})
	expect(strings.Fields(line)[2], Principal{}) // the hash is not a token

	write(t, file, "admin alice\n"+line, 0o600)
	for range 3 {
		expect("s3cret", Principal{})
		expect(token, Principal{"grafana", ReadOnly})
		<-time.After(faultRetry)
	}
	lines := logs.FilterMessageSnippet("wrong lines").All()
	if len(lines) != 1 || !strings.Contains(lines[0].ContextMap()["error"].(string), "line 1: it has 2 words") {
		t.Errorf("logged %+v, want the fault once", lines)
	}
	if err := tokens.Reload(); err == nil {
		t.Error("Reload does not report the fault")
	}
}

func TestFaultyTokenFilesAreRefused(t *testing.T) {
	_, line := NewToken(Principal{"a", Admin})
	for text, want := range map[string]string{
		"":                                  "there is no token in it",
		"# none\n":                          "there is no token in it",
		"admin a x\nroot b y\n":             `line 2: role "root" is none of admin, read-only, caller:KIND and keys:PREFIX`,
		"admin a/b x":                       `name "a/b"`,
		"admin a sha256:00":                 "its hash is not 64 hexadecimal digits",
		line + "\n" + line + "\n":           "line 2: line 1 has the same token",
		strings.Repeat("x", 5000):           "has 5000 bytes",
		strings.Repeat("#\n", maxFileBytes): "more than 1048576 bytes",
	} {
		file := filepath.Join(t.TempDir(), "tokens")
		write(t, file, text, 0o600)
		if _, err := OpenTokens(file, zap.NewNop()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}

func TestPlainTokensMustNotBeReadableByAll(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the mode of a file says nothing about access on Windows")
	}
	file := filepath.Join(t.TempDir(), "tokens")
	write(t, file, "admin alice s3cret\n", 0o644)
	if _, err := OpenTokens(file, zap.NewNop()); err == nil || !strings.Contains(err.Error(), "chmod o= "+file) {
		t.Errorf("plain text, mode 0644: %v", err)
	}
	write(t, file, "admin alice s3cret\n", 0o640)
	if _, err := OpenTokens(file, zap.NewNop()); err != nil {
		t.Errorf("plain text, mode 0640, as Kubernetes mounts secrets: %v", err)
	}
	_, line := NewToken(Principal{"alice", Admin})
	write(t, file, line, 0o644)
	if _, err := OpenTokens(file, zap.NewNop()); err != nil {
		t.Errorf("only hashes: %v", err)
	}
}

func TestAuditFileCanBeRotated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit.jsonl")
	audit, err := OpenAudit(file, zap.NewNop(), actors.NoMetrics)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	audit.Write(Record{Time: now, Principal: "alice", Path: "/first"})
	audit.Flush()
	if err := os.Rename(file, file+".1"); err != nil {
		t.Fatal(err)
	}
	for range 2 * maxRefusals {
		audit.WriteRefusal(Record{Time: now, Path: "/" + strings.Repeat("x", 9000), Result: "unauthorized"})
	}
	audit.Flush()
	records := func(file string) (out []Record) {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			var r Record
			if err := json.Unmarshal([]byte(line), &r); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			out = append(out, r)
		}
		return out
	}
	if old := records(file + ".1"); len(old) != 1 || old[0].Principal != "alice" || !old[0].Time.Equal(now) {
		t.Errorf("before the rotation: %+v", old)
	}
	if fresh := records(file); len(fresh) != maxRefusals || len(fresh[0].Path) != maxPathBytes {
		t.Errorf("%d refusals were recorded, want %d with short paths", len(fresh), maxRefusals)
	}
	if _, err := OpenAudit(filepath.Join(file, "x"), zap.NewNop(), actors.NoMetrics); err == nil {
		t.Error("a file that can't be written was accepted")
	}
}
