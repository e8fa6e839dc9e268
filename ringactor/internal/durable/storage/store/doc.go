// Package store keeps the records of a durable partition in declared tables.
//
// A type of record is declared once:
//
//	var notes = store.Declare(store.Spec[*Note]{ID: 128, Key: keyOfNote, Owner: (*Note).GetKey})
//
// The digest, the size, snapshots, checkpoints, prefetching and splits are each one loop over the declarations, so
// nothing else has to learn of the new type. A turn uses it through a [Tx]:
//
//	notes.Put(tx, &Note{Key: "order-7", Text: "leave it at the door"})
//
// Such a table is called plain: a log entry carries its changes as generic puts and deletes. The tables of the first
// releases have a [Format] instead, and fields of their own in a log entry, because stored logs have them there.
//
// Whatever reads a table panics with a *stored.Fault if the checkpoint below it can't be read.
package store
