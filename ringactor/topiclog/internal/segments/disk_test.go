package segments

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var errDisk = errors.New("the disk has failed")

// loss is what a crash does to the changes that aren't synced.
type loss int

const (
	lost      loss = iota
	torn           // their first bytes land
	zeroed         // files have their new sizes, but no new content
	garbled        // files have their new sizes, and old bytes of other files after the synced ones
	shuffled       // any of their pieces land
	killed         // only the process ends, so they are still visible and still not synced
	anyOfThem      // each crash chooses, and a sync that fails also drops what it should have written
)

func (l loss) String() string {
	return [...]string{"lost", "torn", "zeroed", "garbled", "shuffled", "killed", "any"}[l]
}

// testDisk is a storage.Disk in memory that can crash.
type testDisk struct {
	loss loss
	rand *rand.Rand

	mu    sync.Mutex
	files map[string]*testFile
	left  int // calls until all fail, unless negative
	calls map[string]int
	read  int // bytes
	// isFull refuses writes that make a file larger, after their first byte.
	isFull bool
}

type testFile struct {
	visible, synced []byte
	changes         []change
	// unreadable is a byte that gives EIO until it is written, or 0.
	unreadable int
}

// change writes data at an offset. Without data, it makes the file end there.
type change struct {
	offset int
	data   []byte
}

func resized(content []byte, size int) []byte {
	return append(content, make([]byte, max(0, size-len(content)))...)[:size]
}

func (c change) apply(content []byte) []byte {
	if c.data == nil {
		return resized(content, c.offset)
	}
	content = resized(content, max(len(content), c.offset+len(c.data)))
	copy(content[c.offset:], c.data)
	return content
}

func newTestDisk(l loss, seed uint64) *testDisk {
	return &testDisk{loss: l, rand: rand.New(rand.NewPCG(seed, 1)), files: map[string]*testFile{}, left: -1, calls: map[string]int{}}
}

func (d *testDisk) storage() storage.Storage {
	return OnDisk(func(topic.Host) storage.Disk { return d })
}

func (d *testDisk) names() []string { return slices.Sorted(maps.Keys(d.files)) }

func (d *testDisk) put(name string, content []byte) {
	d.files[name] = &testFile{visible: slices.Clone(content), synced: slices.Clone(content)}
}

func (d *testDisk) clone() *testDisk {
	c := newTestDisk(d.loss, 0)
	for name, f := range d.files {
		c.put(name, f.visible)
	}
	return c
}

func (d *testDisk) bytes() (size int) {
	for _, f := range d.files {
		size += len(f.visible)
	}
	return size
}

func (d *testDisk) crash() {
	l := d.loss
	if d.left = -1; l == anyOfThem {
		l = loss(d.rand.IntN(int(anyOfThem)))
	}
	for _, name := range d.names() {
		if f := d.files[name]; l != killed {
			d.put(name, d.landed(f, l))
		}
	}
}

// landed returns what a power failure leaves of a file.
func (d *testDisk) landed(f *testFile, l loss) []byte {
	content := f.synced
	switch {
	case len(f.changes) == 0 || l == lost:
	case l == torn:
		last := d.rand.IntN(len(f.changes))
		f.changes[last].data = f.changes[last].data[:d.rand.IntN(len(f.changes[last].data)+1)]
		for _, c := range f.changes[:last+1] {
			content = c.apply(content)
		}
	case l == zeroed:
		content = resized(content, max(len(content), len(f.visible)))
	case l == garbled:
		for len(content) < len(f.visible) {
			content = append(content, byte(d.rand.Uint32()))
		}
	default:
		for _, c := range f.changes {
			if c.data == nil && d.rand.IntN(2) == 0 {
				content = c.apply(content)
			}
			for piece := range slices.Chunk(c.data, 128) {
				if d.rand.IntN(4) > 0 {
					content = change{c.offset, piece}.apply(content)
				}
				c.offset += len(piece)
			}
		}
	}
	return content
}

// call runs work if the disk still works. The first call that fails may have some of its effect.
func (d *testDisk) call(op, name string, work func(f *testFile, fails bool)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls[op]++
	if d.left == -2 {
		return errDisk
	}
	fails := d.left == 0
	if fails {
		d.left = -2
	} else if d.left > 0 {
		d.left--
	}
	f := d.files[name]
	if f == nil && name != "" {
		return fs.ErrNotExist
	}
	if !fails || d.rand.IntN(2) == 0 {
		work(f, fails)
	}
	if fails {
		return errDisk
	}
	return nil
}

func (d *testDisk) List(context.Context) (names []string, _ error) {
	err := d.call("list", "", func(*testFile, bool) { names = d.names() })
	return names, err
}

func (d *testDisk) Create(_ context.Context, name string) error {
	return d.call("create", "", func(*testFile, bool) {
		if d.files[name] == nil {
			d.put(name, nil)
		}
	})
}

func (d *testDisk) Remove(_ context.Context, name string) error {
	return d.call("remove", "", func(*testFile, bool) { delete(d.files, name) })
}

func (d *testDisk) Read(_ context.Context, name string, offset int64, length int) (data []byte, _ error) {
	isBad := false
	err := d.call("read", name, func(f *testFile, _ bool) {
		data = f.visible[min(offset, int64(len(f.visible))):]
		data = slices.Clone(data[:min(length, len(data))])
		d.read += len(data)
		isBad = f.isUnreadable(int(offset), len(data))
	})
	if isBad {
		return nil, syscall.EIO
	}
	return data, err
}

func (f *testFile) isUnreadable(offset, length int) bool {
	return f.unreadable > 0 && offset <= f.unreadable && f.unreadable < offset+length
}

func (f *testFile) change(c change) { f.visible, f.changes = c.apply(f.visible), append(f.changes, c) }

func (d *testDisk) Write(_ context.Context, name string, offset int64, data []byte) error {
	var full error
	err := d.call("write", name, func(f *testFile, fails bool) {
		if d.isFull && int(offset)+len(data) > len(f.visible) {
			data, full = data[:1], syscall.ENOSPC
		}
		if f.isUnreadable(int(offset), len(data)) {
			f.unreadable = 0
		}
		if fails {
			data = data[:d.rand.IntN(len(data)+1)]
		}
		f.change(change{int(offset), append([]byte{}, data...)})
	})
	return cmp.Or(err, full)
}

func (d *testDisk) Truncate(_ context.Context, name string, size int64) error {
	return d.call("truncate", name, func(f *testFile, _ bool) { f.change(change{offset: int(size)}) })
}

func (d *testDisk) Sync(_ context.Context, name string) error {
	return d.call("sync", name, func(f *testFile, fails bool) {
		for _, c := range f.changes {
			if !fails || d.loss != anyOfThem {
				f.synced = c.apply(f.synced)
			}
		}
		f.changes = nil
	})
}

// flip changes a bit of a file.
func (d *testDisk) flip(name string, at int) {
	f := d.files[name]
	f.visible[at] ^= 4
	f.synced[at] ^= 4
}

func (d *testDisk) damage(key topic.Key, event []byte) error {
	for _, name := range d.names() {
		if at := bytes.Index(d.files[name].visible, event); at >= 0 && strings.Contains(name, stemOf(key)) {
			d.flip(name, at)
			return nil
		}
	}
	return errors.New("no file has the event")
}

// sized is a volume on a test disk that knows the size of a file without reading it, as a real one does.
type sized struct{ onDisk }

func (s sized) claim(_ context.Context, prefix string) (files, error) {
	return sized{onDisk{s.Disk, prefix}}, nil
}

func (s sized) size(_ context.Context, name string) (int64, error) {
	return int64(len(s.Disk.(*testDisk).files[name].visible)), nil
}
