package replica

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// Everything in this file is a stored format.

const (
	snapshotMagic = "RVDU"
	// The head of a checkpoint has the form of a snapshot. It contains the records that are always in memory, and the
	// digests and sizes of all tables.
	headMagic = "RVDH"
)

// The formats of snapshots. Each only adds records to the one before, so all are read alike, and the newest is written:
//
//  1. states, reminders, request ids and client sessions
//  2. a Clock
//  3. messages, activities, events, holds, and reminders with names
//  4. items
//  5. a keymap.Share, because of a split
//  6. message streams that name a partition's modulus
//  7. records of plain tables, which are tagged with the id of their table, so a further table needs no further format
const snapshotNewest = 7

// The formats of checkpoints' heads. The oldest format that can hold the state is used.
const (
	headFirst  = 1
	headPlain  = 2 // has the sums of plain tables
	headNewest = headPlain
)

// These tags mark values that are hashed into the digest although they aren't records. Further tags are taken by the
// declarations of tables, and by kindOfSums.
const (
	kindClock    = 6
	kindShare    = 8
	kindCounters = 21
)

// sums describes one record in a checkpoint's head. The record stores the digest and size of a family of tables, and
// then some counters, as varints.
type sums struct {
	kind     byte
	family   store.Family
	counters []store.Counter
	// optional leaves the record out while the family has no records.
	optional bool
}

// kindOfSums lists the records with digests and sizes, in the order in which a checkpoint's head stores them. The last
// record ends with the number of records in each table.
var kindOfSums = []sums{
	{kind: 23, family: store.Effects, counters: append([]store.Counter{events.Bytes}, messages.UsageCounters[:]...)},
	{kind: 35, family: store.Items, optional: true},
	{kind: 9, family: store.Plain, optional: true},
	{kind: 7, family: store.Keys, counters: []store.Counter{reminders.Failing}},
}
