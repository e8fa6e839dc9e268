//go:build long && unix

package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
)

// outputPages show what the commands of outputScript print.
var outputPages = []string{"operate/health.md", "operate/backup.md", restorePage}

// outputScript runs three nodes with tokens and one topic, which is the cluster whose output the pages for operators show.
const outputScript = `
configure 1 2 3
@ operate/security.md access create deploy
for i in 1 2 3; do echo '  logs: {topics: "*"}' >> node$i.yaml; done
RIVVEN_ADMIN_TOKEN_FILE=tokens start 1 2 3
export RIVVEN_TOKEN_FILE=deploy.token
rivven-node wait --nodes 3
rivven-node topics create orders --partitions 3
rivven-node wait
rivven-node topics write orders tea --key alice
@ operate/security.md Authorization: Bearer
prints 'the cluster is healthy' status
@ operate/health.md rivven-node status
@ operate/backup.md backup save monday
rivven-node backup inspect monday.backup
crash 3
settled() { # the node counts as dead, and all partitions have failed over
	shop status > status.txt || true
	grep -Eq '^3 +node3 +dead' status.txt && grep -Eq '^orders +3 +3 under_replicated' status.txt && grep -q 'is degraded' status.txt
}
eventually settled
cat status.txt
crash 1 2
@ operate/restore.md backup restore monday
crash 1
`

// runOutput checks the pages that show the output of an operator's commands.
func runOutput(t *testing.T) {
	needPrograms(t, "curl")
	s := &manualScript{t: t, exact: []string{`{"name":"orders",`}} // the response to the request with a token
	s.run(fmt.Sprintf("app=%q patience=%.0f", t.TempDir(), patience.Seconds()))
	s.run(`go build -o "$app/shop" ./node/rivven-node`)
	s.run(operatorShell + withBlocks(t, outputScript))
	for _, page := range outputPages {
		for _, b := range blocksOf(t, filepath.Join(repositoryRoot(t), "docs", page)) {
			if b.language == "output" {
				s.samples = append(s.samples, b.text)
			}
		}
	}
	s.check()
}
