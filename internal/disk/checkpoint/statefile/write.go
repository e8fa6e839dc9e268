package statefile

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

const (
	// fill is how full bbolt leaves a page that it splits. Many keys ascend, and with bbolt's
	// default their pages would stay half empty.
	fill = 0.8
	// unsyncedBytes is by how much an unpublished file grows between two syncs.
	unsyncedBytes = 16 << 20
	// mappedAhead is more than most checkpoints add to a file.
	mappedAhead = 64 << 20
)

// guarded runs bbolt. It panics or faults on a page that is damaged after it was verified.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *stored.Fault:
			err = p.Err
		default:
			err = fmt.Errorf("bbolt can't use the file: %v", p)
		}
	}()
	return f()
}

// openDB opens the file for writing.
func (f *file) openDB() error {
	if f.tree != nil {
		if err := f.checkTop(); err != nil {
			return err
		}
	}
	return guarded(func() (err error) {
		f.db, err = bbolt.Open(f.path, 0o600, &bbolt.Options{
			PageSize: boltfile.PageSize, FreelistType: bbolt.FreelistMapType, OpenFile: filesystem.OpenFile,
			NoSync: !f.mustSync(), NoGrowSync: true, NoStatistics: true, Timeout: time.Minute, InitialMmapSize: f.mapSize(),
		})
		if err == nil {
			f.db.AllocSize = 0
		}
		return err
	})
}

// mapSize returns how much of the file to map, or 0 for as much as it has. When a transaction
// outgrows the map, bbolt copies all that it has changed so far. 32-bit systems have no addresses
// to spare.
func (f *file) mapSize() int {
	if f.tree == nil || strconv.IntSize < 64 {
		return 0
	}
	return boltfile.Native.InitialMap(int(f.tree.commit.Bytes() + mappedAhead))
}

// mustSync reports whether the next commit is synced. A large file is synced in parts before it is
// published, because the log's syncs would wait behind all of it.
func (f *file) mustSync() bool {
	if f.number == 0 && (f.tree == nil || f.tree.commit.Bytes() < f.synced+unsyncedBytes) {
		return false
	}
	f.synced = f.tree.commit.Bytes()
	return true
}

func (f *file) closeDB() error {
	db := f.db
	if f.db = nil; db == nil {
		return nil
	}
	return guarded(db.Close)
}

// update runs a transaction.
func (f *file) update(change func(*bbolt.Tx) error) error {
	err := f.openDB()
	if err == nil {
		err = guarded(func() error {
			tx, err := f.db.Begin(true)
			if err != nil {
				return err
			}
			defer func() { _ = tx.Rollback() }() // unlike that of Update, it reads no page
			if err := change(tx); err != nil {
				return err
			}
			return tx.Commit()
		})
	}
	if err == nil && !f.db.NoSync {
		f.disk.synced(f.path)
	}
	err = errors.Join(err, f.closeDB())
	if filesystem.IsShortage(err) && f.tree != nil && f.checkTop() != nil { // a sync may fail after the meta page was written
		return fmt.Errorf("%w: %w", filesystem.ErrInDoubt, err)
	}
	return err
}

func (f *file) create() error {
	err := f.update(func(tx *bbolt.Tx) error {
		records, err := tx.CreateBucket([]byte(recordsBucket))
		if err != nil {
			return err
		}
		head, err := tx.CreateBucket([]byte(headBucket))
		if err != nil {
			return err
		}
		lowest, highest := []byte(stored.Lowest), []byte(stored.Highest)
		return errors.Join(
			records.Put(lowest, seal(lowest, nil)),
			records.Put(highest, seal(highest, nil)),
			head.Put([]byte(headKey), encodeHead(totals{}, nil)),
		)
	})
	if err != nil {
		return err
	}
	return f.open()
}

func (f *file) Write(changes stored.Changes, head []byte) error {
	for _, p := range f.pins {
		p.saveFreed()
	}
	all, scrubbed := f.totals, f.scrubbed
	err := f.update(func(tx *bbolt.Tx) error {
		records := tx.Bucket([]byte(recordsBucket))
		records.FillPercent = fill
		root, err := f.tree.top(access{from: f.data, again: true})
		if err != nil {
			return err
		}
		path := verifiedPath{tree: f.tree, root: root, beside: neighbours{tree: f.tree, root: root, seen: map[uint64]place{}}}
		for c := range changes.All() {
			difference, err := path.change(records, c)
			if err != nil {
				return err
			}
			if all = all.plus(difference); c.Key < f.scrubbedTo {
				scrubbed = scrubbed.plus(difference)
			}
		}
		if err := path.beside.checkBranches(); err != nil {
			return err
		}
		return tx.Bucket([]byte(headBucket)).Put([]byte(headKey), encodeHead(all, head))
	})
	if err != nil {
		return err
	}
	f.scrubbed = scrubbed
	if err := f.readCommit(); err != nil {
		return fmt.Errorf("%w: %w", filesystem.ErrInDoubt, err)
	}
	return nil
}

// verifiedPath reads from the file the pages that bbolt is about to follow. The cache won't do,
// because the damage may be newer. It keeps the last path, as keys mostly ascend.
type verifiedPath struct {
	tree  *tree
	root  boltfile.Page
	ids   [maxHeight]uint64 // by height
	pages [maxHeight]boltfile.Page

	beside neighbours
	shrunk [2]uint64 // the last leaf whose neighbours were verified, and its branch
	slot   int       // of the path's leaf in its branch
}

// find returns the stored value of a key, nil if it has none.
func (p *verifiedPath) find(key string) ([]byte, error) {
	page, next := p.root, []byte(nil) // next is where the branches say that the following leaf begins
	for height := p.tree.height - 1; height >= 0; height-- {
		i := page.Search(key)
		if i == page.Len() || string(page.Key(i)) != key {
			i--
		}
		if i+1 < page.Len() {
			next = page.Key(i + 1)
		}
		if id := page.Child(i); p.ids[height] != id || id == 0 {
			child, err := p.beside.read(page, i, height)
			if err != nil {
				return nil, err
			}
			p.ids[height], p.pages[height] = id, child
		}
		page, p.slot = p.pages[height], i
	}
	switch i := page.Search(key); {
	case i == page.Len(): // it belongs here only if the next leaf begins above it
		if next == nil {
			return nil, errors.New("the last record is missing")
		}
		_, _, err := p.beside.at(string(next), false, 0)
		return nil, err
	case string(page.Key(i)) == key:
		return page.Value(i), nil
	}
	return nil, nil
}

// change makes a change, and returns by how much it changes the totals.
func (p *verifiedPath) change(records *bbolt.Bucket, c stored.Change) (difference totals, err error) {
	if c.Key <= stored.Lowest || c.Key >= stored.Highest {
		return difference, fmt.Errorf("the key %.20q is out of range", c.Key)
	}
	old, err := p.find(c.Key)
	if err != nil {
		return difference, err
	}
	key := []byte(c.Key)
	if old != nil {
		difference = difference.minus(ofRecord(key, old))
	}
	if c.Deleted && old != nil {
		if err := p.verifyNeighbours(c.Key); err != nil {
			return difference, err
		}
	}
	if c.Deleted {
		return difference, records.Delete(key)
	}
	value := seal(key, c.Value)
	return difference.plus(ofRecord(key, value)), records.Put(key, value)
}

// verifyNeighbours is called before the path's leaf loses a key. The sweep of a split deletes from one
// leaf after the other, and the branches above them need to be verified only once.
func (p *verifiedPath) verifyNeighbours(key string) error {
	before, branch := p.shrunk, p.pages[1] // nil below the root of a low tree
	p.shrunk = [2]uint64(p.ids[:2])
	switch {
	case before[0] == p.ids[0]:
		return nil
	case branch != nil && before[1] == p.ids[1] && p.slot > 0 && p.slot+1 < branch.Len():
		return p.beside.verifyInner(branch, p.slot, p.pages[0])
	}
	return p.beside.verify(key)
}
