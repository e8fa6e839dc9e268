package store

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/table"
)

// FirstPlainID is the lowest id of a plain table and of its indexes. The highest is 254.
const FirstPlainID = 128

// Spec declares one sort of record. The ids and all that the functions return are a stored format.
type Spec[R Record] struct {
	// ID names the table in checkpoints, and a plain one also in entries and snapshots.
	ID byte
	// Key returns a record's position in the table. Build it with table.Key.
	Key func(R) string
	// Indexes are kept up to date by Put and Delete.
	Indexes []*Index[R]
	// Lists are, too. Only a plain table can have any.
	Lists []*List[R]

	// Split says which half of a split gets a record.
	Split SplitRule
	// Owner returns the actor's key that a record follows, or "" if it belongs to the partition. A
	// record that follows another record returns the same key as that one. Records with the same
	// position must have the same owner.
	Owner func(R) string
	// OwnerAt can stand in for Owner where the position tells the owner. It saves decoding.
	OwnerAt func(position string) string

	// Reads returns the position that a turn will probably read, so that it is fetched from the disk
	// beforehand. It may be nil.
	Reads func(key string, requestID []byte) (position string, ok bool)
	// Fetch reads all that such a turn needs, if that is more than one record. The position from Reads is
	// then a prefix. It may be nil.
	Fetch func(tx *Tx, rows *table.Table, position string)

	// Level is the feature level that all nodes need before a plain table may change. It is at least
	// featurelevel.PlainTables.
	Level uint32
	// Format is nil for a plain table.
	Format *Format[R]
}

// SplitRule says which half of a split gets the records of a table.
type SplitRule uint8

// The rules.
const (
	Follows SplitRule = iota // each goes with its owner's key
	Both                     // the child gets a copy of all
	Stays                    // the parent keeps all
	// FollowsOrBoth is Follows for the records that have an owner, and Both for the others.
	FollowsOrBoth
)

func (r SplitRule) hasOwners() bool { return r == Follows || r == FollowsOrBoth }

// Format is how the first releases store a table. New tables have none.
type Format[R Record] struct {
	// Kind marks the records in snapshots and in the digest, and Rank orders the tables in a snapshot.
	Kind, Rank byte
	// Takes tells the records of this table from those of another one with the same Kind.
	Takes func(R) bool
	// Family has the sums that the records count in.
	Family Family
	// Overhead is what a record takes in memory beside its data, with its share of the indexes.
	// CountsKey adds the memory of its position. Checkpoints store the sums, so both are a format.
	Overhead  int64
	CountsKey bool
	// Tally keeps counters up to date. It is called with +1 after a record is added, and with -1 after
	// it is removed or replaced.
	Tally func(tx *Tx, r R, sign int64)
}

// Family is a set of tables with a common digest and size. Snapshots store each pair in another place.
type Family uint8

// The families.
const (
	Keys    Family = iota // states, sessions, request ids and reminders
	Effects               // messages, activities, events, epochs and holds
	Items                 // collections and their items
	Plain                 // all tables without a Format
	// Derived records follow from others. They count in no sum and are in no snapshot.
	Derived
	families
)

// plainOverhead is Format.Overhead of a plain record, and of each entry in its indexes.
const plainOverhead = 80

// Declaration is what the loops of the store know of a table, whatever the type of its records.
type Declaration struct {
	id, kind, rank byte
	family         Family
	overhead       int64
	countsKey      bool
	resident       bool
	slot           int // in Tx.tables, or in Tx.resident
	level          uint32
	split          SplitRule

	position func(encoded []byte) string
	owner    func(position string, encoded []byte) string
	reads    func(key string, requestID []byte) (string, bool)
	fetch    func(tx *Tx, rows *table.Table, position string)

	// load adds an encoded record. It reports false if that is of another table with the same kind.
	load func(tx *Tx, encoded []byte) (bool, error)
	// check returns why an encoded record can't be stored.
	check    func(encoded []byte) error
	remove   func(tx *Tx, position string)
	prefetch func(*Prefetch, *Change)
}

// These bound what can be declared. A Tx has a slot for each, so raising them makes it larger.
const (
	maxTables   = 43 // with indexes
	maxResident = 8
	maxCounters = 20
)

// schema is filled while packages are initialized, and never changes afterwards. All of it is sorted
// by stored numbers, so nothing depends on the order of initialization.
var schema struct {
	tables   []*Declaration // in the order of a snapshot
	plain    []*Declaration // the end of tables
	byID     [256]*Declaration
	onDisk   []diskSlot // tables and indexes, by id
	resident int
	counters int
}

type diskSlot struct {
	id   byte
	slot int
}

func declare[R Record](id byte, format *Format[R]) *Declaration {
	d := &Declaration{id: id, kind: id, rank: id, family: Plain, overhead: plainOverhead, countsKey: true}
	if format != nil {
		d.kind, d.rank, d.family, d.overhead, d.countsKey = format.Kind, format.Rank, format.Family, format.Overhead, format.CountsKey
	}
	schema.tables = append(schema.tables, d)
	slices.SortFunc(schema.tables, func(a, b *Declaration) int { return cmp.Compare(a.rank, b.rank) })
	schema.plain = slices.DeleteFunc(slices.Clone(schema.tables), func(d *Declaration) bool { return d.family != Plain })
	return d
}

// reserve returns the slot for a table or an index on disk. A mistake here is one in the program,
// which any test shows, so it panics.
func reserve(id byte, plain bool) int {
	at, taken := slices.BinarySearchFunc(schema.onDisk, id, func(s diskSlot, id byte) int { return cmp.Compare(s.id, id) })
	switch {
	case taken, id == 0, id == math.MaxUint8, plain != (id >= FirstPlainID):
		panic(fmt.Sprintf("store: the id %d is taken or out of range: plain tables and their indexes have %d to 254", id, FirstPlainID))
	case len(schema.onDisk) == maxTables:
		panic("store: there are too many tables and indexes: raise maxTables")
	}
	slot := len(schema.onDisk)
	schema.onDisk = slices.Insert(schema.onDisk, at, diskSlot{id, slot})
	return slot
}

// PlainTables returns the plain tables, in the order of their ids.
func PlainTables() []*Declaration { return schema.plain }

// MemoryOf estimates what a record of a size takes in a state, without its position.
func (d *Declaration) MemoryOf(size int) int64 { return d.overhead + records.HeapBytes(size) }

// Counter is a number that a table with a [Format] keeps beside its records. Those formats have a
// place for each counter. A plain table keeps such a number in a record.
type Counter struct{ slot int }

// NewCounter declares a counter. It begins at 0.
func NewCounter() Counter {
	if schema.counters == maxCounters {
		panic("store: there are too many counters: raise maxCounters")
	}
	schema.counters++
	return Counter{schema.counters - 1}
}

// Get returns the number.
func (c Counter) Get(tx *Tx) uint64 { return tx.counters[c.slot] }

// Set replaces the number.
func (c Counter) Set(tx *Tx, n uint64) { tx.counters[c.slot] = n }

// Add adds to the number, or subtracts from it.
func (c Counter) Add(tx *Tx, n int64) { tx.counters[c.slot] += uint64(n) }

// Raise makes the number at least n.
func (c Counter) Raise(tx *Tx, n uint64) { c.Set(tx, max(c.Get(tx), n)) }
