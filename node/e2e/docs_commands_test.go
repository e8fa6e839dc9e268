//go:build long && unix

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const fromKafkaPage = "operate/from-kafka.md"

// blocksNotRun lists the shell blocks of the manual that a test can't run, each by a text that only
// that block contains. The tests of deployment.md are under node/deploy.
var blocksNotRun = []struct{ page, text, reason string }{
	{"operate/deployment.md", "sysctl -w", "changes the kernel's settings"},
	{"operate/tcp.md", "sysctl -w", "changes the kernel's settings"},
	{"operate/deployment.md", "useradd", "needs root and systemd; TestSystemdUnit checks the unit"},
	{"operate/deployment.md", "docker build", "needs Docker and a registry; TestImage follows the Dockerfile"},
	{"operate/deployment.md", "docker run", "needs Docker; TestImage runs the image's program"},
	{"operate/deployment.md", "kubernetes-cert-manager", "needs Kubernetes; TestCertManager checks the manifests"},
	{"operate/deployment.md", "kubectl create secret", "needs Kubernetes; TestManifests and TestPodCopiesItsOwnKey check the pods"},
	{"operate/deployment.md", "kubectl rollout", "needs Kubernetes"},
	{"operate/deployment.md", "kubectl scale", "needs Kubernetes; operate/nodes.md has the same drain and removal"},
	{logBackupsPage, "topics update", "needs an app with logs; TestLogsComeBack runs it"},
	{logBackupsPage, "backup verify", "needs an app with logs; TestLogsComeBack runs it"},
	{tieredStoragePage, "topics update", "needs a destination; TestKafkaProgramsReadAnArchive runs it"},
	{tieredStoragePage, "archive status", "needs a destination; TestKafkaProgramsReadAnArchive runs it"},
	{restorePage, "topics elect", "needs an app with logs; TestLogsComeBack runs it"},
	{backupRulesPage, "--without-logs", "needs an app with logs; TestLogsComeBack runs it"},
	{restorePage, "--only-logs orders --config", "needs an app with logs; TestLogsComeBack runs it"},
	{restorePage, "topics create", "needs an app with logs; TestLogsComeBack runs it"},
	{logTransactionsPage, "transactions list", "needs transactions; TestOperatorLooksAfterTheLedger runs it"},
	{logTransactionsPage, "transactions abort", "needs transactions; TestOperatorLooksAfterTheLedger runs it"},
	{logTransactionsPage, "transactions lost", "needs transactions; TestOperatorLooksAfterTheLedger runs it"},
	{logTransactionsPage, "transactions discard", "needs transactions; TestOperatorLooksAfterTheLedger runs it"},
	{fromKafkaPage, "connect-mirror-maker.sh", "needs Kafka; TestKafkaProgramMirrorMaker runs it"},
	{fromKafkaPage, "diff", "needs Kafka; TestKafkaProgramMirrorMaker runs it"},
	{fromKafkaPage, "kafka-configs.sh", "needs Kafka; TestKafkaProgramMirrorMaker runs it"},
	{fromKafkaPage, "consumers list", "needs Kafka; TestKafkaProgramMirrorMaker runs it"},
	{raftGroupPage, "recover plan", "needs the counter; TestPartsAlone runs it"},
	{raftGroupPage, "recover reset", "needs the counter; TestPartsAlone runs it"},
	{upgradesPage, `cp -a "$logs/."`, "needs the last release; TestUpgradeKeepsAWayBack runs it"},
	{upgradesPage, "recover reset", "needs the last release; TestUpgradeKeepsAWayBack runs it"},
	{upgradesPage, "backup restore", "needs the last release; TestUpgradeKeepsAWayBack runs it"},
}

// checkAllBlocksRun checks that each block of commands in the manual is in a script or in blocksNotRun.
func checkAllBlocksRun(t *testing.T) {
	scripts := tutorialScript(t, "").commands
	for _, page := range standalonePages {
		scripts += pageScript(t, page).commands
	}
	scripts += withBlocks(t, oneNodeScript+clusterScript+outputScript)
	for _, listed := range blocksNotRun {
		b := blockWith(t, listed.page, listed.text)
		if strings.Contains(scripts, blockHeader(listed.page, b)) {
			t.Errorf("%s:%d runs: remove it from blocksNotRun", listed.page, b.line)
		}
		t.Logf("%s:%d doesn't run, because it %s", listed.page, b.line, listed.reason)
		scripts += blockHeader(listed.page, b)
	}
	for _, file := range sourceFiles(t, ".md") {
		page, inManual := strings.CutPrefix(file, "docs/")
		if !inManual || page == "reference/commands.md" { // its blocks are help texts
			continue
		}
		for _, b := range commandBlocks(t, page) {
			if !strings.Contains(scripts, blockHeader(page, b)) {
				t.Errorf("%s:%d never runs: add it to a script in docs_commands_test.go, or to blocksNotRun", page, b.line)
			}
		}
	}
}

// runOperations runs the pages for operators, whose commands need a cluster in a certain state.
func runOperations(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "main.go"), []byte(operatedApp))
	variables := fmt.Sprintf("app=%q collector=%q patience=%.0f\n", dir, newCollector(t).URL, patience.Seconds())
	const build = `go build -o "$app/shop" "$app/main.go"`
	runCommands(t, variables+build+operatorShell+withBlocks(t, oneNodeScript+clusterScript))
}

// placeholders replaces what a reader would replace. The scripts set the variables.
var placeholders = strings.NewReplacer(
	"s3://backups/shop", "points",
	"http://collector:4318", "$collector",
	"--cacert ca.pem", "",
	"https://node1:9094", "127.0.0.1:9291",
	"/etc/rivven/node.yaml", "node$here.yaml",
	"myapp run --config node.yaml", "rivven-node run --config node$here.yaml",
	"2026-12-26T09:00:00Z", "$point_time",
	"800001a1f3c2d9e07b51c4a2e96d03f8", "$transaction",
	"m-2h8mtjc0v5xwq-hpeg3k1c75", "$pending",
	"cart.7.3", "$group",
	"# stop node 5", "stop 5",
	"--timeout 1h", "--timeout ${patience}s",
)

// withBlocks replaces each line "@ PAGE TEXT" of a script with the page's block that contains the text.
func withBlocks(t *testing.T, script string) string {
	t.Helper()
	var out strings.Builder
	for line := range strings.Lines(script) {
		if reference, ok := strings.CutPrefix(line, "@ "); ok {
			page, text, _ := strings.Cut(strings.TrimSpace(reference), " ")
			b := blockWith(t, page, text)
			line = blockHeader(page, b) + placeholders.Replace(b.text)
			if strings.Contains(line, "://") {
				t.Fatalf("%s:%d has a URL: add it to the placeholders, so that the test stays on this machine", page, b.line)
			}
		}
		out.WriteString(line)
	}
	return out.String()
}

// commandBlocks returns the shell blocks of a page, and the text blocks that begin with a command.
// If that command has a prompt, the lines after it are output, and are left out.
func commandBlocks(t *testing.T, page string) []readmeBlock {
	t.Helper()
	var blocks []readmeBlock
	for _, b := range blocksOf(t, filepath.Join(repositoryRoot(t), "docs", page)) {
		if transcript, ok := strings.CutPrefix(b.text, "$ "); ok {
			b.text = strings.SplitAfter(transcript, "\n")[0]
		}
		if b.language == "sh" || strings.HasPrefix(b.text, "rivven-node ") {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// blockWith returns the only block of a page that contains a text, with spaces for line breaks.
func blockWith(t *testing.T, page, text string) readmeBlock {
	t.Helper()
	blocks := slices.DeleteFunc(commandBlocks(t, page), func(b readmeBlock) bool {
		return !strings.Contains(strings.ReplaceAll(b.text, "\n", " "), text)
	})
	if len(blocks) != 1 {
		t.Fatalf("%s has %d blocks with %q, want 1", page, len(blocks), text)
	}
	return blocks[0]
}

// operatorShell defines the functions of the scripts, whose program is $app/shop. On a busy machine any
// command may meet an election or a timeout, so rivven-node repeats it, as an operator would.
const operatorShell = `
export RIVVEN_SERVER=127.0.0.1:9291
shop() { "$app/shop" "$@"; }
eventually() {
	local deadline=$((SECONDS + patience)) code unsure=
	until "$@"; do
		code=$?
		case $code in
		5 | 6) unsure=$3 ;;
		3) case $unsure in abort | delete* | drop | remove) return 0 ;; esac ;; # an earlier attempt took effect
		4) [ "$unsure" != rewind ] || return 0 ;;
		[1-9]?) [ "$2" != status ] || return 0 ;; # a finding, which may be about this machine
		esac
		if ((SECONDS > deadline)); then echo "this command keeps failing: $*" >&2; exit 1; fi
		sleep 0.2
	done
}
rivven-node() {
	if [ "$1" = run ]; then
		"$app/shop" "$@" 2>> "${3%.yaml}.log" &
		echo $! > "${3%.yaml}.pid"
	else
		eventually shop "$@"
	fi
}
# prints PATTERN COMMAND... waits until the command prints a match, and leaves its first group in $found.
prints() { eventually matches "$@"; }
matches() { [[ $(shop "${@:2}") =~ $1 ]] && found=${BASH_REMATCH[1]}; }

configure() {
	cd "$(mktemp -d)"
	rivven-node tls ca create
	for i; do
		rivven-node tls cert create --id $i
		cat > node$i.yaml <<END
cluster:
  node_id: $i
  node_name: node$i
  bind_address: "127.0.0.1:909$i"
  raft: {peers: [$(printf '"127.0.0.1:909%s",' "$@")]}
  gossip: {bind_port: 794$i}
  admin: {bind_address: "127.0.0.1:929$i"}
END
	done
}
start() { for i; do rivven-node run --config node$i.yaml; done; }
signal() { for i in "${@:2}"; do kill -$1 $(cat node$i.pid); wait $(cat node$i.pid) 2> /dev/null || true; done; }
stop() { signal TERM "$@"; }
crash() { signal KILL "$@"; }
reset() { for i; do rivven-node recover reset --config node$i.yaml; done; }

# These stand in for systemd on the machine of node $here.
systemctl() { if [ "$1" = restart ]; then stop $here; fi; start $here; }
journalctl() { tail -n 1 node$here.log; }
`

// oneNodeScript runs the blocks for which one node is enough.
const oneNodeScript = `
configure 1
here=1
export KINDS=account,checkout,order,stock,user,view
@ operate/deployment.md --out node$i
@ reference/input.md config check
set -a
@ operate/deployment.md OTEL_
set +a
start 1
unset "${!OTEL_@}"
rivven-node wait
@ operate/deployment.md journalctl

printf '#!/bin/sh\necho $RIVVEN_LOCK_NAME > report\n' > build-report.sh
chmod +x build-report.sh
@ choosing.md lock reports
grep reports report

rivven-node kinds call user ann Set '"ann@example.com"'
@ operate/recovery.md indexes rebuild
prints ann indexes lookup user email ann@example.com
@ operate/erasing.md kinds wipe

# A transaction waits for a kind that doesn't answer. Deleting that kind leaves it in doubt.
rivven-node kinds call order o-7 Set '"old"'
stop 1
SILENT=order BUY=1 start 1
prints 'waits for order' kinds locks account
@ operate/inspect.md kinds locks
stop 1
KINDS=${KINDS/order,/} SILENT=account start 1
rivven-node kinds delete order
stop 1
start 1
rivven-node kinds call order o-7 Set '"new"'
prints 'transaction ([0-9a-f]{32})' kinds locks account --in-doubt
transaction=$found
@ operate/recovery.md kinds abort
prints 'no key is locked' kinds locks account

rivven-node kinds call order eu/o-1 Place '"tea"'
prints '"id": *"([^"]+)"' kinds pending order --key eu/o-1 --stuck -o json
pending=$found
@ operate/inspect.md get order eu/o-1 rivven-node kinds retry
@ operate/inspect.md kinds items
@ operate/inspect.md kinds drop
@ operate/inspect.md kinds pause
rivven-node kinds resume order
rivven-node kinds call order eu/o-1 Place '"milk"'
@ operate/inspect.md kinds purge
@ operate/inspect.md kinds history
@ operate/inspect.md kinds stats
@ operate/inspect.md kinds export

prints ready indexes list order
@ actors/indexes.md indexes query
@ actors/long-work.md limits set
rivven-node runs start checkout o-1 '{"Cents": 14000}'
@ workflows/operating.md runs cancel
@ workflows/operating.md runs list

for id in o-7 o-8; do
	rivven-node runs start checkout $id '{"Cents": 350, "Address": "Elm Street"}'
	prints 'is failed' runs show checkout $id
done
touch fixed
@ workflows/operating.md --check
@ workflows/operating.md runs apply
for id in o-7 o-8; do prints 'is completed' runs show checkout $id; done
@ workflows/operating.md runs kill

@ operate/partitions.md --to 16
@ operate/partitions.md --stop

stop 1
@ actors/crashes.md --pause-app
prints app_paused status -o json
prints milk kinds get order eu/o-1
stop 1
`

// clusterScript takes five nodes through the disasters of the manual, and compares the carts after each.
const clusterScript = `
configure 1 2 3 4 5
here=2
export KINDS=cart
intact() { rm -f now.jsonl; rivven-node kinds export cart now.jsonl; sort now.jsonl | diff saved.jsonl -; }
# The carts have one replica, so losing node 4 takes the quorum from some of them.
lose_nodes() {
	rivven-node wait
	prints '"voters":[[:space:][]*4[[:space:]]*]' kinds describe cart -o json
	rivven-node wait
	stop 4 5
}

@ operate/backup.md backup keygen
mkdir points
for i in 1 2 3 4 5; do
	echo "  backup: {to: points, every: 2s, encrypt_to: [$(grep -o 'age1.*' backup.key)]}" >> node$i.yaml
done
@ operate/backup.md config check
start 1 2 3 4 5
rivven-node wait --nodes 5
for i in {1..20}; do rivven-node kinds call cart eu-$i Set '"tea"' > /dev/null; done
rivven-node kinds export cart saved.jsonl
sort -o saved.jsonl saved.jsonl
@ operate/health.md rivven-node status

@ cluster/managing-topics.md topics create
rivven-node topics reassign payments 0 --to 1,2,3
prints '"partition": 0,[^}]*"isr": [^]]*2' topics describe payments -o json
@ cluster/managing-topics.md topics elect payments 0 --node
@ cluster/managing-topics.md --dry-run
@ cluster/managing-topics.md topics reassign
@ cluster/managing-topics.md topics update payments --replication-factor
@ cluster/managing-topics.md topics update payments --set
prints '"owner": "billing"' topics describe payments -o json
rivven-node topics delete payments

prints '("key".*){20}' backup extract points --identity backup.key --kind cart
prints '.*"time": *"([^"]+)"' backup list points -o json
point_time=$found
@ operate/backup.md backup verify
lose_nodes
@ operate/recovery.md --backup s3
intact
reset 4 5
start 4 5
@ operate/recovery.md wait --timeout

rivven-node kinds call cart eu-1 Set '"a mistake"'
@ operate/restore.md backup extract
intact

rivven-node backup save cluster.backup --unencrypted
lose_nodes
rivven-node backup save monday.backup --partial --unencrypted
@ operate/recovery.md repair plan --lost
intact
start 4 5
rivven-node wait
prints '(cart\.[0-9.]+) +4 ' repair plan
group=$found
@ reference/recovery-rules.md --from-group
intact

crash 1 2 3 4 5
reset 1
@ operate/restore.md backup.key --config node1.yaml
start 1
rivven-node wait --nodes 1
intact

crash 1
@ operate/restore.md backup restore monday
@ operate/restore.md reset --config node2.yaml
reset 3 4 5
start 3 4 5
cp cluster.backup node2.backup
@ reference/backup-rules.md --other-cluster
rivven-node wait
intact

rivven-node kinds update cart --replicas 3
@ operate/nodes.md members drain
rivven-node wait
@ operate/health.md can-stop
crash 2
@ operate/recovery.md recover reset
intact

crash 1 2 3 4
rivven-node recover export node3.export --config node3.yaml
@ operate/recovery.md recover apply
rivven-node wait --nodes 1
intact
stop 1
`

// operatedApp has the kinds that the pages name, and runs those in $KINDS. Its orders never ship.
const operatedApp = `package main

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func define(name string, options ...ringactor.KindOption) (*ringactor.Typed[string], *ringactor.Method[string, string, bool]) {
	kind := ringactor.Define[string](name, options...)
	return kind, ringactor.Handle(kind, "Set", func(_ *ringactor.Turn, state *string, text string) (bool, error) {
		*state = text
		return true, nil
	}).Expose()
}

// silent returns a kind whose partitions don't answer, as if they had no majority.
func silent(kind ringactor.Kind) ringactor.Kind {
	open := kind.Open
	kind.Open = func(g partition.Group) ringactor.Replica { return ringactor.Replica{Machine: open(g).Machine} }
	return kind
}

func main() {
	carts, _ := define("cart", ringactor.Partitions(10), ringactor.Replicas(1))
	accounts, pay := define("account")
	orders, order := define("order", ringactor.History(20, time.Hour))
	stock, take := define("stock")
	users, _ := define("user")
	ringactor.Unique(users, "email", func(email *string) string { return *email })
	ringactor.Index(orders, "customer", func(*string) ringactor.Tuple { return ringactor.Values("ann", time.Unix(2e9, 0)) })

	views := ringactor.Define[string]("view")
	record := ringactor.Handle(views, "Record", func(*ringactor.Turn, *string, string) (bool, error) { return true, nil })
	locate := ringactor.DefineActivity[string, bool]("Locate")
	locating := locate.Implement(func(context.Context, string, string) (bool, error) {
		if _, err := os.Stat("fixed"); err != nil {
			return false, ringactor.Refuse("no_depot", "no depot")
		}
		return true, nil
	})
	type purchase struct {
		Cents   int
		Address string
	}
	checkout := workflow.Define("checkout", func(w *workflow.Run, o purchase) (bool, error) {
		if o.Address != "" {
			if _, err := workflow.Do(w, locate, o.Address).Get(); err != nil {
				_, _ = workflow.Call(w, record, w.ID(), "aborted").Get()
				return false, err
			}
		}
		if o.Cents > 100_00 {
			return false, w.Sleep(time.Hour)
		}
		return true, nil
	}, workflow.Signals(workflow.DefineSignal[struct{}]("Approve")))
	generate := ringactor.DefineActivity[string, string]("Generate").Implement(
		func(_ context.Context, _, text string) (string, error) { return text, nil },
		ringactor.Under(ringactor.Limit("llm", ringactor.Running(50))))

	parcels := ringactor.DefineItems[uint64, string](orders, "parcels")
	ship := ringactor.Handle(orders, "Ship", func(*ringactor.Turn, *string, string) (bool, error) {
		return false, errors.New("no carrier")
	})
	ringactor.Handle(orders, "Place", func(t *ringactor.Turn, state *string, item string) (bool, error) {
		*state = item
		parcels.Put(t, 18, item)
		t.Remind("ship", time.Millisecond, ship.Message(item))
		return true, nil
	}).Expose()

	var app cli.App
	for _, kind := range []ringactor.Kind{carts.Kind, accounts.Kind, orders.Kind, stock.Kind, users.Kind, views.Kind, checkout.With(generate, locating)} {
		if kind.Name == os.Getenv("SILENT") {
			kind = silent(kind)
		}
		if strings.Contains(os.Getenv("KINDS"), kind.Name) {
			app.Kinds = append(app.Kinds, kind)
		}
	}
	app.Serve = func(ctx context.Context, n *cli.Node) error {
		for os.Getenv("BUY") != "" && ctx.Err() == nil {
			_ = ringactor.TransactWithID(ctx, n, "buy", pay.On("ann", "paid"), order.On("o-7", "tea"), take.On("tea", "sold"))
			<-time.After(100 * time.Millisecond)
		}
		return nil
	}
	cli.MainWith(app)
}
`
