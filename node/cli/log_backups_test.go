//go:build long

package cli_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func TestBackupsContainALogUntilItOptsOut(t *testing.T) {
	dir := t.TempDir()
	shop, expect := withUnreadEvent(t)
	shop.DeployWithBackups(dir, topiclog.Topics("*", topiclog.Files("events")))
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Chdir(dir)
	nextPoint(t, shop)
	expect("backup verify . -o json", 0, `"topic": "orders"`, `"end": 1`)
	expect("backup save -o json "+filepath.Join(t.TempDir(), "whole"), 0, `"topic": "orders"`, `"end": 1`)
	expect("backup save --without-logs "+filepath.Join(t.TempDir(), "state"), 0, `only the metadata of 1 tracked topic, such as "orders"`)

	expect("topics update orders --set log.backup=false", 0)
	nextPoint(t, shop)
	expect("backup verify .", 0, "is intact", `only the metadata of 1 tracked topic, such as "orders"`)
	expect("backup save "+filepath.Join(t.TempDir(), "without"), 0, `only the metadata of 1 tracked topic, such as "orders"`)
}

// wrappedFiles is a storage of an app's own.
type wrappedFiles struct{ storage.Storage }

func TestBackupIsIncompleteWhileItCannotCopyATopic(t *testing.T) {
	for name, kind := range map[string]ringactor.Kind{
		"own storage":  topiclog.Topics("own", wrappedFiles{topiclog.Files("own")}),
		"own protocol": (&topictest.App{}).Kind("own"),
	} {
		t.Run(name, func(t *testing.T) {
			p, points := &program{t, t.TempDir()}, t.TempDir()
			p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
			config, _ := p.config("node")
			t.Setenv("RIVVEN_BACKUP_TO", points)
			t.Setenv("RIVVEN_BACKUP_EVERY", "1s")
			o := &operator{t: t, kind: kind}
			stop := o.start("run", "--config", config)
			for _, line := range []string{"wait", "topics create own --partitions 2 --replication-factor 1", "wait"} {
				o.sees(line, 0, "")
			}
			const remedy = "topics update own --set log.backup=false"
			partial := filepath.Join(p.dir, "partial")
			o.sees("backup save "+partial, cli.ExitUnavailable, remedy)
			o.sees("backup save --partial "+partial, 0, `partition 1 of topic "own" is short`)
			status := o.sees("status", client.CauseBackupShort.ExitCode(), remedy)
			if _, messages, exit := run(t, "backup", "verify", points); exit == 0 || !strings.Contains(messages, "is incomplete") {
				t.Errorf("verify exits with %d: %s", exit, messages)
			}
			stop()

			for _, backup := range []string{partial, points} { // what the backup lacks doesn't keep the rest from a restore
				p.must("recover", "reset", "--config", config)
				if out := p.must("backup", "restore", backup, "--config", config); !strings.Contains(out, "keep those files") {
					t.Errorf("the restore doesn't say that the app's files are needed:\n%s", out)
				}
			}

			o.start("run", "--config", config)
			o.follows(status, "topics update")
			o.sees("backup save "+filepath.Join(p.dir, "whole"), 0, "only the metadata")
			o.sees("status -o json", 0, `"topic_health"`)
		})
	}
}

func TestExpireDeletesThePointThatHasOutlivedItsTime(t *testing.T) {
	p, points := &program{t, t.TempDir()}, t.TempDir()
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, _ := p.config("node")
	t.Setenv("RIVVEN_BACKUP_TO", points)
	t.Setenv("RIVVEN_BACKUP_EVERY", "1s")
	t.Setenv("RIVVEN_BACKUP_KEEP", "2s")
	o := &operator{t: t, kind: (&topictest.App{}).Kind("own")}
	o.start("run", "--config", config)
	o.sees("wait", 0, "")
	o.sees("status -o json", 0, `"checked"`) // a check follows the first point
	o.sees("backup expire", cli.ExitConflict, "no restore point has outlived")

	o.sees("topics create own --partitions 1 --replication-factor 1", 0, "") // no point can copy it
	o.sees("status", client.CauseBackupShort.ExitCode(), "has outlived backup.keep")
	hasCompletePoint := func() bool {
		manifests, _ := filepath.Glob(filepath.Join(points, "*", "points", "*"))
		return slices.ContainsFunc(manifests, func(path string) bool { return !strings.Contains(filepath.Base(path), "-short") })
	}
	if !hasCompletePoint() {
		t.Fatal("the last complete point is gone")
	}
	o.sees("backup expire", 0, "is deleted")
	if hasCompletePoint() {
		t.Error("the point is still there")
	}
	o.sees("backup expire", cli.ExitConflict, "no restore point has outlived")
}
