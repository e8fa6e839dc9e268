//go:build long

package admin_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// TestTypeScriptClient generates a client from openapi.yaml, type-checks it, and lets it read the status of a real node.
func TestTypeScriptClient(t *testing.T) {
	await.Long(t)
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skip("npm is not installed")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "typescript"))); err != nil {
		t.Fatal(err)
	}
	document, err := filepath.Abs("openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	run := func(program string, args ...string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir, cmd.Stderr = dir, &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v\n%s%s", cmd, err, out, &stderr)
		}
		return string(out)
	}
	run("npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
	run("node", "node_modules/openapi-typescript/bin/cli.js", document, "--output", "api.ts")
	run("node", "node_modules/typescript/bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "status.ts")

	shop := shoptest.Start(t)
	status, err := shop.Admin.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for token, want := range map[string]string{
		shoptest.ViewerToken: fmt.Sprintf("cluster %s: node %d is alive\n", status.ClusterID, status.Nodes[0].ID),
		"wrong":              "unauthorized\n",
	} {
		if got := run("node", "status.js", shop.Admin.Addresses()[0], token); got != want {
			t.Errorf("the client printed %q, want %q", got, want)
		}
	}
}
