package segments

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage/storagetest"
)

// TestCrashAtEveryCall runs the suite with each way in which a crash can treat what isn't synced.
func TestCrashAtEveryCall(t *testing.T) {
	for l := await.ScaleLong(anyOfThem, lost); l <= anyOfThem; l++ {
		t.Run(l.String(), func(t *testing.T) {
			seeds := uint64(2)
			if l == anyOfThem {
				seeds = await.ScaleLong[uint64](2, 4)
			}
			for seed := range seeds {
				checkWithCrashes(t, l, 100*uint64(l)+seed)
			}
		})
	}
}

func checkWithCrashes(t *testing.T, l loss, seed uint64) {
	disks := []*testDisk{nil, newTestDisk(l, seed), newTestDisk(l, seed)}
	s := OnDisk(func(h topic.Host) storage.Disk { return disks[h.Node] })
	if seed%2 == 1 { // as in real files when the process ends before a seal is due
		s.(*store).later = func(time.Duration, func()) {}
	}
	err := storagetest.Check(t.Context(), storagetest.Target{
		Storage: s, Seed: seed,
		Crash:     func() storage.Storage { disks[1].crash(); return s },
		Interrupt: func(calls int) { disks[1].left = calls },
		Damage:    func(_ topic.Host, key topic.Key, event []byte) error { return disks[1].damage(key, event) },
	})
	must(t, err)
	if names := disks[1].names(); len(names) > 0 {
		t.Errorf("after all logs were dropped, the disk has %v", names)
	}
}

func TestRealFilesKeepTheContract(t *testing.T) {
	await.Medium(t)
	defer faults.ReserveDevices()()
	dir := t.TempDir()
	small := func() storage.Storage {
		s := InDirectory("events")
		s.(*store).segmentBytes, s.(*store).slackBytes = 16<<10, 1<<10
		return s
	}
	must(t, storagetest.Check(t.Context(), storagetest.Target{
		Storage: small(), Dir: dir, Crash: small,
		Damage: func(_ topic.Host, _ topic.Key, event []byte) error {
			return filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
				if err != nil || e.IsDir() {
					return err
				}
				data, err := os.ReadFile(name)
				if bytes.Contains(data, event) {
					err = errors.Join(err, os.WriteFile(name, bytes.Replace(data, event, bytes.ToUpper(event), 1), 0o600))
				}
				return err
			})
		},
	}))
	if left, err := os.ReadDir(filepath.Join(dir, "node1", "events")); err != nil || len(left) != 1 || len(directories.byRoot) > 0 {
		t.Errorf("%v is left, want only the mark; %d directories are in use; error %v", left, len(directories.byRoot), err)
	}
}
