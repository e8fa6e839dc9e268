package cli_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
)

// A node whose admin API is on all addresses serves it over TLS, with a certificate that browsers accept too, and to those with a token.
// The commands take server, CA and token from the environment.
func TestAdminAPIOnTheNetwork(t *testing.T) {
	dir := t.TempDir()
	makeCertificate(t, dir)
	tokens, audit, ca := filepath.Join(dir, "tokens"), filepath.Join(dir, "audit.jsonl"), filepath.Join(dir, "ca", "ca.pem")
	create := func(args ...string) string {
		t.Helper()
		stdout, stderr, exit := run(t, append([]string{"access", "create", "--file", tokens}, args...)...)
		if exit != 0 {
			t.Fatal(stderr)
		}
		return strings.TrimSpace(stdout)
	}
	alice := create("alice")
	n := startNode(t, dir, `bind_address: "0.0.0.0:0", token_file: "`+tokens+`", audit_file: "`+audit+`"`)
	_, port, err := net.SplitHostPort(n.admin)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("RIVVEN_SERVER", "https://127.0.0.1:"+port)
	t.Setenv("RIVVEN_CA_FILE", ca)
	as := func(token string, want int, args ...string) {
		t.Helper()
		t.Setenv("RIVVEN_TOKEN", token)
		if stdout, stderr, exit := run(t, args...); exit != want {
			t.Errorf("%v: exit %d, want %d\n%s%s", args, exit, want, stdout, stderr)
		}
	}
	as("", cli.ExitUnauthorized, "status")
	as(alice, cli.ExitOK, "kv", "put", "greeting", "hello")
	grafana := create("grafana", "--read-only") // while the node runs
	as(grafana, cli.ExitOK, "status")
	as(grafana, cli.ExitUnauthorized, "kv", "put", "greeting", "bye")
	as(grafana, cli.ExitUnauthorized, "kv", "get", "greeting")
	as(alice, cli.ExitOK, "kv", "get", "greeting")

	joinToken, stderr, exit := run(t, "tls", "token", "create", "--id", "2", "--ca", filepath.Join(dir, "ca"))
	if exit != 0 {
		t.Fatal(stderr)
	}
	t.Setenv("RIVVEN_TOKEN", "") // the new machine has neither this token nor the CA
	t.Setenv("RIVVEN_CA_FILE", "")
	if _, stderr, exit := run(t, "join", "--token", strings.TrimSpace(joinToken), "--out", filepath.Join(dir, "node2")); exit != 0 {
		t.Error(stderr)
	}
	t.Setenv("RIVVEN_CA_FILE", ca)
	file := filepath.Join(dir, "alice")
	if err := os.WriteFile(file, []byte(alice+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, stderr, exit := run(t, "kv", "get", "greeting", "--token-file", tokens); exit != cli.ExitUsage || !strings.Contains(stderr, "the token file of the nodes does not work here") {
		t.Errorf("with the token file of the nodes: exit %d, %s", exit, stderr)
	}
	t.Setenv("RIVVEN_TOKEN_FILE", file)
	if _, stderr, exit := run(t, "kv", "get", "greeting"); exit != 0 {
		t.Error(stderr)
	}
	if b, err := os.ReadFile(audit); err != nil || !strings.Contains(string(b), `"principal":"alice","role":"admin"`) || !strings.Contains(string(b), `"path":"/v1/config/greeting","result":"forbidden"`) {
		t.Errorf("audit stream: %v\n%s", err, b)
	}

	pem, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	conn, err := tls.Dial("tcp", "127.0.0.1:"+port, &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for _, c := range conn.ConnectionState().VerifiedChains[0] {
		if c.PublicKeyAlgorithm != x509.ECDSA || c.SignatureAlgorithm != x509.ECDSAWithSHA256 {
			t.Errorf("%s has a key for %s and is signed with %s, which browsers refuse", c.Subject, c.PublicKeyAlgorithm, c.SignatureAlgorithm)
		}
	}
}

func TestFlagsChooseTheRoleOfAToken(t *testing.T) {
	for flags, want := range map[string]string{
		"--kinds cart,order":                     "caller:cart,order",
		"--kinds cart --kinds order":             "caller:cart,order",
		"--kinds cart --read-states":             "caller+states:cart",
		"--kinds cart --read-only":               "read-only:cart",
		"--read-only --read-states":              "read-only+states",
		"--read-only --read-states --kinds cart": "read-only+states:cart",
		"--prefix a,b --prefix jobs/":            "keys:a%2Cb,jobs/",
		"--produce a,a- --produce b*":            "kafka:produce=a,a-,b*",
		"--produce a,":                           "",
		"--prefix jobs/ --read-only":             "read-only+keys:jobs/",
		"--prefix=":                              "",
		"--prefix jobs/ --kinds cart":            "",
		"--read-states":                          "",
		"--kinds=":                               "",
		"--kinds= --read-only":                   "",
		"--kinds cart,":                          "",
	} {
		stdout, stderr, exit := run(t, strings.Fields("access create shop "+flags)...)
		if want == "" && exit != cli.ExitUsage || want != "" && !strings.Contains(stdout, "\n"+want+" shop sha256:") {
			t.Errorf("%s: exit %d, want the role %q\n%s%s", flags, exit, want, stdout, stderr)
		}
	}
}
