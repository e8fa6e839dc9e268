package cli_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// inUTF16 returns a text in ASCII as Windows PowerShell saves it.
func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func TestFlagsAndFilesAreHonouredOrRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewServer(newStandIn())
	defer server.Close()
	t.Setenv("RIVVEN_SERVER", server.URL)
	for name, text := range map[string]string{
		"large": strings.Repeat("x", 1<<20+1), "tokens": "[monitoring]\n", "utf16": "x\x00y\x00",
		"marked16": inUTF16("s3cret\r\n"), "node16.yaml": inUTF16("cluster:\r\n  node_id: 16\r\n  bind_address: 127.0.0.1:9093\r\n"),
		"node.yaml": `cluster: {node_id: 1, bind_address: "127.0.0.1:9093", admin: {token_file: tokens}}`,
		"tags.yaml": `cluster: {node_id: 1, bind_address: "127.0.0.1:9093", tags: {x: ` + strings.Repeat("x", 2047) + `}}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		line string
		exit int
		want string
	}{
		{"kv delete greeting --revision=", 2, "--revision is empty"},
		{"repair apply --confirm-stopped --empty --backup=", 2, "--backup is empty"},
		{"recover plan --compare=", 2, "--compare is empty"},
		{"status --timeout=-1s", 2, "not negative"},
		{"status --token-file large", 2, "larger than"},
		{"status --token-file utf16", 2, "UTF-8"},
		{"config print node16.yaml -o json", 0, `"node_id": 16`},
		{"access create bob --file marked16", 1, "save it as UTF-8"},
		{"status --ca large", 2, "larger than"},
		{"config check node.yaml", 2, "token file tokens: line 1"},
		{"config check tags.yaml", 2, "at most 2048"},
		{"config print node.yaml -o json", 0, `"node_id": 1`},
		{"access create bob --file tokens", 0, "wrong lines admit nobody"},
		{"tls ca create --out=~/ca", 2, "not expanded"},
		{"tls ca create --out ca", 0, "ca.pem"},
		{"tls cert create --ca ca --id 010", 0, "node10"},
		{"tls cert create --ca ca --id 1 --out n", 0, "node.key"},
		{"tls cert copy n/ca.pem n/node.pem n/node.key own", 0, "node.key"},
		{"tls cert create --ca ca --id 1 --out n --renew", 0, "node.key"},
		{"tls cert copy n/ca.pem n/node.pem own/node.key own", 1, "does not match"},
		{"tls cert copy n/ca.pem n/node.pem n/node.key own", 0, "node.key"},
	} {
		if stdout, stderr, exit := run(t, strings.Fields(c.line)...); exit != c.exit || !strings.Contains(stdout+stderr, c.want) {
			t.Errorf("%s: exit %d, want %d with %q\n%.200s%.200s", c.line, exit, c.exit, c.want, stdout, stderr)
		}
	}
}

func TestUsersTextDoesNotControlTheTerminal(t *testing.T) {
	const text = "é\x1b[2J\u009b\u202e\r\n"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/blocked":
			reply(w, 200, client.Blocked{Nodes: []client.BlockedNode{{ID: 3, Reason: text}}})
		case "/v1/config/k":
			reply(w, 200, client.ConfigEntry{Key: text, Value: []byte(text)})
		default:
			reply(w, 409, client.Error{Code: client.CodeRefused, Message: text})
		}
	}))
	defer server.Close()
	t.Setenv("RIVVEN_SERVER", server.URL)
	for _, line := range []string{"members blocked", "kv put k v", "kinds describe k"} {
		for _, format := range []string{"table", "json"} {
			stdout, stderr, _ := run(t, strings.Fields(line+" -o "+format)...)
			if out := stdout + stderr; !strings.Contains(out, `é\u001b[2J\u009b\u202e\`) || format == "json" && !json.Valid([]byte(out)) {
				t.Errorf("%s as %s: %q", line, format, out)
			}
		}
	}
	if stdout, _, _ := run(t, "kv", "get", "k"); stdout != text {
		t.Errorf("a pipe gets %q, want the value unchanged", stdout)
	}
}
