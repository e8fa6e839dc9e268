//go:build long

package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

func TestCommandsForBrokenPoints(t *testing.T) {
	dir, shop := t.TempDir(), shoptest.Start(t)
	if err := shop.Admin.RenewBackup(t.Context(), client.RenewOptions{}); err == nil || !strings.Contains(err.Error(), "backup.to") {
		t.Errorf("without a schedule: %v", err)
	}
	shop.DeployWithBackups(dir)
	says := func(text string, args ...string) bool {
		out, messages, _ := run(t, append([]string{"backup"}, args...)...)
		return strings.Contains(out+messages, text)
	}
	awaitFinding := func(want bool) {
		shop.Until("the finding is right", func() bool {
			s, err := shop.Admin.Status(t.Context())
			return err == nil && !s.Backup.Checked.IsZero() &&
				want == slices.ContainsFunc(s.Diagnosis.Findings, func(f client.Finding) bool { return f.Cause == client.CauseBackupDamaged })
		})
	}
	awaitFinding(false)
	var point string
	for range 2 { // accepting one loss doesn't hide the next
		point = nextPoint(t, shop)
		objects, _ := filepath.Glob(filepath.Join(dir, "*", "data", strings.Repeat("0", 12-len(point))+point+"-*"))
		data, err := os.ReadFile(objects[0])
		if err == nil {
			err = os.WriteFile(objects[0], make([]byte, len(data)), 0o600)
		}
		if err != nil || !says(filepath.Base(objects[0]), "list", dir, "--check") {
			t.Fatalf("list --check overlooks the damage: %v", err)
		}
		if !says("some restore points are broken", "list", dir, "--check") {
			t.Error("list --check succeeds")
		}
		if err := shop.Admin.RenewBackup(t.Context(), client.RenewOptions{}); err != nil {
			t.Fatal(err)
		}
		awaitFinding(true)
		shop.Until("the point is marked", func() bool { return says("has found point "+point+" broken", "verify", dir, "--point", point) })
		nextPoint(t, shop) // its attempt may have begun before the order
		if !says("is intact", "verify", dir, "--point", nextPoint(t, shop)) {
			t.Error("the next point is damaged too")
		}
		if err := shop.Admin.AcceptBackupLosses(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitFinding(false)
		if !says("broken", "list", dir) {
			t.Error("list marks no point")
		}
	}

	// In a copy, the cluster ends with the last broken point, and has lost its manifest.
	copied := t.TempDir()
	shop.Until("the points are copied", func() bool { return os.RemoveAll(copied) == nil && os.CopyFS(copied, os.DirFS(dir)) == nil })
	manifests, _ := filepath.Glob(filepath.Join(copied, "*", "points", "*"))
	for _, path := range manifests {
		if filepath.Base(path) >= strings.Repeat("0", 12-len(point))+point {
			_ = os.Remove(path)
		}
	}
	if !says("may be older than you expect", "verify", copied) {
		t.Error("verify silently takes an older point")
	}
}
