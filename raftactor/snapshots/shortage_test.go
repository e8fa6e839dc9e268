package snapshots

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func TestShortageAtEveryOperationIsNoDamage(t *testing.T) {
	faults.Each(t, await.ScaleLong(3, 1), func(t *testing.T, fault *faults.Fault) {
		dir, data, ref := t.TempDir(), testData(50_000), testRef("g", 10)
		files, err := OpenDirectory(dir)
		if err != nil {
			t.Fatal(err)
		}
		do := func(step func() error) {
			t.Helper()
			for err := step(); err != nil; err = step() { // a new file is written after a failed sync
				if !filesystem.IsShortage(err) && !errors.Is(err, filesystem.ErrInDoubt) {
					t.Fatal(err)
				}
			}
		}
		fault.Arm(dir)
		do(func() (err error) {
			ref, err = writeSnapshot(files, &Save{Ref: testRef("g", 10), Data: bytes.NewReader(data)})
			return err
		})
		do(func() error {
			pruned := pruneSnapshots(files, ref, nil)
			if len(pruned.left)+len(pruned.removed) > 0 {
				t.Errorf("a file counts as damaged: %+v", pruned)
			}
			return pruned.err
		})
		do(func() error {
			in, err := files.Open(ref)
			if err != nil {
				return err
			}
			if got, err := io.ReadAll(in); !bytes.Equal(got, data) {
				t.Errorf("the snapshot has other data: %v", err)
			}
			return in.Close()
		})
		do(func() error { return files.Remove(ref) })
	})
}
