package node_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	smallDiskBytes = 256 << 20
	fileBytes      = 200_000
)

// files has keys that get a size, are deleted by an empty message, and answer with the size before.
var files = ringactor.Durable("file", func(t *ringactor.Turn, file *wrapperspb.BytesValue, message proto.Message) (proto.Message, error) {
	before := wrapperspb.Int64(int64(len(file.GetValue())))
	switch m := message.(type) {
	case *wrapperspb.Int64Value:
		file.Value = binary.AppendVarint(nil, t.Time().UnixNano())
		file.Value = append(file.Value, make([]byte, int(m.GetValue())-len(file.Value))...)
	case *emptypb.Empty:
		t.Delete()
	}
	return before, nil
}, ringactor.Partitions(4), ringactor.Replicas(1))

// mountSmallDisk gives the first node a file system of its own, and returns its data directory.
func (f *fleet) mountSmallDisk(bytes int) string {
	dir := f.dataDir(0)
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", bytes)); err != nil {
		f.t.Skipf("mounting a small file system needs root: %v", err)
	}
	f.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	f.certify(1, dir)
	return dir
}

// smallDisk is a node whose budget for state is larger than its disk.
type smallDisk struct {
	*node.Node
	t   *testing.T
	dir string
}

func startOnSmallDisk(t *testing.T) smallDisk {
	await.Long(t)
	f := newFleet(t, 1)
	dir := f.mountSmallDisk(smallDiskBytes)
	cfg := f.config(0)
	cfg.Budget.StateMiB = 1024
	n, err := f.tryStart(cfg, node.WithKinds(files))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	return smallDisk{n, t, dir}
}

func (d smallDisk) ask(key int, message proto.Message) (int64, error) {
	size, err := ringactor.Request[*wrapperspb.Int64Value](d.t.Context(), d.Node, files, fmt.Sprint(key), message)
	return size.GetValue(), err
}

func (d smallDisk) free() int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &s); err != nil {
		d.t.Fatal(err)
	}
	return int64(s.Bavail) * s.Bsize
}

// fill adds keys from first on until one is refused, and returns that.
func (d smallDisk) fill(first int) int {
	for key := first; ; key++ {
		if _, err := d.ask(key, wrapperspb.Int64(fileBytes)); errors.Is(err, ringactor.ErrOverBudget) {
			return key
		} else if err != nil {
			d.t.Fatalf("key %d, with %d bytes free: got %v, want %v", key, d.free(), err, ringactor.ErrOverBudget)
		}
	}
}

func (d smallDisk) delete(keys int) {
	for key := range keys {
		if size, err := d.ask(key, &emptypb.Empty{}); err != nil || size != fileBytes {
			d.t.Fatalf("delete key %d of %d, with %d bytes free: it had %d bytes: %v", key, keys, d.free(), size, err)
		}
	}
}

// awaitRoom waits until so many bytes are free, and the node takes a new key.
func (d smallDisk) awaitRoom(bytes int64) {
	until(d.t, "the space is back", 2*time.Minute, func() error {
		if free := d.free(); free < bytes {
			return fmt.Errorf("%d bytes are free, want %d", free, bytes)
		}
		_, err := d.ask(0, wrapperspb.Int64(fileBytes))
		return err
	})
}

func TestStateThatFillsItsDiskCanBeDeleted(t *testing.T) {
	t.Parallel()
	d := startOnSmallDisk(t)
	keys := d.fill(0)
	if keys*fileBytes < smallDiskBytes/4 {
		t.Fatalf("only %d keys fit", keys)
	}
	free := d.free()
	d.delete(keys)
	d.awaitRoom(free + int64(keys)*fileBytes)
}

func TestOverwritesGoOnWhileTheDiskIsNearlyFull(t *testing.T) {
	t.Parallel()
	d := startOnSmallDisk(t)
	const keys, left = 500, 36 << 20
	r := rand.New(rand.NewPCG(1, 1))
	writeAll := func() {
		for _, key := range r.Perm(keys) {
			if _, err := d.ask(key, wrapperspb.Int64(fileBytes)); err != nil {
				t.Fatalf("key %d, with %d bytes free: %v", key, d.free(), err)
			}
		}
	}
	writeAll()
	if err := os.WriteFile(filepath.Join(d.dir, "other"), make([]byte, max(d.free()-left, 0)), 0o600); err != nil {
		t.Fatal(err)
	}
	writeAll()
	d.delete(keys * 87 / 100)
	d.awaitRoom(left + keys*fileBytes/2)
}

func TestStateCanBeDeletedFromADiskThatOthersFilled(t *testing.T) {
	t.Parallel()
	d := startOnSmallDisk(t)
	const keys = 200
	for key := range keys {
		if _, err := d.ask(key, wrapperspb.Int64(fileBytes)); err != nil {
			t.Fatal(err)
		}
	}
	little := filepath.Join(d.dir, "little")
	if err := os.WriteFile(little, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	takeRest := func(name int) {
		if err := os.WriteFile(filepath.Join(d.dir, fmt.Sprint("much", name)), make([]byte, smallDiskBytes), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk is not full: %v", err)
		}
	}
	takeRest(0)
	filled := d.fill(keys)
	for key := 1; ; key++ { // not even the same size fits for ever
		if key%(2*keys) == 0 { // the node has made room by shortening its logs
			takeRest(key)
		}
		if _, err := d.ask(key%keys, wrapperspb.Int64(fileBytes)); errors.Is(err, ringactor.ErrOverBudget) {
			break
		} else if err != nil || key > 20*keys {
			t.Fatalf("update %d: got %v, want %v", key, err, ringactor.ErrOverBudget)
		}
	}
	d.delete(filled)
	if err := os.Remove(little); err != nil { // smaller files are copies
		t.Fatal(err)
	}
	d.awaitRoom(keys * fileBytes * 3 / 4)
}
