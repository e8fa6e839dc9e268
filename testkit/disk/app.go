package disk

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	// maxAppFile keeps a wrong offset from exhausting the test's memory.
	maxAppFile = 1 << 30
	stallCheck = 100 * time.Millisecond
)

var errProcessEnded = errors.New("the process has ended")

// AppModel is how an [App] disk behaves. The zero value is a quick disk that works.
type AppModel struct {
	// Latency is how long each call takes; by default about half a millisecond. Calls don't queue up.
	Latency world.Dist
	// Err is the chance, from 0 to 1, that a call fails. A failed Write may have written its first bytes.
	Err float64
	// Stalled makes all calls wait until another model is set.
	Stalled bool
	// Capacity is how many bytes all files together may have; 0 is no limit. Growth beyond it fails with syscall.ENOSPC,
	// and such a Write stores the bytes that fit.
	Capacity int64
}

// App is a disk for the files that an app writes itself. It outlives the node's processes. After a power loss,
// each file is as it was at its last Sync; with [TornTail] it also keeps the first bytes written since then.
//
// The methods with a context take virtual time, so call them from a task or from actors.Go. Like a system call,
// one that has begun goes on when its context ends. They use only standard types: declare those that you need as an
// interface, and implement it with package os for production, as node/examples/broker/eventlog does.
//
// A name is any string, and a file has at most 1 GiB. A missing file is fs.ErrNotExist.
type App struct {
	host  *world.Host
	model AppModel
	rand  *rand.Rand
	files map[string]*appFile
}

// appFile is a file whose visible content is its synced content with the unsynced changes.
type appFile struct {
	visible, synced []byte
	unsynced        []appChange
	unreadable      []byteRange
}

// byteRange excludes its end.
type byteRange struct{ from, to int }

func (r byteRange) overlaps(o byteRange) bool { return max(r.from, o.from) < min(r.to, o.to) }

// appChange writes data at an offset, or makes the file end there.
type appChange struct {
	offset   int
	data     []byte
	truncate bool
}

func (c appChange) apply(content []byte) []byte {
	content = append(content, make([]byte, max(0, c.offset+len(c.data)-len(content)))...)
	if c.truncate {
		return content[:c.offset]
	}
	copy(content[c.offset:], c.data)
	return content
}

func (f *appFile) change(c appChange) {
	f.visible, f.unsynced = c.apply(f.visible), append(f.unsynced, c)
	end := c.offset + len(c.data)
	if c.truncate {
		end = maxAppFile
	}
	var left []byteRange
	for _, r := range f.unreadable {
		left = append(left, byteRange{r.from, min(r.to, c.offset)}, byteRange{max(r.from, end), r.to})
	}
	f.unreadable = slices.DeleteFunc(left, func(r byteRange) bool { return r.from >= r.to })
}

func (f *appFile) sync() {
	for _, c := range f.unsynced {
		f.synced = c.apply(f.synced)
	}
	f.unsynced = nil
}

// NewApp makes an empty disk for the app on a host. Tests get theirs from testkit.Node.AppDisk.
func NewApp(h *world.Host) *App {
	return &App{host: h, rand: h.World().SeededRand("disk/" + strconv.Itoa(h.ID()) + "/app"), files: map[string]*appFile{}}
}

// SetModel changes the disk from now on.
func (d *App) SetModel(m AppModel) { d.model = m }

// Names returns the sorted names of all files at once, whatever the model is. It is for the test's checks.
func (d *App) Names() []string { return slices.Sorted(maps.Keys(d.files)) }

// Content returns at once what a file would contain after a power loss, or nil. Don't change or keep the result.
func (d *App) Content(name string) []byte {
	if f := d.files[name]; f != nil {
		return f.synced
	}
	return nil
}

// SetContent replaces or creates a file at once, as a fault of the disk or a person might. With nil it deletes the file.
func (d *App) SetContent(name string, content []byte) {
	if delete(d.files, name); content != nil {
		d.files[name] = &appFile{visible: slices.Clone(content), synced: slices.Clone(content)}
	}
}

// SetUnreadable makes every Read that touches a range of a file fail with syscall.EIO, as a bad block does, until
// those bytes are overwritten or cut off. It does nothing if the file is missing.
func (d *App) SetUnreadable(name string, offset int64, length int) {
	if f := d.files[name]; f != nil {
		f.unreadable = append(f.unreadable, byteRange{int(offset), int(offset) + length})
	}
}

// Room returns the free bytes and the capacity at once. They are unknown if the model has no capacity.
func (d *App) Room() (free, size int64, known bool) {
	if d.model.Capacity <= 0 {
		return 0, 0, false
	}
	free = d.model.Capacity
	for _, name := range d.Names() {
		free -= int64(len(d.files[name].visible))
	}
	return max(free, 0), d.model.Capacity, true
}

// largest returns the size to which a file can grow.
func (d *App) largest(f *appFile) int64 {
	if free, _, known := d.Room(); known {
		return int64(len(f.visible)) + free
	}
	return maxAppFile
}

func (d *App) noSpace(op, name string) error {
	d.host.World().Count("app's disk was full")
	return &fs.PathError{Op: op, Path: name, Err: syscall.ENOSPC}
}

// Format deletes all files.
func (d *App) Format() { clear(d.files) }

// Crash discards what a crash of that kind loses. testkit.Node.Crash calls it.
func (d *App) Crash(kind CrashKind) {
	for _, name := range d.Names() {
		f := d.files[name]
		if kind == KeepPageCache || len(f.unsynced) == 0 {
			continue
		}
		d.host.World().Count("app's unsynced writes lost")
		if kind == TornTail {
			f.unsynced = f.unsynced[:1+d.rand.IntN(len(f.unsynced))]
			last := &f.unsynced[len(f.unsynced)-1]
			last.data = d.tear(last.data)
			f.sync()
		}
		f.visible, f.unsynced = slices.Clone(f.synced), nil
	}
}

func (d *App) tear(data []byte) []byte { return data[:d.rand.IntN(len(data)+1)] }

// wait lets the time of one call pass, and draws whether the call fails.
func (d *App) wait(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	latency := d.model.Latency
	if latency == (world.Dist{}) {
		latency = defaultLatency
	}
	life := d.host.Life()
	for pause := latency.Draw(d.rand); ; pause = stallCheck {
		if !d.host.Up() {
			return errProcessEnded
		}
		if err := live.Sleep(context.WithoutCancel(ctx), d.host.System(), pause); err != nil || !d.host.Up() || d.host.Life() != life {
			return errProcessEnded
		}
		if !d.model.Stalled {
			break
		}
	}
	if d.model.Err > 0 && d.rand.Float64() < d.model.Err {
		d.host.World().Count("app's disk failed")
		return errSync
	}
	return nil
}

// access begins a call that concerns a range of an existing file.
func (d *App) access(ctx context.Context, op, name string, offset int64, length int) (*appFile, error) {
	err := fs.ErrInvalid
	if offset >= 0 && length >= 0 && offset <= maxAppFile-int64(length) {
		err = d.wait(ctx)
	}
	if err == nil && d.files[name] == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: err}
	}
	return d.files[name], nil
}

// List returns the sorted names of all files.
func (d *App) List(ctx context.Context) ([]string, error) {
	if err := d.wait(ctx); err != nil {
		return nil, err
	}
	return d.Names(), nil
}

// Create durably adds an empty file, unless the file exists.
func (d *App) Create(ctx context.Context, name string) error {
	err := d.wait(ctx)
	if err == nil && d.files[name] == nil {
		d.files[name] = &appFile{}
	}
	return err
}

// Remove durably deletes a file, if it exists.
func (d *App) Remove(ctx context.Context, name string) error {
	err := d.wait(ctx)
	if err == nil {
		delete(d.files, name)
	}
	return err
}

// Read returns length bytes from an offset, or fewer if the file ends first.
func (d *App) Read(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	f, err := d.access(ctx, "read", name, offset, length)
	if err != nil {
		return nil, err
	}
	rest := f.visible[min(int(offset), len(f.visible)):]
	length = min(length, len(rest))
	if slices.ContainsFunc(f.unreadable, byteRange{int(offset), int(offset) + length}.overlaps) {
		return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EIO}
	}
	return slices.Clone(rest[:length]), nil
}

// Write stores data at an offset. It isn't durable until Sync has returned.
func (d *App) Write(ctx context.Context, name string, offset int64, data []byte) error {
	f, err := d.access(ctx, "write", name, offset, len(data))
	if errors.Is(err, errSync) {
		f, data = d.files[name], d.tear(data)
	}
	if f == nil {
		return err
	}
	if fits := d.largest(f) - offset; fits < int64(len(data)) {
		err = d.noSpace("write", name)
		if fits <= 0 {
			return err
		}
		data = data[:fits]
	}
	f.change(appChange{offset: int(offset), data: slices.Clone(data)})
	return err
}

// Truncate sets the size of a file. It isn't durable until Sync has returned.
func (d *App) Truncate(ctx context.Context, name string, size int64) error {
	f, err := d.access(ctx, "truncate", name, size, 0)
	if err == nil && size > d.largest(f) {
		err = d.noSpace("truncate", name)
	}
	if err == nil {
		f.change(appChange{offset: int(size), truncate: true})
	}
	return err
}

// Sync makes the content of a file durable.
func (d *App) Sync(ctx context.Context, name string) error {
	f, err := d.access(ctx, "sync", name, 0, 0)
	if err == nil {
		f.sync()
	}
	return err
}
