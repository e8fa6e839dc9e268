package replica

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
)

// Everything in this file is a stored format.

const (
	snapshotMagic = "RVDU"
	// The head of a checkpoint has the form of a snapshot. It has the records that are always in memory,
	// and the sums over all.
	headMagic = "RVDH"
)

// The formats of snapshots. A state is written in the oldest one that can hold it, so nodes of an older
// version read it for as long as the cluster's feature level keeps newer records out.
const (
	snapshotFirst   = 1
	snapshotClock   = 2 // has a Clock
	snapshotEffects = 3 // has messages, activities, events, holds, or reminders with names
	snapshotItems   = 4 // has items
	snapshotShare   = 5 // has a share
	snapshotModuli  = 6 // has streams with a modulus
	// snapshotPlain has records of plain tables. Their kind is the id of their table, so a further
	// table needs no further format.
	snapshotPlain  = 7
	snapshotNewest = snapshotPlain
)

// The formats of heads, which are chosen in the same way.
const (
	headFirst  = 1
	headPlain  = 2 // has the sums of plain tables
	headNewest = headPlain
)

func (s *State) snapshotFormat() uint32 {
	switch tx := &s.tables; {
	case tx.Totals() != nil:
		return snapshotPlain
	case messages.HasModuli(tx):
		return snapshotModuli
	case s.Share != nil:
		return snapshotShare
	case items.TotalsOf(tx) != nil:
		return snapshotItems
	case s.HasEffects() || reminders.ByName.Rows(tx).Len() > 0:
		return snapshotEffects
	case s.Clock != nil:
		return snapshotClock
	}
	return snapshotFirst
}

// The kinds that are hashed into the digest although they are no records. The kinds of records are in
// the declarations of their tables, and kindOfSums has the rest.
const (
	kindClock    = 6
	kindShare    = 8
	kindCounters = 21
)

// sums is a record of a head. It has varints: the digest and the size of a family, and some counters.
type sums struct {
	kind     byte
	family   store.Family
	counters []store.Counter
	// optional leaves the record out while the family has no records.
	optional bool
}

// kindOfSums lists them in the order of a head. The counts of all tables end the last one.
var kindOfSums = []sums{
	{kind: 23, family: store.Effects, counters: append([]store.Counter{events.Bytes}, messages.UsageCounters[:]...)},
	{kind: 35, family: store.Items, optional: true},
	{kind: 9, family: store.Plain, optional: true},
	{kind: 7, family: store.Keys, counters: []store.Counter{reminders.Failing}},
}
