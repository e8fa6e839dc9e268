package segments

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestUnreadableEndIsSetAsideOnlyBesideAnotherCopy(t *testing.T) {
	source, d := twoCopies(t)
	f := d.files[source.segments.active().name]
	f.unreadable = 9000
	f.visible = f.visible[:3*blockSize]
	if _, err := d.storage().Open(t.Context(), topic.Host{Node: 1}, testKey, 2); !errors.Is(err, syscall.EIO) || len(d.asides()) > 0 {
		t.Fatalf("Open = %v, and leaves %v", err, d.names())
	}
	if _, err := d.storage().Open(WithOtherCopy(t.Context()), topic.Host{Node: 1}, testKey, 2); err == nil || !strings.Contains(err.Error(), asideSuffix) {
		t.Fatalf("Open = %v, and leaves %v", err, d.names())
	}
	expectRanges(t, open(t, d.storage(), 2), 2, "0-45")
}

func TestRealFileIsRenewed(t *testing.T) {
	opened, err := InDirectory("events").Open(t.Context(), topic.Host{Node: 1, DataDir: t.TempDir()}, testKey, 1)
	must(t, err)
	defer opened.Close()
	l := opened.(*log)
	fill(t, l, 1, 20, 1000)
	file := l.files.volume.describe(testHead)
	before, err := os.Stat(file)
	must(t, err)
	failures := 1 + blockTries // so the first block is bad
	defer filesystem.Intercept(func(op, path string) error {
		if op != "read" || path != file || failures == 0 {
			return nil
		}
		failures--
		return syscall.EIO
	})()
	must(t, l.use(func() error { return l.files.renew(WithOtherCopy(t.Context()), testHead, 0, l.head.encode()) }))
	fill(t, l, 1, 1, 1000)
	expectRanges(t, l, 1, "3-21")
	if aside, err := os.Stat(l.files.volume.describe(l.files.asideName(0))); err != nil || aside.Size() != before.Size() {
		t.Errorf("the old file is %v; error %v", aside, err)
	}
}
