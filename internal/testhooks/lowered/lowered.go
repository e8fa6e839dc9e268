// Package lowered lets the test kit lower the limits that have no setting. No simulation is large
// enough to reach an inbox of 10,000 messages, and what happens at a limit needs tests the most.
//
// A limit stays a constant beside the code that enforces it, and that code asks for its value:
//
//	if count >= low.Int(lowered.Inbox, maxKept) {
//
// The rules of Apply are not among them, because all replicas of all versions must agree on those.
package lowered

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// Name names a limit. It counts things, unless its name ends in a unit or is that of a time.
type Name uint8

// The limits of a durable partition.
const (
	EntryRequests Name = iota
	EntryBytes
	OpenRequests
	RepliesBytes
	PassiveBytes
	SharedAnswerBytes
	Fetchers
	RemindersAtOnce
	ListedCancels
	Inbox
	RetriesAtOnce
	DeliveryMessages
	ConfirmedPerEntry
	EventsDroppedPerEntry
	PageKeys
	ExportRecordBytes
	HoldLifetime

	// Of a split.
	StepRecords
	FillBytes
	BacklogBytes
	MaxBacklogBytes

	// Of a router.
	RequestsInFlight
	RequestsBytes

	// Of a replica.
	CheckpointChanges

	// Of the upkeep of state files.
	ScrubInterval
	ScrubPartBytes

	// Of the watchdog of a handler, which only tests in real time need.
	WatchInterval

	// Of the status, which only tests in real time need.
	LongTransaction

	// Of the ledger of transactions. With fewer NumbersPerBlock, it skips the others.
	TransactionalIDs
	OpenTransactions
	TransactionOffsetBytes
	GroupOffsetBytes
	NumbersPerBlock

	// Of the archives of logs.
	ArchiveSectionBytes
	ArchiveExtentBytes
	ArchiveFanout
	ArchiveKeyLifetime

	// Count is the number of names.
	Count
)

// Limits has a value for each name, or 0 to keep the usual one. Nil keeps them all.
type Limits [Count]int64

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Limits) ExtensionID() extensions.ExtensionID { return extensionID }

// Of returns the limits that were registered as an extension of an actor system, nil outside of
// simulations.
func Of(system *actor.ActorSystem) *Limits {
	l, _ := system.Extensions.Get(extensionID).(*Limits)
	return l
}

// Int returns the value of a limit.
func (l *Limits) Int(name Name, usual int) int {
	if l == nil || l[name] == 0 {
		return usual
	}
	return int(min(l[name], int64(usual)))
}

// Duration is Int for a time.
func (l *Limits) Duration(name Name, usual time.Duration) time.Duration {
	if l == nil || l[name] == 0 {
		return usual
	}
	return min(time.Duration(l[name]), usual)
}
