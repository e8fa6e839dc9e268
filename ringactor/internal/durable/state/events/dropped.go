package events

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// MaxDroppedKeys is for how many keys a partition remembers the last event that it has dropped.
const MaxDroppedKeys = 2048

// droppedKeysAt is the position of the only record in droppedKeys. Stored format.
const droppedKeysAt = "d"

// droppedKeys stores which keys have recently had events dropped, so that watchers of other keys can keep their
// cursors. Both halves of a split get it, as they get the counter [Dropped].
var droppedKeys = store.Declare(store.Spec[*DroppedKeys]{ID: 138, Key: func(*DroppedKeys) string { return droppedKeysAt }, Split: store.Both})

// hashOf returns the hash under which droppedKeys stores a key, and so must never change. At worst, a collision makes a
// watcher lose its cursor.
func hashOf(key string) uint32 { return uint32(xxhash.Sum64String(key) >> 32) }

// mark pairs the hash of a key with the number of that key's last dropped event.
type mark struct {
	hash   uint32
	number uint64
}

// marksOf returns the last dropped event of each key, in ascending order. The list is complete for the events with
// numbers above floor.
func marksOf(tx *store.Tx) (floor uint64, marks []mark) {
	x := droppedKeys.Get(tx, droppedKeysAt)
	number := x.GetFloor()
	for i := range min(len(x.GetHashes()), len(x.GetSteps())) {
		number += x.GetSteps()[i]
		marks = append(marks, mark{x.GetHashes()[i], number})
	}
	if number != Dropped.Get(tx) { // a leader below feature level 4 has dropped events
		return Dropped.Get(tx), nil
	}
	return x.GetFloor(), marks
}

// NoteDrop records whose events [Drop] is about to remove.
func NoteDrop(tx *store.Tx, upTo uint64) {
	floor, marks := marksOf(tx)
	index := make(map[uint32]int, len(marks))
	for i, m := range marks {
		index[m.hash] = i
	}
	for e := range After(tx, "", 0) {
		if e.GetNumber() > upTo {
			break
		}
		hash := hashOf(e.GetKey())
		if i, known := index[hash]; known {
			marks[i].number = e.GetNumber()
		} else {
			index[hash], marks = len(marks), append(marks, mark{hash, e.GetNumber()})
		}
	}
	slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.number, b.number) })
	if surplus := len(marks) - MaxDroppedKeys; surplus > 0 {
		floor, marks = marks[surplus-1].number, marks[surplus:]
	}
	x, last := &DroppedKeys{Floor: floor}, floor
	for _, m := range marks {
		x.Hashes, x.Steps, last = append(x.Hashes, m.hash), append(x.Steps, m.number-last), m.number
	}
	droppedKeys.Put(tx, x)
}

// mayMiss reports whether events of a key above a number may have been dropped. An empty key means all keys.
func mayMiss(tx *store.Tx, key string, after uint64) bool {
	if after >= Dropped.Get(tx) {
		return false
	}
	floor, marks := marksOf(tx)
	hash := hashOf(key)
	return key == "" || after < floor || slices.ContainsFunc(marks, func(m mark) bool { return m.hash == hash && m.number > after })
}
