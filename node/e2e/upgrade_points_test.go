//go:build long

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// TestUpgradeKeepsRestorePoints upgrades a cluster of 0.4 that writes encrypted points, while the lead passes
// between the versions. The first upgraded node has lost its key.
func TestUpgradeKeepsRestorePoints(t *testing.T) {
	previous := releaseWithLevel(4)
	previous.skipUnlessChosen(t)
	c, dir := newAppCluster(t, 3), t.TempDir()
	current := c.programs
	c.programs = previous.build(t)
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(c.dir, "key"), []byte(key.String()))
	settings := []string{"RIVVEN_BACKUP_TO=" + dir, "RIVVEN_BACKUP_EVERY=1s", "RIVVEN_BACKUP_ENCRYPT_TO=" + key.Recipient().String()}
	for _, m := range c.members {
		m.environment = settings
	}
	c.start(c.members...)
	first, last := c.members[0], c.members[2]
	c.wait(first, 3)
	leads := func(m *member, what string, holds func(s *client.BackupStatus, since time.Time) bool) {
		c.until("the node leads", patience, func(ctx context.Context) error {
			_, err := m.client().Group("meta").TransferLeadership(ctx, uint64(m.id))
			return err
		})
		now, api := time.Now(), m.client()
		c.until(what, patience, func(ctx context.Context) error {
			s, err := api.Status(ctx)
			if err == nil && (s.Backup == nil || !holds(s.Backup, now)) {
				return fmt.Errorf("the status of the backups is %+v", s.Backup)
			}
			return err
		})
	}
	goesOn := func(s *client.BackupStatus, since time.Time) bool {
		return s.Time.After(since) && s.Error == "" && s.Broken == ""
	}
	leads(last, "the release writes a point", goesOn)

	c.programs, first.environment = current, settings[:2]
	for _, m := range c.members {
		c.stop(m)
		c.start(m)
		c.wait(m, 3)
		if m == first {
			leads(m, "it refuses to write", func(s *client.BackupStatus, _ time.Time) bool { return strings.Contains(s.Error, "encrypt_to") })
		} else {
			leads(m, "the upgraded node writes a point", goesOn)
		}
		leads(last, "the series goes on", goesOn)
	}
	leads(first, "another node stands in", func(s *client.BackupStatus, since time.Time) bool { return goesOn(s, since) && !s.Checked.IsZero() })

	all, err := points.List(t.Context(), bucket.Directory(dir))
	if err != nil || all[0].Previous != 0 {
		t.Fatalf("the points are %v: %v", all, err)
	}
	for _, p := range all {
		if r, err := points.Open(t.Context(), bucket.Directory(dir), p); err != nil || len(r.Recipients) != 1 || p.Series != all[0].Series {
			t.Fatalf("point %v is unencrypted, or in another series: %v", p, err)
		}
	}
	c.command(first, "backup", "verify", dir, "--identity", "key")
	c.noPanics()
}
