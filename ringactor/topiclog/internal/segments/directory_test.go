package segments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func openAt(t testing.TB, s storage.Storage, host topic.Host, partition uint32, newID topic.ID) *log {
	t.Helper()
	key := testKey
	key.Partition = partition
	l, err := s.Open(t.Context(), host, key, newID)
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l.(*log)
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got the error %v, want one with %q", err, want)
	}
}

func TestAbsoluteDirectoryKeepsNodesApart(t *testing.T) {
	dir := t.TempDir()
	s := InDirectory(dir)
	for node := range uint64(2) {
		if l := openAt(t, s, topic.Host{Node: node + 1, DataDir: t.TempDir()}, 7, topic.ID(node+1)); l.ID() != topic.ID(node+1) {
			t.Errorf("node %d has the log %d", node+1, l.ID())
		}
	}
	_, err := os.Stat(filepath.Join(dir, "node-2", testHead))
	must(t, err)
	_, err = s.List(t.Context(), topic.Host{Node: 1, DataDir: t.TempDir()})
	expectError(t, err, "a directory of its own")
	_, err = InDirectory("events").List(t.Context(), topic.Host{Node: 1})
	expectError(t, err, "FilesOn")
}

func TestDiskThatIsAwayDoesNotLookEmpty(t *testing.T) {
	for _, dir := range []string{"events", filepath.Join("disk", "events"), t.TempDir()} {
		host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory(dir)
		must(t, openAt(t, s, host, 7, 1).Close())
		mount := dir
		if !filepath.IsAbs(dir) {
			mount = filepath.Join(host.DataDir, strings.Split(filepath.ToSlash(dir), "/")[0])
		}
		away := filepath.Join(t.TempDir(), "away")
		must(t, errors.Join(os.Rename(mount, away), os.Mkdir(mount, 0o700)))
		_, err := s.List(t.Context(), host)
		expectError(t, err, "mount its disk")
		_, err = s.Open(t.Context(), host, testKey, 2)
		expectError(t, err, "mount its disk")

		must(t, errors.Join(os.Remove(mount), os.Rename(away, mount)))
		l := openAt(t, s, host, 7, 3)
		if must(t, l.Close()); l.ID() != 1 {
			t.Errorf("%s: the log has the id %d after its disk has returned", dir, l.ID())
		}

		must(t, os.RemoveAll(mount))
		if filepath.IsAbs(dir) { // the operator has to say that it is gone
			reminders, _ := filepath.Glob(filepath.Join(host.DataDir, "logs-*.path"))
			_, err = s.List(t.Context(), host)
			expectError(t, err, "delete "+reminders[0])
			must(t, os.Remove(reminders[0]))
		}
		if keys, err := s.List(t.Context(), host); err != nil || len(keys) > 0 {
			t.Errorf("%s: after it was deleted, List = %v, %v", dir, keys, err)
		}
	}
}

func TestAbandonedLogNeverWritesAfterItsSuccessorHasOpened(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		old := openAt(t, InDirectory("events"), host, 7, 1)
		fill(t, old, 1, 1, 10)
		var hangs atomic.Bool
		release, appended, opened := make(chan struct{}), make(chan error), make(chan storage.Log, 1)
		defer filesystem.Intercept(func(op, _ string) error {
			if op == "write" && hangs.Swap(false) {
				<-release
			}
			return nil
		})()
		hangs.Store(true)
		go func() { appended <- old.Append(t.Context(), []storage.Batch{batchAt(1, 10)}) }()
		synctest.Wait()
		go func() {
			l, _ := InDirectory("events").Open(t.Context(), host, testKey, 2)
			opened <- l
		}()
		if synctest.Wait(); len(opened) > 0 {
			t.Fatal("the successor has opened during a write")
		}
		close(release)
		must(t, <-appended)
		l := <-opened
		defer l.Close()
		fill(t, l, 1, 1, 20)

		expectError(t, old.Append(t.Context(), []storage.Batch{batchAt(2, 99)}), "opened again")
		abandoned, cancel := context.WithCancel(t.Context())
		cancel()
		expectError(t, InDirectory("events").Drop(abandoned, host, testKey), "canceled")
		must(t, old.Close())
		if end, err := readFrom(t, l, 0, 1000); end != 3 || err != nil || l.ID() != 1 {
			t.Errorf("the successor has id %d up to %d; error %v", l.ID(), end, err)
		}
	})
}

// A node that stops cancels its jobs, while thousands of logs that close take all of the directory's calls.
func TestStopDuringAWriteLeavesNoJournal(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		s := InDirectory("events").(*store)
		s.journal.minConcurrent = 1
		l := openAt(t, s, host, 0, 1)
		l.UseJournal(new(tally))
		fill(t, l, 5, 1, 20)
		journal := filepath.Join(host.DataDir, "events", journalName)
		_, err := os.Stat(journal)
		must(t, err)

		calls := l.files.files.(*session).dir.calls
		for range maxCalls {
			calls <- struct{}{}
		}
		stopping, cancel := context.WithCancel(t.Context())
		cancel()
		appended := make(chan error, 1)
		go func() { appended <- l.Append(stopping, []storage.Batch{batchAt(5, 20)}) }()
		synctest.Wait()
		for range maxCalls {
			<-calls
		}
		err = <-appended
		must(t, l.Close())
		if isLeft, _ := exists(journal); isLeft {
			t.Errorf("the journal is left; the append returned %v", err)
		}
	})
}

func TestLinksToOneDirectoryShareItsJournal(t *testing.T) {
	host, disk := topic.Host{Node: 1, DataDir: t.TempDir()}, t.TempDir()
	var logs []*log
	for i, name := range []string{"orders", "clicks"} {
		if err := os.Symlink(disk, filepath.Join(host.DataDir, name)); err != nil {
			t.Skipf("this system doesn't let us make links: %v", err)
		}
		s := InDirectory(name).(*store)
		s.journal.minConcurrent = 1
		l := openAt(t, s, host, uint32(i), topic.ID(i+1))
		l.UseJournal(new(tally))
		fill(t, l, 5, 1, 20)
		logs = append(logs, l)
	}
	crashed := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(crashed.DataDir, "events"), os.DirFS(disk)))
	for i, before := range logs {
		l := openAt(t, InDirectory("events"), crashed, uint32(i), 9)
		if !before.sharing.isMember() || before.sharing.journal != logs[0].sharing.journal || l.ID() != before.ID() || intactRanges(t, l) != "0-5" {
			t.Errorf("log %d has id %d with %s; it relied on a journal: %t", i, l.ID(), intactRanges(t, l), before.sharing.isMember())
		}
	}
}

func TestIdleLogIsSealed(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		fill(t, openAt(t, InDirectory("events"), host, 7, 1), 1, 2, 20)
		<-time.After(2 * sealDelay)
		must(t, os.Truncate(filepath.Join(host.DataDir, "events", testHead), headSize+100))
		if l := openAt(t, InDirectory("events"), host, 7, 2); l.ID() != 2 || l.frames.tail.end.Offset != 1 {
			t.Errorf("a log that has lost its last write has id %d up to %v", l.ID(), l.frames.tail.end)
		}
	})
}

func TestRetentionWorksOnAFullDisk(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	l := openAt(t, InDirectory("events"), host, 7, 1)
	fill(t, l, 1, 100, 1000)
	stop := filesystem.Intercept(func(op, name string) error {
		if op == "write" && strings.HasSuffix(name, segmentSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	defer stop()
	for _, offset := range []uint64{90, 99} {
		last := batchAt(offset, 0)
		must(t, l.TruncateStart(t.Context(), last.End()))
		if end, err := readFrom(t, l, offset+1, 1000); end != 100 || err != nil {
			t.Errorf("reading ends at %d with %v", end, err)
		}
	}
	names, err := l.files.list(t.Context())
	if size, _ := l.files.size(t.Context(), testHead); err != nil || len(names) != 2 || size != headSize {
		t.Errorf("the log has the files %v, and its head %d bytes; error %v", names, size, err)
	}
}

func TestOpenFilesAreBounded(t *testing.T) {
	host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory("events")
	logs := []*log{openAt(t, s, host, 0, 1)}
	d := logs[0].files.files.(*session).dir
	d.maxOpen = 4
	for p := range uint32(15) {
		logs = append(logs, openAt(t, s, host, p+1, 1))
	}
	var group sync.WaitGroup
	for _, l := range logs {
		group.Go(func() {
			for offset := range uint64(3) {
				if err := errors.Join(l.Append(t.Context(), []storage.Batch{batchAt(offset, 10)}), l.Sync(t.Context())); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	for p := range uint32(16) {
		logs[p] = openAt(t, s, host, p, 2)
		if end, err := readFrom(t, logs[p], 0, 100); end != 3 || err != nil {
			t.Errorf("partition %d ends at %d; error %v", p, end, err)
		}
	}
	if d.mu.Lock(); d.open.Len() > d.maxOpen {
		t.Errorf("%d files are open", d.open.Len())
	}
	d.mu.Unlock()

	// The owner of a file learns of a sync that has failed when the file was closed for another.
	must(t, logs[0].Append(t.Context(), []storage.Batch{batchAt(3, 10)}))
	stop := filesystem.Intercept(func(op, _ string) error { return map[string]error{"sync": syscall.EIO}[op] })
	for _, l := range logs[1:] {
		_, err := readFrom(t, l, 0, 100)
		must(t, err)
	}
	stop()
	if err := logs[0].Sync(t.Context()); !errors.Is(err, syscall.EIO) {
		t.Errorf("Sync = %v", err)
	}
}

func TestConcurrentPartitionsShareAFolder(t *testing.T) {
	host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory("events")
	var group sync.WaitGroup
	for p := range uint32(3) {
		group.Go(func() {
			key := topic.Key{Topic: "Orders", TopicID: testKey.TopicID, Partition: p}
			for range await.Scale(3, 30) {
				l, err := s.Open(t.Context(), host, key, 1)
				if err == nil {
					_, err = s.List(t.Context(), host)
					err = errors.Join(err, l.Close(), s.Drop(t.Context(), host, key))
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
}

func BenchmarkAppendAndSync(b *testing.B) {
	for _, count := range []int{1, 64, 512} {
		b.Run(fmt.Sprint(count, " events of 1 KiB"), func(b *testing.B) {
			l := openAt(b, InDirectory("events"), topic.Host{DataDir: b.TempDir()}, 0, 1)
			batches := []storage.Batch{{Epoch: 1}}
			for range count {
				batches[0].Events = append(batches[0].Events, make([]byte, 1<<10))
			}
			b.SetBytes(int64(count) << 10)
			b.ReportAllocs()
			for ; b.Loop(); batches[0].Offset += uint64(count) {
				must(b, errors.Join(l.Append(b.Context(), batches), l.Sync(b.Context())))
			}
		})
	}
}
