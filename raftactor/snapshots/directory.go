package snapshots

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// A snapshot file consists of
//
//	"RVSNAP01" · CRC-32C of the rest of the head (4) · length of the reference (4) · size (8) and CRC-64 (8) of the data · reference · data
//
// with numbers in little endian. The reference is a logbase.Ref without size and checksum: those are known only when all data was written,
// and then the head is written again.
const (
	fileMagic      = "RVSNAP01"
	fixedHeadBytes = 16
	fileSuffix     = ".snapshot"
	tempSuffix     = ".tmp"
)

var headTable = crc32.MakeTable(crc32.Castagnoli)

// OpenDirectory returns the snapshot files in dir, which has a directory for each group. It creates dir if necessary and removes temporary
// files that a crash left behind. The result is safe for concurrent use. Only one process may use dir.
func OpenDirectory(dir string) (Files, error) {
	if err := filesystem.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the snapshots: %w", err)
	}
	unfinished, err := filepath.Glob(filepath.Join(globEscape(dir), "*", "*"+tempSuffix))
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	for _, path := range unfinished {
		if err := filesystem.Remove(path); err != nil {
			return nil, fmt.Errorf("open the snapshots: %w", err)
		}
	}
	d, err := readDirectory(dir)
	if err != nil {
		return nil, fmt.Errorf("open the snapshots: %w", err)
	}
	return d, nil
}

// readDirectory notes which folders of groups that are named like devices exist already.
func readDirectory(dir string) (*directory, error) {
	entries, err := filesystem.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	d := &directory{dir: dir, devices: make(map[string]string), intact: make(map[string]bool), damaged: make(map[string]string)}
	for _, e := range entries {
		name, err := url.PathUnescape(e.Name())
		if err == nil && e.IsDir() && (filesystem.IsDevice(e.Name()) || isPlain(name[0]) && escapeDevice(name) == e.Name()) {
			d.devices[name] = e.Name()
		}
	}
	return d, nil
}

// RemoveOrphans removes the snapshots in dir of all groups but the given ones, and returns their number. Orphans remain if the node stopped
// after it removed a group's log and before it removed the files, or before the group installed a received snapshot. Call it before
// OpenDirectory.
func RemoveOrphans(dir string, groups []string) (int, error) {
	d, err := readDirectory(dir)
	if err != nil {
		return 0, fmt.Errorf("look for orphaned snapshots: %w", err)
	}
	known := make(map[string]bool, len(groups))
	for _, group := range groups {
		known[d.groupDir(group)] = true
	}
	paths, err := filepath.Glob(filepath.Join(globEscape(dir), "*", "*"+fileSuffix))
	if err != nil {
		return 0, fmt.Errorf("look for orphaned snapshots in %s: %w", dir, err)
	}
	removed := 0
	for _, path := range paths {
		if known[filepath.Dir(path)] {
			continue
		}
		if err := filesystem.Remove(path); err != nil {
			return removed, fmt.Errorf("remove an orphaned snapshot: %w", err)
		}
		removed++
		_ = filesystem.Remove(filepath.Dir(path)) // fails if the directory has other files
	}
	return removed, nil
}

// globEscape uses classes of one character, because a backslash escapes nothing on Windows.
func globEscape(path string) string {
	volume := filepath.VolumeName(path)
	return volume + strings.NewReplacer(`*`, `[*]`, `?`, `[?]`, `[`, `[[]`, `\`, `\\`).Replace(filepath.ToSlash(path[len(volume):]))
}

type directory struct {
	dir     string
	devices map[string]string // by group that is named like a device: the folder that it had at the start

	mu      sync.Mutex
	intact  map[string]bool   // paths whose data this process wrote or verified
	damaged map[string]string // paths of damaged files, with the reason
}

// groupDir escapes all characters but lower-case letters, digits, '-' and '_', because file systems may ignore case and a group may be named
// "..". The first letter of a device's name is escaped only on Windows, because releases up to 0.6 would take those snapshots for orphans.
func (d *directory) groupDir(group string) string {
	if folder, exists := d.devices[group]; exists {
		return filepath.Join(d.dir, folder)
	}
	var b strings.Builder
	for i := range len(group) {
		if c := group[i]; isPlain(c) {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02x", c)
		}
	}
	name := b.String()
	if len(name) > 200 {
		name = fmt.Sprintf("%s%%-%016x", name[:150], crc64.Checksum([]byte(group), dataTable))
	}
	if filesystem.IsDevice(name) {
		name = escapeDevice(name)
	}
	return filepath.Join(d.dir, name)
}

func isPlain(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_'
}

func escapeDevice(name string) string { return fmt.Sprintf("%%%02x%s", name[0], name[1:]) }

func (d *directory) path(ref *logbase.SnapshotRef) string {
	return filepath.Join(d.groupDir(ref.Group), fmt.Sprintf("%016x-%016x%s", ref.Index, ref.Term, fileSuffix))
}

// Create begins a temporary file in the group's directory.
func (d *directory) Create(ref logbase.SnapshotRef) (Writer, error) {
	if err := ref.Check(); err != nil {
		return nil, fmt.Errorf("create a snapshot of group %q: %w", ref.Group, err)
	}
	dir := d.groupDir(ref.Group)
	if err := filesystem.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create a snapshot of group %q: %w", ref.Group, err)
	}
	f, err := filesystem.CreateTemp(dir, "*"+tempSuffix)
	if err != nil {
		return nil, fmt.Errorf("create a snapshot of group %q: %w", ref.Group, err)
	}
	w := &fileWriter{to: d, sum: dataChecksum{ref: ref}, file: f, buf: bufio.NewWriterSize(filesystem.Writer(f), 32<<10)}
	w.head = int64(len(encodeHead(&ref)))
	if _, err := w.buf.Write(make([]byte, w.head)); err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}

// encodeHead returns a head whose length doesn't depend on size and checksum.
func encodeHead(ref *logbase.SnapshotRef) []byte {
	fixed := ref.ToProto()
	fixed.Size, fixed.Checksum = 0, 0
	// Marshaling can't fail: the message has no required fields, and its only string was checked.
	body, _ := proto.MarshalOptions{Deterministic: true}.Marshal(fixed)
	head := make([]byte, fixedHeadBytes, fixedHeadBytes+16+len(body))
	copy(head, fileMagic)
	binary.LittleEndian.PutUint32(head[12:], uint32(len(body)))
	head = binary.LittleEndian.AppendUint64(head, ref.Size)
	head = binary.LittleEndian.AppendUint64(head, ref.Checksum)
	head = append(head, body...)
	binary.LittleEndian.PutUint32(head[8:], crc32.Checksum(head[12:], headTable))
	return head
}

// readHead reads a head and leaves r at the data. It returns the length of the head.
func readHead(r io.Reader) (ref *logbase.SnapshotRef, length int64, err error) {
	fixed := make([]byte, fixedHeadBytes+16)
	if _, err := io.ReadFull(r, fixed); err != nil {
		return nil, 0, fmt.Errorf("head: %w", err)
	}
	size := binary.LittleEndian.Uint32(fixed[12:])
	switch {
	case string(fixed[:6]) != fileMagic[:6]:
		return nil, 0, errors.New("not a snapshot file")
	case string(fixed[:8]) != fileMagic:
		return nil, 0, fmt.Errorf("%w: snapshot format %q, this version reads %q", logbase.ErrNewerFormat, fixed[6:8], fileMagic[6:])
	case size > logbase.MaxSnapshotRefBytes:
		return nil, 0, fmt.Errorf("head of %d bytes, want at most %d", size, logbase.MaxSnapshotRefBytes)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, 0, fmt.Errorf("head: %w", err)
	}
	sum := crc32.Update(crc32.Checksum(fixed[12:], headTable), headTable, body)
	if sum != binary.LittleEndian.Uint32(fixed[8:]) {
		return nil, 0, errors.New("the checksum of the head is wrong")
	}
	var wire logbase.Ref
	if err := proto.Unmarshal(body, &wire); err != nil {
		return nil, 0, fmt.Errorf("head: %w", err)
	}
	if ref, err = logbase.SnapshotRefFromProto(&wire); err != nil {
		return nil, 0, err
	}
	ref.Size, ref.Checksum = binary.LittleEndian.Uint64(fixed[16:]), binary.LittleEndian.Uint64(fixed[24:])
	return ref, int64(len(fixed) + len(body)), nil
}

type fileWriter struct {
	to   *directory
	sum  dataChecksum
	file *os.File
	buf  *bufio.Writer
	head int64
}

func (w *fileWriter) Write(p []byte) (int, error) {
	if err := w.sum.add(p); err != nil {
		return 0, err
	}
	return w.buf.Write(p)
}

// Commit renames the complete, synced file to its final name.
func (w *fileWriter) Commit() (logbase.SnapshotRef, error) {
	ref, err := w.sum.finish()
	if err == nil && ref.Size > 0 {
		err = w.publish(&ref)
	}
	if err != nil || ref.Size == 0 {
		w.Abort()
	}
	if err != nil {
		return logbase.SnapshotRef{}, fmt.Errorf("write the snapshot of group %q at index %d: %w", w.sum.ref.Group, w.sum.ref.Index, err)
	}
	return ref, nil
}

func (w *fileWriter) publish(ref *logbase.SnapshotRef) error {
	if err := w.buf.Flush(); err != nil {
		return err
	}
	if _, err := filesystem.WriteAt(w.file, encodeHead(ref), 0); err != nil {
		return err
	}
	if err := errors.Join(filesystem.SyncNew(w.file), w.file.Close()); err != nil {
		return err
	}
	path := w.to.path(ref)
	if err := filesystem.SyncDir(w.to.dir); err != nil {
		return err
	}
	if err := filesystem.ChangeDir(filepath.Dir(path), func() error { return filesystem.Rename(w.file.Name(), path) }); err != nil {
		return err
	}
	w.to.recordCheck(path, nil)
	return nil
}

// Abort removes the temporary file.
func (w *fileWriter) Abort() {
	_ = w.file.Close()
	_ = filesystem.Remove(w.file.Name())
}

// Open verifies head and data before it returns.
func (d *directory) Open(ref logbase.SnapshotRef) (io.ReadCloser, error) {
	path := d.path(&ref)
	found, f, err := openFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: group %q, index %d, term %d", ErrNotFound, ref.Group, ref.Index, ref.Term)
	}
	if filesystem.IsShortage(err) {
		return nil, fmt.Errorf("open the snapshot of group %q at index %d: %w", ref.Group, ref.Index, err)
	}
	if err != nil {
		d.recordCheck(path, err)
		return nil, &logbase.DamageError{Group: ref.Group, Index: ref.Index, Detail: fmt.Sprintf("snapshot %s: %v", path, err)}
	}
	if !sameData(found, &ref) {
		_ = f.Close()
		return nil, fmt.Errorf("%w: group %q, index %d, term %d with checksum %016x, there is one with %016x",
			ErrNotFound, ref.Group, ref.Index, ref.Term, ref.Checksum, found.Checksum)
	}
	d.recordCheck(path, nil)
	return f, nil
}

// openFile returns a verified file, positioned at its data.
func openFile(path string) (*logbase.SnapshotRef, *dataReader, error) {
	file, err := filesystem.Open(path)
	if err != nil {
		return nil, nil, err
	}
	ref, head, err := verifyFile(file)
	if err != nil {
		_ = file.Close()
		return nil, nil, err
	}
	f := &dataReader{SectionReader: io.NewSectionReader(file, head, int64(ref.Size)), file: file}
	return ref, f, nil
}

func verifyFile(file *os.File) (*logbase.SnapshotRef, int64, error) {
	r := bufio.NewReaderSize(file, 256<<10)
	ref, head, err := readHead(r)
	if err != nil {
		return nil, 0, err
	}
	sum := crc64.New(dataTable)
	n, err := io.Copy(sum, r)
	if err != nil {
		return nil, 0, err
	}
	if uint64(n) != ref.Size || sum.Sum64() != ref.Checksum {
		return nil, 0, fmt.Errorf("%w: %d bytes with checksum %016x, want %d with %016x", ErrChecksum, n, sum.Sum64(), ref.Size, ref.Checksum)
	}
	return ref, head, nil
}

// dataReader reads the data of an open file.
type dataReader struct {
	*io.SectionReader
	file *os.File
}

func (f *dataReader) Close() error { return f.file.Close() }

// isDamage reports whether a failed check means wrong content. A newer format is no damage, and after an I/O error the next attempt may
// succeed.
func isDamage(err error) bool {
	var unread *fs.PathError
	return err != nil && !errors.Is(err, logbase.ErrNewerFormat) && !errors.As(err, &unread)
}

// recordCheck stores the result of a complete check of a file. An error that is no damage is not stored, so the file is checked again.
func (d *directory) recordCheck(path string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.intact, path)
	delete(d.damaged, path)
	switch {
	case err == nil:
		d.intact[path] = true
	case isDamage(err):
		d.damaged[path] = err.Error()
	}
}

func (d *directory) checkResult(path string) (sound bool, damage string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.intact[path], d.damaged[path]
}

func (d *directory) forget(path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.intact, path)
	delete(d.damaged, path)
}

// List returns intact snapshots. Another group with the same escaped name may have files in the directory; they are skipped.
func (d *directory) List(group string) ([]logbase.SnapshotRef, error) {
	refs, _, err := d.scan(group)
	return refs, err
}

// Damaged returns the files that List skips because of their content.
func (d *directory) Damaged(group string) ([]Damaged, error) {
	_, damaged, err := d.scan(group)
	return damaged, err
}

func (d *directory) scan(group string) (sound []logbase.SnapshotRef, damaged []Damaged, err error) {
	dir := d.groupDir(group)
	files, err := filesystem.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("list the snapshots of group %q: %w", group, err)
	}
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		named, ok := d.parsePath(group, path)
		if !ok {
			continue
		}
		ref, err := d.check(path)
		switch {
		case err == nil && keyOf(ref) == keyOf(&named):
			sound = append(sound, *ref)
		case err == nil && ref.Group == group:
			damaged = append(damaged, Damaged{named, fmt.Sprintf("it holds the snapshot at index %d, term %d", ref.Index, ref.Term)})
		case isDamage(err):
			damaged = append(damaged, Damaged{named, err.Error()})
		case filesystem.IsShortage(err) && !errors.Is(err, fs.ErrPermission): // one foreign file must not keep all others from being pruned
			return nil, nil, fmt.Errorf("list the snapshots of group %q: %w", group, err)
		}
	}
	slices.SortFunc(sound, newestFirst)
	slices.SortFunc(damaged, func(a, b Damaged) int { return newestFirst(a.Ref, b.Ref) })
	return sound, damaged, nil
}

// parsePath returns the reference that belongs to a file's name.
func (d *directory) parsePath(group, path string) (logbase.SnapshotRef, bool) {
	ref := logbase.SnapshotRef{Group: group}
	n, err := fmt.Sscanf(filepath.Base(path), "%016x-%016x"+fileSuffix, &ref.Index, &ref.Term)
	return ref, err == nil && n == 2 && d.path(&ref) == path
}

// check returns what a file holds. It reads all of a file only once: later only the head, or nothing if the file is damaged.
func (d *directory) check(path string) (*logbase.SnapshotRef, error) {
	sound, damage := d.checkResult(path)
	if damage != "" {
		return nil, errors.New(damage)
	}
	if sound {
		file, err := filesystem.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		ref, _, err := readHead(file)
		if err != nil {
			d.recordCheck(path, err)
		}
		return ref, err
	}
	ref, file, err := openFile(path)
	d.recordCheck(path, err)
	if err != nil {
		return nil, err
	}
	return ref, file.Close()
}

// Remove deletes the file of a snapshot. A power failure must not bring it back after a wipe.
func (d *directory) Remove(ref logbase.SnapshotRef) error {
	path := d.path(&ref)
	d.forget(path)
	err := filesystem.Remove(path)
	if err == nil {
		err = filesystem.SyncDir(filepath.Dir(path))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove a snapshot: %w", err)
	}
	return nil
}
