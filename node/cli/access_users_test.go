package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
)

// usersNode is one node with an admin in its token file. Its commands run in its folder.
type usersNode struct {
	*runningNode
	t    *testing.T
	dir  string
	root string // the admin's token
}

func startUsersNode(t *testing.T) *usersNode {
	n := &usersNode{t: t, dir: t.TempDir()}
	t.Chdir(n.dir)
	makeCertificate(t, n.dir)
	n.root = n.as("", "access create root --file tokens")
	n.start()
	n.as(n.root, "wait --nodes 1")
	return n
}

func (n *usersNode) start() {
	n.runningNode = startNode(n.t, n.dir, `bind_address: "127.0.0.1:0", token_file: '`+filepath.Join(n.dir, "tokens")+`'`)
	n.t.Setenv("RIVVEN_SERVER", n.admin)
}

func (n *usersNode) try(token, line string) (output string, exit int) {
	n.t.Setenv("RIVVEN_TOKEN", token)
	stdout, stderr, exit := run(n.t, strings.Fields(line)...)
	if exit != cli.ExitOK {
		return stdout + stderr, exit
	}
	return strings.TrimSpace(stdout), exit
}

// as runs a command that must succeed, and returns its output.
func (n *usersNode) as(token, line string) string {
	n.t.Helper()
	output, exit := n.try(token, line)
	if exit != cli.ExitOK {
		n.t.Fatalf("%s: exit %d: %s", line, exit, output)
	}
	return output
}

func (n *usersNode) fails(token, line, want string) {
	n.t.Helper()
	if output, exit := n.try(token, line); exit == cli.ExitOK || !strings.Contains(output, want) {
		n.t.Errorf("%s: exit %d, want a failure with %q: %s", line, exit, want, output)
	}
}

const wrongToken = "missing or wrong"

func TestUsersAreManagedOnTheRunningCluster(t *testing.T) {
	n := startUsersNode(t)
	worker := n.as(n.root, "access create worker --prefix jobs/")
	n.as(worker, "kv put jobs/1 a")
	n.fails(worker, "access list", "needs the role admin")
	n.fails(n.root, "access create worker", "exists")
	n.fails(n.root, "access update worker", "name a role")
	n.as(n.root, "access update worker --prefix results/")
	n.as(n.root, "access update worker --produce-rate 1000")
	n.fails(worker, "kv put jobs/1 b", "may use only")

	next := n.as(n.root, "access update worker --rotate")
	n.fails(worker, "kv put results/1 a", wrongToken)
	n.as(next, "kv put results/1 a")
	n.fails(next, "kv put jobs/1 b", "may use only")
	list := n.as(n.root, "access list")
	for _, want := range []string{"file, line 1", "keys:results/", "worker may produce 1000 bytes a second"} {
		if !strings.Contains(list, want) {
			t.Errorf("the list lacks %q:\n%s", want, list)
		}
	}

	grafana := n.as("", "access create grafana --read-only --file users.txt")
	n.fails(grafana, "kinds list", wrongToken)
	n.as(n.root, "access import users.txt")
	n.as(grafana, "kinds list")
	n.as(n.root, "access apply users.txt")
	n.as(next, "kv get results/1")
	n.as(n.root, "access apply users.txt --prune")
	n.fails(next, "kv get results/1", wrongToken)
	n.as(n.root, "access revoke grafana")
	n.fails(n.root, "access apply users.txt", "was revoked")
	n.fails(grafana, "kinds list", wrongToken)
	n.fails(n.root, "access revoke root", "no admin")
	if line := n.as("", "access create shop --offline"); !strings.Contains(line, "admin shop sha256:") {
		t.Errorf("the offline form prints %s", line)
	}
}

func TestARestoreBringsNoRevokedUserBack(t *testing.T) {
	await.Medium(t)
	n := startUsersNode(t)
	former, grafana := n.as(n.root, "access create former"), n.as(n.root, "access create grafana --read-only")
	n.as(n.root, "backup save saved")
	n.as(n.root, "access revoke former")
	restore := func() {
		n.stop()
		n.as("", "recover reset --config cluster.yaml")
		if output := n.as("", "backup restore saved --config cluster.yaml"); !strings.Contains(output, "[former grafana]") {
			t.Errorf("the restore doesn't list the users:\n%s", output)
		}
	}
	awaitAnswer := func(token, want string) {
		t.Helper()
		deadline := time.Now().Add(time.Minute)
		for output := ""; !strings.Contains(output, want); output, _ = n.try(token, "status") {
			if time.Now().After(deadline) {
				t.Fatalf("the status lacks %q:\n%s", want, output)
			}
		}
	}
	expectConfirmed := func() {
		t.Helper()
		awaitAnswer(former, wrongToken)
		n.as(grafana, "kinds list")
	}

	restore()
	n.as("", "access confirm --config cluster.yaml --revoke former")
	n.start()
	expectConfirmed()

	restore() // the confirmation of the first restore is still in the directory
	n.start()
	awaitAnswer(n.root, "users_unconfirmed")
	n.fails(former, "access confirm", "come from a restore")
	n.fails(grafana, "kinds list", "come from a restore")
	n.as(n.root, "access confirm --revoke former")
	expectConfirmed()

	n.stop() // the nodes that a recovery does without may have had a later revocation
	n.as("", "recover plan --config cluster.yaml --out plan.json")
	if output := n.as("", "recover apply --config cluster.yaml --plan plan.json"); !strings.Contains(output, "grafana") {
		t.Errorf("the recovery doesn't list the users:\n%s", output)
	}
	n.start()
	awaitAnswer(n.root, "users_unconfirmed")
	n.fails(grafana, "kinds list", "come from a restore")
	n.as(n.root, "access confirm")
	expectConfirmed()
}
