//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// TestLifecycle takes an app through the life of a cluster, under load. It uses the documented
// commands and makes no pause: it goes on as soon as a command says that it may. After each step
// the status is healthy, all that was stored is read back, and more is stored.
//
// A new sort of state needs a row in stateSorts.
func TestLifecycle(t *testing.T) { // not parallel: its five nodes and their load need the processors
	l := &lifecycle{appCluster: newAppCluster(t, 5), destination: t.TempDir()}
	l.replicas = 1
	l.flags = []string{"-partitions", "3"} // after the splits and with the machines, twice as many groups as a node copies at once
	for _, m := range l.members {
		m.peers = []string{l.members[0].address()}
		// The metadata has to keep its quorum when two disks are lost.
		m.environment = []string{"RIVVEN_RAFT_TARGET_VOTERS=5", "APP_CONSUMER=1", "APP_KAFKA_GROUPS=1", "APP_COMPACTED=1", "APP_TRANSACTIONS=1", "APP_QUEUE=1"}
		m.environment = append(m.environment, "RIVVEN_BACKUP_TO="+l.destination, "RIVVEN_BACKUP_EVERY=5s")
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"begin", l.begin},
		{"grow-to-3", func() { l.grow(3); l.setReplicas(3) }},
		{"split", func() { l.split(4); l.wait(l.members[0], l.nodes) }},
		{"grow-to-5", func() { l.grow(5) }},
		{"kill-all", func() { l.split(6); l.killAll() }},
		{"restart-each", func() { l.restartEach(func(*member) {}) }},
		{"replace-disks", func() { l.restartEach(l.replaceDisk) }},
		{"repair", l.loseTwoDisks},
		{"restore", l.destroyAndRestore},
		{"shrink-to-3", func() { l.shrink(3) }},
		{"shrink-to-1", func() { l.setReplicas(1); l.shrink(1) }},
	} {
		began := time.Now()
		step.run()
		took := time.Since(began)
		l.load.served()
		l.load.follow(false)
		l.has(l.batches...)
		l.awaitBackups()
		l.healthy(l.members[0])
		more := batch{step.name, metadata.FeatureLevel}
		l.store(more)
		l.batches = append(l.batches, more)
		t.Logf("%-14s %4.1f s, checked in %.1f s; %d increments so far", step.name, took.Seconds(), (time.Since(began) - took).Seconds(), l.load.answers())
	}
	l.load.end()
	l.noPanics()
}

var aboutBackups = regexp.MustCompile(`(?m)^(backup|archive)_`)

type lifecycle struct {
	*appCluster
	nodes   int // the cluster consists of as many of the first members
	load    *load
	batches []batch // all that was stored
	// destination has the restore points and the archive.
	destination string
}

// operate runs a command that asks the first node.
func (l *lifecycle) operate(args ...string) {
	l.t.Helper()
	l.command(l.members[0], args...)
}

func (l *lifecycle) begin() {
	l.grow(1)
	l.load = l.startLoad(metadata.FeatureLevel)
}

func (l *lifecycle) grow(nodes int) {
	l.start(l.members[l.nodes:nodes]...)
	l.nodes = nodes
	l.wait(l.members[0], nodes)
}

func (l *lifecycle) setReplicas(replicas int) {
	l.replicas = replicas
	l.eachItem(l.batches, func(ctx context.Context, s stateSort, i item) error {
		if s.resize == nil {
			return nil
		}
		return s.resize(ctx, l.appCluster, i)
	})
	kinds, err := l.api.Kinds(l.t.Context(), client.ListOptions{})
	if err != nil {
		l.t.Fatal(err)
	}
	for _, kind := range kinds.Kinds {
		l.operate("kinds", "update", kind.Name, "--replicas", strconv.Itoa(replicas))
	}
	l.wait(l.members[0], l.nodes)
	for _, listed := range kinds.Kinds {
		kind, err := l.api.Kind(l.t.Context(), listed.Name)
		if err != nil {
			l.t.Fatal(err)
		}
		for _, p := range kind.PartitionList {
			if len(p.Voters) != replicas && !p.Moving || len(p.Voters) < replicas {
				l.t.Fatalf("after the wait, %s has %+v, want %d voters", kind.Name, p, replicas)
			}
		}
	}
}

// split returns before the counters have so many partitions.
func (l *lifecycle) split(partitions int) {
	l.operate("kinds", "split", "counter", "--to", strconv.Itoa(partitions))
}

func (l *lifecycle) killAll() {
	l.load.expectOutage(nil)
	for _, m := range l.members {
		m.kill()
	}
	l.start(l.members...)
	l.wait(l.members[0], l.nodes)
}

// restartEach stops and starts one node after the other. No request may fail.
func (l *lifecycle) restartEach(whileStopped func(*member)) {
	for _, m := range l.members {
		l.operate("members", "can-stop", strconv.Itoa(m.id))
		l.stop(m)
		whileStopped(m)
		l.start(m)
		l.wait(m, l.nodes)
	}
}

func (l *lifecycle) replaceDisk(m *member) {
	if m.id%2 == 0 {
		m.wipe()
	} else {
		l.command(m, "recover", "reset", "--config", m.config)
	}
}

// loseTwoDisks takes the quorum from at least one partition. Its last replica may lack the latest
// writes, but has those before the wait.
func (l *lifecycle) loseTwoDisks() {
	kept := l.load.progress()
	l.load.served()
	l.wait(l.members[0], l.nodes)
	kind, err := l.api.Kind(l.t.Context(), "counter")
	if err != nil {
		l.t.Fatal(err)
	}
	l.load.expectOutage(kept)
	var lost []*member
	for _, id := range kind.PartitionList[0].Voters {
		if id != 1 && len(lost) < 2 {
			lost = append(lost, l.members[id-1])
			l.members[id-1].kill()
		}
	}
	if out, err := l.try(l.members[0], "status"); err == nil {
		l.t.Fatalf("a partition has no quorum, and the status is:\n%s", out)
	}
	ids := strconv.Itoa(lost[0].id) + "," + strconv.Itoa(lost[1].id)
	l.operate("repair", "plan", "--lost", ids)
	l.operate("repair", "apply", "--lost", ids, "--confirm-stopped")
	l.load.served()
	for _, m := range lost {
		m.wipe()
		l.start(m)
	}
	l.wait(l.members[0], l.nodes)
	l.load.follow(true)
	// Dead letters report where messages were lost or repeated.
	gaps, err := l.api.Durable("counter").DropStuck(l.t.Context(), client.PendingFilter{Type: "rivven.effects.v1.Gap"})
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Logf("the repair has left %d gaps", gaps)
	l.endFinding(client.CauseUniqueStale, "indexes", "rebuild", "counter", "large")
	l.endFinding(client.CauseTransactionsTorn, "repair", "accept")
	l.discardOpenTransaction(false)
}

// endFinding waits for a finding, runs a command, and waits until the finding has gone.
func (l *lifecycle) endFinding(cause client.Cause, command ...string) {
	l.t.Helper()
	awaitStatus := func(want bool) {
		l.until(fmt.Sprintf("%s is reported: %t", cause, want), patience, func(context.Context) error {
			if out, _ := l.try(l.members[0], "status"); strings.Contains(string(out), string(cause)) != want {
				return fmt.Errorf("the status is:\n%s", out)
			}
			return nil
		})
	}
	awaitStatus(true)
	l.operate(command...)
	awaitStatus(false)
}

// destroyAndRestore may lose the writes since the backup began. The restored node serves all keys
// before the others join it. Tracked topics wait for those, and lose nothing.
func (l *lifecycle) destroyAndRestore() {
	kept := l.load.progress()
	old := l.status(l.members[0]).ClusterID
	l.split(7)
	l.backUpOnly("consumed", tieredLogTopic) // their surviving copies must win
	l.operate("backup", "save", "backup")
	l.load.expectOutage(kept)
	for _, m := range l.members {
		m.kill()
		m.wipeExceptEvents()
	}
	l.operate("backup", "inspect", "backup")
	restore := exec.CommandContext(l.t.Context(), l.programs.node, "backup", "restore", "backup", "--config", l.members[0].config)
	restore.Dir = l.dir
	restore.Env = append(os.Environ(), "RIVVEN_LOGS_TOPICS=consumed*", "RIVVEN_LOGS_DIR=consumed") // the stock program doesn't know the app's folder
	if out, err := restore.CombinedOutput(); err != nil {
		l.t.Fatalf("backup restore: %v\n%s", err, out)
	}
	l.nodes, l.lacksAppData = 1, true
	l.start(l.members[0])
	l.ready(l.members[0])
	l.load.served()
	l.has(l.batches...)
	l.lacksAppData = false
	l.grow(len(l.members))
	l.discardOpenTransaction(true)
	l.adoptArchive(old)
}

// adoptArchive first deletes the old cluster's restore points, because the order is refused for a minute after the last.
func (l *lifecycle) adoptArchive(old string) {
	l.must(os.RemoveAll(filepath.Join(l.destination, old)))
	l.until("the archive is adopted", patience, l.api.AdoptArchive)
}

// awaitBackups waits for the end of the findings about a restore point or an upload that a step has disturbed.
func (l *lifecycle) awaitBackups() {
	l.until("the backups have caught up", patience, func(context.Context) error {
		if out, _ := l.try(l.members[0], "status"); aboutBackups.Match(out) {
			return fmt.Errorf("the status is:\n%s", out)
		}
		return nil
	})
}

// backUpOnly keeps all other tracked topics out of backups. The app stores some of them itself, and has the rest in other folders.
func (l *lifecycle) backUpOnly(names ...string) {
	for _, topic := range l.status(l.members[0]).Topics {
		described, err := l.api.Topic(l.t.Context(), topic.Name)
		l.must(err)
		if described.Tracked && !slices.Contains(names, topic.Name) {
			l.operate("topics", "update", topic.Name, "--set", "log.backup=false")
		}
	}
}

func (l *lifecycle) shrink(nodes int) {
	for l.nodes > nodes {
		l.nodes--
		m := l.members[l.nodes]
		id := strconv.Itoa(m.id)
		l.operate("members", "drain", id)
		l.operate("members", "can-stop", id)
		l.stop(m)
		l.operate("members", "remove", id)
		l.wait(l.members[0], l.nodes)
	}
}
