package segments

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Stored names. The sentinel shows that a directory is the one with the logs, and the reminder in the data directory that there is one.
const (
	sentinelName   = ".rivven-logs"
	reminderFormat = "logs-%08x.path"
)

const (
	// maxCalls limits the threads that wait for one node's disk.
	maxCalls = 256
	// maxFolders limits the folders that are remembered as durable.
	maxFolders = 4096
	// maxReplays limits the logs into which the journal is replayed at once.
	maxReplays = 16
)

// InDirectory returns a storage in real files.
func InDirectory(dir string) storage.Storage {
	o := options{
		segmentBytes: 64 << 20, checkpointBytes: 4 << 20, snapshotBytes: 4 << 20, slackBytes: 64 << 10, lingerBytes: 4 << 20, places: 32 << 10,
		outlineBytes: blockSize,
		salt:         func(topic.ID) uint64 { return rand.Uint64() | 1 }, // a producer can't guess it, and so can't forge a frame
		later:        func(delay time.Duration, f func()) { time.AfterFunc(delay, f) },

		journal: journalOptions{
			size: 8 << 20, minSize: 2 << 20, maxSize: maxJournal, block: blockSize, smallWrite: SmallWrite,
			minConcurrent: 3, minWritesPerLap: 4, writesPerLap: 32, reviewEvery: 256,
			keptBytes: 32 << 20, backoff: 10_000,
		},
	}
	return newStore(o, func(host topic.Host) (volume, error) { return newLocation(dir, host) })
}

// location is a volume in a real directory.
type location struct {
	dir     string // as the app has named it
	root    string // absolute
	dataDir string
}

func newLocation(dir string, host topic.Host) (_ location, err error) {
	l := location{dir: dir, root: filepath.Join(dir, fmt.Sprint("node-", host.Node))}
	if host.DataDir != "" {
		if l.dataDir, err = filepath.Abs(host.DataDir); err != nil {
			return l, err
		}
	}
	switch {
	case filepath.IsAbs(dir):
	case filepath.Clean(dir) == ".":
		return l, errors.New(`the logs need a directory of their own, such as "events"`)
	case l.dataDir == "":
		return l, fmt.Errorf("node %d has no data directory for the logs in %q: in a simulation, use topiclog.FilesOn", host.Node, dir)
	default:
		l.root = filepath.Join(l.dataDir, dir)
	}
	return l, nil
}

func (l location) describe(name string) string {
	return filepath.Join(l.root, filepath.FromSlash(name))
}

func (l location) room(system *actor.ActorSystem) *room.Disk {
	return room.ForLogs(system, l.root, nil)
}

func (location) hold(system *actor.ActorSystem) func() { return lifetime.HoldFiles(system) }

func (l location) journal(o journalOptions) (*journal, func(), error) {
	d, err := l.acquire()
	if err != nil {
		return nil, nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.shared == nil {
		d.shared = newJournal(o, goroutines{}, l)
	}
	return d.shared, d.release, nil
}

// goroutines is the taskRunner of a real journal.
type goroutines struct{}

func (goroutines) newLatch() latch { return make(channelLatch) }

func (goroutines) each(n int, f func(int)) {
	var workers sync.WaitGroup
	for first := range min(n, maxReplays) {
		workers.Go(func() {
			for i := first; i < n; i += maxReplays {
				f(i)
			}
		})
	}
	workers.Wait()
}

func (goroutines) yield() { runtime.Gosched() }

type channelLatch chan struct{}

func (c channelLatch) open() { close(c) }

func (c channelLatch) wait(context.Context) error {
	<-c
	return nil
}

func (l location) list(context.Context) ([]string, error) {
	d, err := l.acquire()
	if err != nil {
		return nil, err
	}
	defer d.release()
	if err := d.prepare(true); err != nil {
		return nil, err
	}
	return l.walk(nil, ".", 2)
}

// walk adds the files in a folder to names, and those in some levels below it.
func (l location) walk(names []string, folder string, depth int) ([]string, error) {
	entries, err := filesystem.ReadDir(l.describe(folder))
	if err != nil && folder != "." {
		return names, unlessMissing(err) // its last log has just been dropped
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		name, isDir := path.Join(folder, entries[i].Name()), entries[i].IsDir()
		if entries[i].Type()&fs.ModeSymlink != 0 {
			info, err := filesystem.Stat(l.describe(name))
			if err != nil {
				return nil, fmt.Errorf("a link leads nowhere, as if a disk weren't mounted: %w", err)
			}
			isDir = info.IsDir()
		}
		if !isDir {
			names = append(names, name)
		} else if depth > 0 && !isSystemFolder(entries[i]) {
			names, err = l.walk(names, name, depth-1)
		}
	}
	return names, err
}

// isSystemFolder recognizes what operating systems add to a disk, and may not let us read.
func isSystemFolder(e fs.DirEntry) bool {
	return e.Name() == "lost+found" || strings.HasPrefix(e.Name(), ".") || strings.ContainsAny(e.Name(), " $")
}

// directories has those that are in use, by their roots without links. It belongs to the process and not to a store, because
// a node that is restarted within the process may come with a new store, while a call of the old one still hangs.
var directories = struct {
	sync.Mutex
	byRoot map[string]*directory
}{byRoot: map[string]*directory{}}

// directory is what the open logs of one node share.
type directory struct {
	location
	key   string        // in directories
	users int           // guarded by directories
	calls chan struct{} // a semaphore for the calls that wait for the disk

	// setup serializes prepare. ready means that it has succeeded, and lock keeps other processes out of a directory that
	// was given by an absolute path.
	setup sync.Mutex
	ready bool
	lock  *os.File

	// folders keeps the removal of an empty folder apart from the creation of a file in it.
	folders sync.RWMutex

	mu       sync.Mutex
	sessions map[string]*session // by prefix
	durable  map[string]bool     // folders
	open     list.List           // of *descriptor, the most recently used first
	maxOpen  int
	shared   *journal
}

// withoutLinks resolves the links in the part of a path that exists. Two paths to one directory must share its journal.
func withoutLinks(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	if parent := filepath.Dir(name); parent != name {
		return filepath.Join(withoutLinks(parent), filepath.Base(name))
	}
	return name
}

func (l location) acquire() (*directory, error) {
	key := withoutLinks(l.root)
	directories.Lock()
	defer directories.Unlock()
	d := directories.byRoot[key]
	if d == nil {
		maxOpen := max(4, filesystem.ShareDescriptors().Logs)
		d = &directory{
			location: l, key: key, maxOpen: maxOpen, calls: make(chan struct{}, min(maxCalls, maxOpen/2)),
			sessions: map[string]*session{}, durable: map[string]bool{},
		}
		directories.byRoot[key] = d
	}
	if d.dataDir != l.dataDir {
		return nil, fmt.Errorf("%s has the logs of the node in %s: give each cluster a directory of its own", l.root, d.dataDir)
	}
	d.users++
	return d, nil
}

func (d *directory) release() {
	directories.Lock()
	defer directories.Unlock()
	d.users--
	if d.users == 0 {
		delete(directories.byRoot, d.key)
		if d.lock != nil {
			_ = d.lock.Close() // nothing was written to it
		}
	}
}

// prepare creates the directory, unless its disk seems to be missing.
func (d *directory) prepare(again bool) error {
	d.setup.Lock()
	defer d.setup.Unlock()
	if d.ready && !again {
		return nil
	}
	sentinel := d.describe(sentinelName)
	reminder := filepath.Join(d.dataDir, fmt.Sprintf(reminderFormat, crc32.ChecksumIEEE([]byte(filepath.ToSlash(filepath.Clean(d.dir))))))
	hasSentinel, err := exists(sentinel)
	reminded := false
	if err == nil && d.dataDir != "" {
		reminded, err = exists(reminder)
	}
	if err == nil && !hasSentinel {
		if reminded && d.seemsUnmounted() {
			return fmt.Errorf("%s is empty, although this node has kept logs there: mount its disk, or delete %s if the logs are lost", d.root, reminder)
		}
		err = writeDurably(sentinel, "")
	}
	if err == nil && !reminded && d.dataDir != "" {
		err = writeDurably(reminder, d.dir+"\n")
	}
	if err == nil && d.lock == nil && filepath.IsAbs(d.dir) { // the data directory has a lock of its own
		if d.lock, err = filesystem.Lock(sentinel); errors.Is(err, filesystem.ErrLocked) {
			err = fmt.Errorf("another process keeps its logs in %s: give each cluster a directory of its own", d.root)
		}
	}
	d.ready = err == nil
	return err
}

func exists(name string) (bool, error) {
	_, err := filesystem.Stat(name)
	return err == nil, unlessMissing(err)
}

// seemsUnmounted is asked if the sentinel is gone. A mount point or a link stays when its disk is away, so a folder that
// has vanished from the data directory was deleted.
func (d *directory) seemsUnmounted() bool {
	if filepath.IsLocal(d.dir) {
		top, _, _ := strings.Cut(filepath.ToSlash(filepath.Clean(d.dir)), "/")
		if _, err := os.Lstat(filepath.Join(d.dataDir, top)); errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	entries, _ := filesystem.ReadDir(d.root) // what can't be read counts as empty
	return !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && !isSystemFolder(e) })
}

// writeDurably creates a small file, and the folders above it.
func writeDurably(name, content string) error {
	top := filepath.Dir(name)
	for found, _ := exists(top); !found && top != filepath.Dir(top); found, _ = exists(top) {
		top = filepath.Dir(top)
	}
	if err := makeFolder(filepath.Dir(name), top); err != nil {
		return err
	}
	f, err := filesystem.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = filesystem.WriteAt(f, []byte(content), 0)
	return errors.Join(err, f.Close(), filesystem.SyncDir(filepath.Dir(name)))
}

// makeFolder durably creates the folders from below top down to folder.
func makeFolder(folder, top string) error {
	err := filesystem.MkdirAll(folder, 0o700)
	for ; err == nil && folder != top; folder = filepath.Dir(folder) {
		err = filesystem.SyncDir(filepath.Dir(folder))
	}
	return err
}

// inFolder calls create while a folder durably exists.
func (d *directory) inFolder(folder string, create func() error) error {
	d.folders.RLock()
	defer d.folders.RUnlock()
	d.mu.Lock()
	known := d.durable[folder]
	d.mu.Unlock()
	if known {
		if err := create(); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := d.prepare(true); err != nil {
		return err
	}
	if err := makeFolder(folder, d.root); err != nil {
		return err
	}
	d.mu.Lock()
	if len(d.durable) >= maxFolders {
		clear(d.durable)
	}
	d.durable[folder] = true
	d.mu.Unlock()
	return create()
}

// removeFolder deletes a folder and those above it, as far as they are empty. That needn't be durable.
func (d *directory) removeFolder(folder string) {
	d.folders.Lock()
	defer d.folders.Unlock()
	for ; folder != d.root; folder = filepath.Dir(folder) {
		if info, err := os.Lstat(folder); err != nil || !info.IsDir() || filesystem.Remove(folder) != nil {
			return
		}
		d.mu.Lock()
		delete(d.durable, folder)
		d.mu.Unlock()
	}
}

// syncRemoval makes it durable that a file is gone from a folder, which may itself be gone by now.
func (d *directory) syncRemoval(folder string) error {
	err := filesystem.SyncDir(folder)
	if errors.Is(err, fs.ErrNotExist) && folder != d.root {
		return d.syncRemoval(filepath.Dir(folder))
	}
	return err
}
