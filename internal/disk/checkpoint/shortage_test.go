package checkpoint_test

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// Import writes the records of the model.
func (g *group) Import(_ io.Reader, write func(stored.Changes) (*stored.Version, error)) ([]byte, error) {
	_, err := write(stored.Changes{Sorted: slices.Values(g.model), Growth: g.model.Size()})
	return nil, err
}

// patient is a group that repeats what a shortage has postponed. It halts after a failed sync.
type patient struct {
	*group
	fault   *faults.Fault
	written stored.List
	halted  bool
}

func (p *patient) do(what string, step func() error) {
	for attempt := 0; !p.halted; attempt++ {
		switch err := cmp.Or(step(), p.handle.Err()); {
		case err == nil:
			return
		case errors.Is(err, checkpoint.ErrPostponed) && attempt < 5:
		case p.fault.SyncFailed():
			p.halted = true
		default:
			p.node.t.Fatalf("%s: %v", what, err)
		}
	}
}

func (p *patient) write(first, count, size int) {
	if p.halted {
		return
	}
	p.change(first, count, size)
	if p.do("checkpoint", p.commit); !p.halted {
		p.written = p.model
	}
}

func (p *patient) export() error {
	_, data, err := checkpoint.OpenSnapshot(files{p.node}, &p.ref)
	if err != nil {
		return checkpoint.Postpone(err)
	}
	if got, err := readAll(data); err != nil || !bytes.Equal(got, snapshotOf(p.model)) {
		p.node.t.Fatalf("the snapshot has other records: %v", err)
	}
	return nil
}

func (p *patient) continueFrom(last *checkpoint.Checkpoint, err error) error {
	if err == nil {
		p.base = last.Records
	}
	return err
}

// live takes a file through checkpoints, merges, scrubs, an export, a restart and an import.
func (p *patient) live() {
	n := p.node
	p.write(0, 8, 100)
	p.write(2, 6, 0)
	n.tend(5 * time.Second)
	p.do("export", p.export)
	if p.halted {
		return
	}
	_ = n.store.Close() // it has nothing to write
	n.store = checkpoint.New(n, n, actors.NoMetrics)
	p.handle = n.group("g").handle
	p.do("open", func() error { return p.continueFrom(p.handle.Last()) })
	p.written = nil
	p.do("discard", p.handle.Discard)
	p.do("import", func() error {
		return p.continueFrom(p.handle.Import(checkpoint.Checkpoint{Ref: &p.ref}, p, bytes.NewReader(nil)))
	})
}

func TestShortageAtEveryOperationIsNoDamage(t *testing.T) {
	faults.Each(t, await.ScaleLong(29, 1), func(t *testing.T, fault *faults.Fault) {
		root := memoryDir(t)
		n := openNode(t, filepath.Join(root, "snapshots", "states"))
		n.Shrink()
		n.store.LowerLimits(&lowered.Limits{lowered.ScrubInterval: int64(3 * time.Second)})
		p := &patient{group: n.group("g"), fault: fault}
		fault.Arm(root)
		p.live()
		fault.Disarm()
		if !p.halted {
			p.write(0, 8, 0)
			p.write(0, 1, 10)
			if n.tend(70 * time.Second); n.size("*") > 1000 || p.halted {
				t.Errorf("after the shortage, one record takes %d bytes: %v", n.size("*"), p.handle.Err())
			}
		}
		_ = n.store.Close() // it has nothing to write
		if got := recordsAfterRestart(t, n.dir); !bytes.Equal(got, snapshotOf(p.written)) && !bytes.Equal(got, snapshotOf(p.model)) {
			t.Error("a restart finds neither the last checkpoint nor the next one")
		}
	})
}

func TestFailedSyncOfNamesIsNotRepeated(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("directories aren't synced")
	}
	n, syncs := newNode(t), 0
	g := n.group("g")
	g.set(0, 10, 10)
	defer filesystem.Intercept(func(op, path string) error {
		if op != "sync" || path != n.dir {
			return nil
		}
		syncs++
		return syscall.ENOSPC
	})()
	for range 2 {
		if err := g.commit(); err == nil || errors.Is(err, checkpoint.ErrPostponed) || syncs != 1 {
			t.Fatalf("after %d syncs: %v", syncs, err)
		}
		n.tend(time.Minute)
	}
}
