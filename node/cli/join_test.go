package cli_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
)

// A new machine gets its certificate with a token and joins the cluster. The CA's key is in a directory that no node reads.
func TestJoinWithAToken(t *testing.T) {
	await.Medium(t)
	dir, machine := t.TempDir(), t.TempDir()
	makeCertificate(t, dir)
	first := startNode(t, dir, `bind_address: "127.0.0.1:0"`)
	create := []string{"tls", "token", "create", "--ca", filepath.Join(dir, "ca"), "--server", first.admin}
	if _, stderr, exit := run(t, append(create, "--id", "1")...); exit != cli.ExitUsage || !strings.Contains(stderr, "node 1 is a member already") {
		t.Errorf("a token for a member: exit %d, %s", exit, stderr)
	}
	token, stderr, exit := run(t, append(create, "--id", "2")...)
	if exit != 0 || !strings.Contains(stderr, "only on this machine") {
		t.Fatal(exit, stderr)
	}

	certificates := filepath.Join(machine, "data", "tls")
	join := []string{"join", "--token", strings.TrimSpace(token), "-o", "json", "--out"}
	if _, stderr, _ := run(t, append(join, filepath.Join(dir, "ca", "ca.pem", "x"))...); !strings.Contains(stderr, "still valid") {
		t.Errorf("a directory that can't be made: %s", stderr)
	}
	stdout, stderr, exit := run(t, append(join, certificates)...)
	var joined struct {
		NodeID uint64   `json:"node_id"`
		Peers  []string `json:"peers"`
	}
	if err := json.Unmarshal([]byte(stdout), &joined); exit != 0 || err != nil || joined.NodeID != 2 || len(joined.Peers) != 1 {
		t.Fatal(exit, stdout, stderr)
	}
	if info, err := os.Stat(filepath.Join(certificates, "node.key")); err != nil || info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" { // Windows has no such modes
		t.Error("others may read the key", info, err)
	}
	second := startNodeWith(t, machine, fmt.Sprintf("node_id: 2\n  raft: {peers: [%q]}", joined.Peers[0]), `bind_address: "127.0.0.1:0"`)
	if stdout, stderr, exit := run(t, "wait", "--nodes", "2", "--server", second.admin, "--timeout", "60s"); exit != 0 {
		t.Error(stdout, stderr)
	}

	if _, stderr, exit = run(t, append(join, filepath.Join(machine, "again"))...); exit != cli.ExitNotFound || !strings.Contains(stderr, "it was fetched already") {
		t.Errorf("the token worked twice: exit %d, %s", exit, stderr)
	}
	if _, stderr, exit = run(t, append(join, certificates)...); exit != cli.ExitFailure || !strings.Contains(stderr, "exists and is kept") {
		t.Errorf("a certificate was replaced: exit %d, %s", exit, stderr)
	}

	// The way back for a node that was stopped until its certificate had expired.
	second.stop()
	key := func() string {
		t.Helper()
		b, err := os.ReadFile(filepath.Join(certificates, "node.key"))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	before := key()
	if token, stderr, exit = run(t, append(create, "--id", "2")...); exit != 0 {
		t.Fatal(stderr)
	}
	if _, stderr, exit := run(t, "join", "--renew", "--out", certificates, "--token", strings.TrimSpace(token)); exit != 0 || key() == before {
		t.Errorf("the certificate was not replaced: exit %d, %s", exit, stderr)
	}
}

// A running node warns before its certificate expires, and uses a new one without a restart.
func TestRenewTheCertificateOfARunningNode(t *testing.T) {
	dir := t.TempDir()
	makeCertificate(t, dir, "--validity", "15m")
	n := startNode(t, dir, `bind_address: "127.0.0.1:0"`)
	for !strings.Contains(n.started, "certificate expires soon") { // another actor logs it, maybe after the start
		n.started += await.Value(t, n.log.lines)
	}
	if !strings.Contains(n.started, `rivven-node tls cert renew`) {
		t.Errorf("it does not warn:\n%s", n.started)
	}
	if !strings.Contains(get(t, "http://"+n.admin+"/metrics"), "\nrivven_certificate_expiry_timestamp_seconds ") {
		t.Error("no metric for the end of the certificate")
	}
	present := func() string {
		t.Helper()
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "data", "tls", "node.pem"), filepath.Join(dir, "data", "tls", "node.key"))
		if err != nil {
			t.Fatal(err)
		}
		return pair.Leaf.SerialNumber.String()
	}
	serials := map[string]bool{present(): true}
	for range 2 { // the second request is signed with the first new key, so the node uses it
		stdout, stderr, exit := run(t, "tls", "cert", "renew", "--ca", filepath.Join(dir, "ca"), "--server", n.admin)
		if exit != 0 || !strings.Contains(stdout, "node 1 has a new certificate, valid until ") {
			t.Fatal(exit, stdout, stderr)
		}
		serials[present()] = true
	}
	if len(serials) != 3 {
		t.Errorf("%d certificates, want 3", len(serials))
	}
	if _, stderr, exit := run(t, "tls", "ca", "create", "--out", filepath.Join(dir, "other")); exit != 0 {
		t.Fatal(stderr)
	}
	if _, stderr, exit := run(t, "tls", "cert", "renew", "--ca", filepath.Join(dir, "other"), "--server", n.admin); exit != cli.ExitFailure || !strings.Contains(stderr, "refuse to sign for node 1") {
		t.Errorf("another CA signed: exit %d, %s", exit, stderr)
	}

	// The steps that "tls ca create --help" names.
	var both []byte
	for _, ca := range []string{"other", "ca"} {
		b, err := os.ReadFile(filepath.Join(dir, ca, "ca.pem"))
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, b...)
	}
	for _, file := range []string{filepath.Join(dir, "other", "ca.pem"), filepath.Join(dir, "data", "tls", "ca.pem")} {
		if err := os.WriteFile(file, both, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, stderr, exit := run(t, "tls", "cert", "renew", "--ca", filepath.Join(dir, "other"), "--server", n.admin); exit != 0 {
		t.Errorf("the CA can't be replaced: exit %d, %s", exit, stderr)
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	b, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
