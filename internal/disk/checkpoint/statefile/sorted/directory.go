package sorted

import (
	"container/list"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Stored format: a manifest is named STEM.state, and a segment STEM.NUMBER.seg. See [Directory.Stem].
const (
	manifestSuffix = ".state"
	segmentSuffix  = ".seg"
	tempSuffix     = ".tmp"
)

// sizes are no part of the format.
type sizes struct {
	leaf      int    // bytes at which a leaf ends
	branch    int    // leaves of a branch
	segment   uint64 // bytes at which a segment ends
	least     uint64 // the same on a disk that is nearly full
	trifle    uint64 // bytes that are not worth the syncs of a merge
	openFiles int    // of all groups
	stretch   int    // tombstones in a row that are worth remembering
}

var (
	usualSizes = sizes{leaf: 2 << 10, branch: 64, segment: 16 << 20, least: 1 << 20, trifle: 256 << 10, stretch: 16}
	tinySizes  = sizes{leaf: 100, branch: 3, segment: 4 << 10, least: 2 << 10, trifle: 256, openFiles: 16, stretch: 2}
)

// Directory has the files of all groups of a node. It is safe for concurrent use.
type Directory struct {
	path      string
	cache     *Cache
	sizes     sizes
	synced    func(path string)
	openFiles actors.Gauge
	merged    actors.Counter
	merges    actors.Counter
	slowed    actors.Counter

	number   atomic.Uint64 // of the last segment
	inDoubt  atomic.Bool   // a manifest may have a name that a power failure would undo
	promised atomic.Uint64 // the room that the merges in progress may need, which no other may count on

	stems stems

	mu     sync.Mutex
	listed map[string][]*segmentFile // by group: the files that its manifest may refer to
	opened list.List                 // of *segmentFile
	litter []string                  // paths that a shortage has kept from being removed
}

// OpenDirectory reads the names in a directory, which is created with its first file. It removes
// temporary files, and those of the groups that aren't known.
func OpenDirectory(path string, isKnown func(group string) bool, cache *Cache, m actors.Metrics) (*Directory, error) {
	d := &Directory{
		path: path, cache: cache, sizes: usualSizes, synced: func(string) {}, listed: map[string][]*segmentFile{},
		stems:     stems{byGroup: map[string]string{}, users: map[string]int{}},
		openFiles: m.Gauge("rivven_state_open_files", "Segments of state files that are open."),
		merged:    m.Counter("rivven_state_merged_bytes_total", "Bytes that merges of state files have written."),
		merges:    m.Counter("rivven_state_compactions_total", "Merges of state files that have ended."),
		slowed:    m.Counter("rivven_state_checkpoints_slowed_total", "Checkpoints that had to wait for merges."),
	}
	d.sizes.openFiles = filesystem.ShareDescriptors().Segments
	entries, err := filesystem.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var unused []string
	for _, e := range entries {
		stem, isManifest := strings.CutSuffix(e.Name(), manifestSuffix)
		if group := groupOf(stem); isManifest && isKnown(group) {
			d.KeepStem(group, stem)
			d.listed[group] = nil
		} else if isManifest || strings.HasSuffix(e.Name(), tempSuffix) {
			unused = append(unused, e.Name())
		}
	}
	for _, e := range entries {
		name, isSegment := ParseName(e.Name(), segmentSuffix)
		if isSegment && d.Has(name.Group) {
			d.number.Store(max(d.number.Load(), name.Number))
			d.listed[name.Group] = append(d.listed[name.Group], d.heldFile(name.Stem, name.Number))
		} else if isSegment {
			unused = append(unused, e.Name())
		}
	}
	d.inDoubt.Store(len(entries) > 0) // the last process may have ended before a sync
	err = d.endDoubt()
	for i := 0; i < len(unused) && err == nil; i++ {
		err = filesystem.Remove(filepath.Join(path, unused[i]))
	}
	return d, err
}

// endDoubt makes the names durable that were read from the directory.
func (d *Directory) endDoubt() error {
	if !d.inDoubt.Load() {
		return nil
	}
	if err := d.SyncNames(); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EINVAL) { // tools read mounted images
		return err
	}
	d.inDoubt.Store(false)
	return nil
}

// Shrink makes all sizes so small that a test with a few records has many blocks, segments and merges.
// It must be called before the directory is used.
func (d *Directory) Shrink() { d.sizes = tinySizes }

// ObserveSyncs lets f see each file and directory that was just synced. It must be called before the
// directory is used.
func (d *Directory) ObserveSyncs(f func(path string)) { d.synced = f }

// Has reports whether a group has a manifest.
func (d *Directory) Has(group string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, has := d.listed[group]
	return has
}

// Remove removes the files of a group that isn't open. Segments stay for as long as they are pinned.
func (d *Directory) Remove(group string) error {
	if !d.Has(group) {
		d.stems.release(group)
		return nil
	}
	if err := d.RemoveDurably(d.manifestPath(group)); err != nil {
		return err
	}
	d.stems.release(group)
	d.list(group, nil)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.listed, group)
	return nil
}

func (d *Directory) manifestPath(group string) string {
	return filepath.Join(d.path, d.Stem(group)+manifestSuffix)
}

func (d *Directory) filesOf(group string) []*segmentFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.listed[group]
}

// list holds files for a group's manifest, in place of those before.
func (d *Directory) list(group string, files []*segmentFile) {
	for _, f := range files {
		f.hold()
	}
	d.mu.Lock()
	before := d.listed[group]
	d.listed[group] = files
	d.mu.Unlock()
	for _, f := range before {
		f.release()
	}
}

func (d *Directory) heldFile(stem string, number uint64) *segmentFile {
	f := &segmentFile{dir: d, stem: stem, number: number}
	f.hold()
	return f
}

func (d *Directory) createSegment(group string) (*segmentFile, *os.File, error) {
	if err := filesystem.MkdirAll(d.path, 0o700); err != nil {
		return nil, nil, err
	}
	f := d.heldFile(d.Stem(group), d.number.Add(1))
	f.unsynced.Store(true)
	file, err := filesystem.OpenFile(f.path(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	return f, file, err
}

// CreateTemp creates a file that the next start removes.
func (d *Directory) CreateTemp() (*os.File, error) {
	if err := filesystem.MkdirAll(d.path, 0o700); err != nil {
		return nil, err
	}
	return filesystem.CreateTemp(d.path, "*"+tempSuffix)
}

// SyncFile makes the content of a new file durable, which must be thrown away after an error.
// It opens it for writing, because Windows syncs no other.
func (d *Directory) SyncFile(path string) error {
	f, err := filesystem.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err = errors.Join(filesystem.SyncNew(f), f.Close()); err == nil {
		d.synced(path)
	}
	return err
}

// SyncNames makes the names in the directory durable.
func (d *Directory) SyncNames() error { return d.changeNames(func() error { return nil }) }

// RenameDurably renames a file. After an error it has its old name, unless the error wraps
// [filesystem.ErrInDoubt].
func (d *Directory) RenameDurably(from, to string) error {
	return d.changeNames(func() error { return filesystem.Rename(from, to) })
}

// RemoveDurably removes a file if it exists. Its errors are like those of RenameDurably.
func (d *Directory) RemoveDurably(path string) error {
	return d.changeNames(func() error {
		if err := filesystem.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

func (d *Directory) changeNames(change func() error) error {
	err := filesystem.ChangeDir(d.path, change)
	if err == nil {
		d.synced(d.path)
	}
	return err
}

// Discard removes a file that nothing refers to, and whose name is never used again. After a shortage
// [Directory.Sweep] removes it, and after any other error the next start.
func (d *Directory) Discard(path string) {
	if filesystem.IsShortage(filesystem.Remove(path)) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.litter = append(d.litter, path)
	}
}

// Sweep tries again to remove the files that Discard had to leave.
func (d *Directory) Sweep() {
	d.mu.Lock()
	litter := d.litter
	d.litter = nil
	d.mu.Unlock()
	for _, path := range litter {
		d.Discard(path)
	}
}

// SyncParents makes the directory itself durable, and the one above it. Both may be new or missing.
func (d *Directory) SyncParents() error {
	if err := filesystem.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	parent := filepath.Dir(d.path)
	return errors.Join(filesystem.SyncDir(parent), filesystem.SyncDir(filepath.Dir(parent)))
}
