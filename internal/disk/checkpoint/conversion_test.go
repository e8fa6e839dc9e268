package checkpoint_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func snapshotOf(model stored.List) (all []byte) {
	for _, r := range model {
		all = append(append(all, r.Key...), r.Value...)
	}
	return all
}

// pagedModel repeats the changes with which testdata/RVSTAT01.db.gz was written. They have left three levels of
// pages, a record that takes several pages, and free pages with old copies.
func pagedModel() stored.List {
	g := &group{}
	for round := range 4 {
		var changes []stored.Change
		for i := 0; i < 300; i += round + 1 {
			c := stored.Change{Key: fmt.Sprintf("k%03d%0200d", i, 0), Deleted: round == 3}
			if !c.Deleted {
				c.Value = bytes.Repeat([]byte{byte(i), byte(round)}, [...]int{0, 100, 150, 200}[i%4])
			}
			if i == 101 {
				c.Value = bytes.Repeat([]byte("large"), 2000)
			}
			changes = append(changes, c)
		}
		g.apply(changes)
	}
	return g.model
}

// pagedImage returns the golden paged file. Nothing can write that format any more.
func pagedImage(t testing.TB) []byte {
	packed, err := os.ReadFile(filepath.Join("testdata", "RVSTAT01.db.gz"))
	check(t, err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	check(t, err)
	image, err := io.ReadAll(unpacked)
	check(t, err)
	return image
}

// openPaged returns the group of a new node whose state is a paged file.
func openPaged(t *testing.T, dir string, image []byte) *group {
	check(t, os.MkdirAll(dir, 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "g.1.db"), image, 0o600))
	g := openNode(t, dir).group("g")
	g.model = pagedModel()
	return g
}

// resume continues from the last checkpoint.
func (g *group) resume() error {
	last, err := g.handle.Last()
	if err == nil {
		g.ref = *last.Ref
		g.base = last.Records
	}
	return err
}

func (g *group) checkConverted() {
	g.node.t.Helper()
	if g.node.size("*.db") > 0 || !bytes.Equal(g.snapshot(), snapshotOf(g.model)) {
		g.node.t.Fatalf("the group has other records, or still has %d bytes of paged files", g.node.size("*.db"))
	}
}

func TestPagedFileIsConvertedWhenItIsOpened(t *testing.T) {
	g := openPaged(t, memoryDir(t), pagedImage(t))
	check(t, g.resume())
	g.checkConverted()
	if records := g.node.store.Measure().Largest; g.ref.Index != 4 || records != uint64(g.model.Size()) {
		t.Errorf("the checkpoint has index %d and %d bytes, want 4 and %d", g.ref.Index, records, g.model.Size())
	}
	g.set(0, 10, 10)
	check(t, g.node.store.Close())
	if !bytes.Equal(recordsAfterRestart(t, g.node.dir), snapshotOf(g.model)) {
		t.Error("a restart finds other records")
	}
}

func TestConversionWaitsForRoom(t *testing.T) {
	image := pagedImage(t)
	g := openPaged(t, memoryDir(t), image)
	n := g.node
	n.SetFree(n.Free)
	n.capacity = uint64(len(image)) + uint64(g.model.Size())
	if err := g.resume(); !checkpoint.LacksSpace(err) || g.handle.Err() != nil || n.size("*") != uint64(len(image)) {
		t.Fatalf("without room: %v, and the files have %d bytes", err, n.size("*"))
	}
	n.capacity += uint64(g.model.Size())
	check(t, g.resume())
	g.checkConverted()
}

func TestUnopenedPagedFileIsRemovedWithItsGroup(t *testing.T) {
	n := openPaged(t, memoryDir(t), pagedImage(t)).node
	if check(t, n.store.Remove("g")); n.size("*") > 0 {
		t.Errorf("%d bytes are left", n.size("*"))
	}
}

// The power fails before each sync of the conversion, and after it.
func TestConversionSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the test keeps files open while they are renamed")
	}
	r, g := rand.New(rand.NewPCG(1, 1)), openPaged(t, memoryDir(t), pagedImage(t))
	n, want := g.node, snapshotOf(g.model)
	n.Shrink()
	disk := &powerDisk{t: t, dir: n.dir}
	disk.noteSync(filepath.Join(n.dir, "g.1.db"))
	disk.noteSync(n.dir)
	images := 0
	cut := func(count int) {
		for range count {
			images++
			if !bytes.Equal(recordsAfterRestart(t, disk.image(r)), want) {
				t.Fatalf("image %d has other records", images)
			}
		}
	}
	n.ObserveSyncs(func(path string) {
		if path == n.dir { // the order of the names decides
			cut(await.ScaleLong(12, 50))
		} else {
			cut(1)
		}
		disk.noteSync(path)
	})
	check(t, g.resume())
	cut(4)
	g.checkConverted()
	if _, err := os.Stat(filepath.Join(disk.image(r), "g.1.db")); err == nil || disk.names["g.1.db"] != nil {
		t.Error("a power failure brings the paged file back")
	}
	t.Logf("%d images", images)
}

func TestConversionOutlastsAShortageAtEveryOperation(t *testing.T) {
	image := pagedImage(t)
	faults.Each(t, 1, func(t *testing.T, fault *faults.Fault) {
		root := memoryDir(t)
		p := &patient{group: openPaged(t, filepath.Join(root, "snapshots", "states"), image), fault: fault}
		fault.Arm(root)
		p.do("open", p.resume)
		if fault.Disarm(); !p.halted {
			p.checkConverted()
		}
		check(t, p.node.store.Close())
		if !bytes.Equal(recordsAfterRestart(t, p.node.dir), snapshotOf(p.model)) {
			t.Error("a restart finds other records")
		}
	})
}

// damagePages changes a file. Most damage is aimed at the heads of pages and elements, where a byte
// decides more than in a value.
func damagePages(r *rand.Rand, image []byte) []byte {
	pages := len(image) / boltfile.PageSize
	page := func() []byte { return image[r.IntN(pages)*boltfile.PageSize:][:boltfile.PageSize] }
	withFlags := func(flags uint16) []byte {
		for {
			if p := page(); binary.NativeEndian.Uint16(p[8:]) == flags {
				return p
			}
		}
	}
	const branch, leaf, freelist = 0x01, 0x02, 0x10
	switch r.IntN(10) {
	case 0:
		page()[r.IntN(boltfile.PageSize)] ^= 1 << r.IntN(8)
	case 1, 2:
		withFlags(leaf)[r.IntN(80)] ^= 1 << r.IntN(8)
	case 3:
		withFlags(branch)[r.IntN(1000)] ^= 1 << r.IntN(8)
	case 4: // a child is another page: an old copy, a grandchild, or the branch itself
		p := withFlags(branch)
		binary.NativeEndian.PutUint64(p[24+16*r.IntN(int(binary.NativeEndian.Uint16(p[10:]))):], uint64(r.IntN(pages)))
	case 5:
		withFlags(freelist)[r.IntN(120)] ^= 1 << r.IntN(8)
	case 6:
		clear(page()[r.IntN(8)*512:][:512])
	case 7:
		copy(page(), page())
	case 8:
		image[r.IntN(2)*boltfile.PageSize+r.IntN(80)] ^= 1 << r.IntN(8)
	default:
		return image[:r.IntN(len(image))]
	}
	return image
}

// convertDamaged reports whether damage was found. The file must then stay as it is, and otherwise be converted whole.
func convertDamaged(t *testing.T, image []byte) (found bool) {
	g := openPaged(t, memoryDir(t), image)
	n, err := g.node, g.resume()
	_, found = errors.AsType[*logbase.DamageError](err)
	switch {
	case err == nil:
		g.checkConverted()
	case !found || n.size("*") != uint64(len(image)):
		t.Fatalf("the conversion ends with %v, and leaves %d of %d bytes", err, n.size("*"), len(image))
	}
	check(t, errors.Join(n.store.Close(), os.RemoveAll(n.dir)))
	return found
}

func TestConversionCopiesNoDamage(t *testing.T) {
	sound, found, files := pagedImage(t), 0, await.ScaleLong(100, 1000)
	for seed := range uint64(files) {
		if convertDamaged(t, damagePages(rand.New(rand.NewPCG(seed, 5)), slices.Clone(sound))) {
			found++
		}
	}
	t.Logf("damage was found in %d of %d files; the others had it in bytes that are not used", found, files)
	if found < files/5 {
		t.Error("the test hardly hits anything")
	}
}

// A disk that drops a write and reports it as synced leaves a valid page. Only the totals show that.
func TestConversionFindsALostWrite(t *testing.T) {
	image := pagedImage(t)
	record := pagedModel()[2]
	seal := func(data []byte) []byte {
		sum := crc32.Checksum(append([]byte(record.Key), data...), crc32.MakeTable(crc32.Castagnoli))
		return append(binary.LittleEndian.AppendUint32(nil, sum), data...)
	}
	image = bytes.ReplaceAll(image, seal(record.Value), seal(make([]byte, len(record.Value))))
	if !convertDamaged(t, image) {
		t.Error("the outdated record was copied")
	}
}

func FuzzPagedFile(f *testing.F) {
	sound := pagedImage(f)
	f.Add(uint32(2*boltfile.PageSize+10), []byte{0xff})
	f.Fuzz(func(t *testing.T, at uint32, flipped []byte) {
		damaged := slices.Clone(sound)
		for i, b := range flipped[:min(len(flipped), 3)] { // a longer burst may keep a checksum
			damaged[(int(at%uint32(len(sound)))+i)%len(sound)] ^= b
		}
		convertDamaged(t, damaged)
	})
}
