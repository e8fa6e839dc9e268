package store

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// FirstPlainID is the lowest id of a plain table (a table without a [Format]) and of its indexes. The highest is 254.
const FirstPlainID = 128

// Spec describes a table: how its records are ordered and indexed, and where they go in a split. The ids, and the
// positions that the functions return, are stored and must never change.
type Spec[R Record] struct {
	// ID identifies the table in checkpoints. For a plain table it is also used in log entries and snapshots.
	ID byte
	// Key returns a record's position in the table. Build it with table.Key.
	Key func(R) string
	// Indexes are kept up to date by Put and Delete.
	Indexes []*Index[R]
	// Lists are kept up to date like Indexes. Only a plain table can have lists.
	Lists []*List[R]

	// Split says which half of a split gets a record.
	Split SplitRule
	// Owner returns the key of the actor with which a record moves in a split, or "" if the record belongs to the
	// partition. Records that must stay together, and records with the same position, must have the same owner.
	Owner func(R) string
	// OwnerAt can replace Owner if the actor's key can be read from a record's position. That saves decoding the record.
	OwnerAt func(position string) string

	// Reads returns the position that a turn will probably read, so that it is fetched from the disk
	// beforehand. It may be nil.
	Reads func(key string, requestID []byte) (position string, ok bool)
	// Fetch loads the records that a turn will probably read into the cache, for tables where that is more than one
	// record. The position from Reads is then a prefix. It may be nil.
	Fetch func(tx *Tx, rows *table.Table, position string)

	// Level is the feature level that all nodes need before a plain table may change. It is 0 if the previous
	// release knows the table.
	Level uint32
	// Format is set only for the tables of the first releases. Tables without it are called plain.
	Format *Format[R]
}

// SplitRule says which half of a split gets the records of a table.
type SplitRule uint8

// The rules for splits.
const (
	Follows SplitRule = iota // each record goes to the half that gets its owner
	Both                     // the new partition gets a copy of every record
	Stays                    // the partition that splits keeps every record
	// FollowsOrBoth is Follows for the records that have an owner, and Both for the others.
	FollowsOrBoth
)

func (r SplitRule) hasOwners() bool { return r == Follows || r == FollowsOrBoth }

// Format describes the stored layout of a table that is older than plain tables, so that its snapshots and digests stay
// compatible. New tables have no Format.
type Format[R Record] struct {
	// Kind is the byte that tags the table's records in snapshots and in the digest. Rank orders the tables in a snapshot.
	Kind, Rank byte
	// Takes reports whether a loaded record belongs to this table. It is needed where two tables share a Kind.
	Takes func(R) bool
	// Family selects the digest and size to which the records are added.
	Family Family
	// Overhead is what a record takes in memory beside its data, including its index entries. CountsKey adds the memory
	// of its position. Checkpoints store the sums, so neither field may change.
	Overhead  int64
	CountsKey bool
	// Tally keeps counters up to date. It is called with +1 after a record is added, and with -1 after
	// it is removed or replaced.
	Tally func(tx *Tx, r R, sign int64)
}

// Family is a set of tables with a common digest and size. Snapshots store these two sums separately for each family.
type Family uint8

// The families of tables.
const (
	Keys    Family = iota // states, sessions, request ids and reminders
	Effects               // messages, activities, events, epochs and holds
	Items                 // collections and their items
	Plain                 // all tables without a Format
	// Derived records can be computed from other records. They are left out of the state's digest, size and snapshots.
	Derived
	families
)

// plainOverhead is the memory that a record of a plain table takes beside its data, in bytes. Each of its index entries
// takes as much again.
const plainOverhead = 80

// Declaration is the part of a table's definition that doesn't depend on the Go type of its records. Snapshots,
// checkpoints and splits loop over all declarations, and handle the records in encoded form. Declarations are created
// during package initialization, and never change afterwards.
type Declaration struct {
	id, kind, rank byte
	family         Family
	overhead       int64
	countsKey      bool
	resident       bool
	slot           int // index into Tx.tables, or into Tx.resident
	level          uint32
	split          SplitRule

	position func(encoded []byte) string
	owner    func(position string, encoded []byte) string
	reads    func(key string, requestID []byte) (string, bool)
	fetch    func(tx *Tx, rows *table.Table, position string)

	// load adds an encoded record. It reports false if the record belongs to another table with the same kind.
	load func(tx *Tx, encoded []byte) (bool, error)
	// check returns why an encoded record can't be stored.
	check    func(encoded []byte) error
	remove   func(tx *Tx, position string)
	prefetch func(*Prefetch, *Change)
}

// These constants limit how many tables and counters can be declared. Every Tx has a slot for each, so raising them
// makes a Tx larger.
const (
	maxTables   = 45 // indexes count as tables
	maxResident = 8
	maxCounters = 20
)

// schema is the registry of all declared tables. It is filled while packages are initialized, and never changes
// afterwards. All of it is sorted by stored numbers, so nothing depends on the order of initialization.
var schema struct {
	tables   []*Declaration // in the order of a snapshot
	plain    []*Declaration // the plain tables, which come last in tables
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

// reserve returns the slot for a table or an index on disk. It panics on a bad id or too many tables, because those are
// programming errors that any test reveals.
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

// MemoryOf estimates the memory of a record whose encoding has size bytes, not counting its position.
func (d *Declaration) MemoryOf(size int) int64 { return d.overhead + records.HeapBytes(size) }

// Counter is a number that a table with a [Format] keeps beside its records. Each counter has a fixed place in the
// stored formats. A plain table keeps such a number in a record.
type Counter struct{ slot int }

// NewCounter declares a counter. It begins at 0.
func NewCounter() Counter {
	if schema.counters == maxCounters {
		panic("store: there are too many counters: raise maxCounters")
	}
	schema.counters++
	return Counter{schema.counters - 1}
}

// Get returns the counter's value in a state.
func (c Counter) Get(tx *Tx) uint64 { return tx.counters[c.slot] }

// Set replaces the counter's value in a state.
func (c Counter) Set(tx *Tx, n uint64) { tx.counters[c.slot] = n }

// Add adds n, which may be negative, to the counter.
func (c Counter) Add(tx *Tx, n int64) { tx.counters[c.slot] += uint64(n) }

// Raise sets the counter to n, unless it is higher already.
func (c Counter) Raise(tx *Tx, n uint64) { c.Set(tx, max(c.Get(tx), n)) }
