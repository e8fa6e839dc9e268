package repairnotes

import (
	"strconv"
	"time"
)

// Stored format: the keys. Their values are decimal numbers.
const (
	// Prefix begins the key of every note.
	Prefix = "cluster$repairs/"

	repairedPrefix = Prefix + "repaired/" // and a kind; the value is the time in Unix milliseconds
	recoveredKey   = Prefix + "recovered" // the same for all kinds
	acceptedKey    = Prefix + "accepted"  // it has no value
	rebuiltPrefix  = Prefix + "rebuilt/"  // and KIND/INDEX; the value is a revision
)

// Note is a key to write.
type Note struct {
	Key   string
	Value []byte
}

// Repaired says that a partition of a kind has gone back in time.
func Repaired(kind string, at time.Time) Note {
	return Note{repairedPrefix + kind, strconv.AppendInt(nil, at.UnixMilli(), 10)}
}

// Recovered says that any partition may have gone back in time.
func Recovered(at time.Time) Note {
	return Note{recoveredKey, strconv.AppendInt(nil, at.UnixMilli(), 10)}
}

// Accepted says that an operator has dealt with the transactions that all earlier repairs may have torn.
func Accepted() Note { return Note{Key: acceptedKey} }

// Rebuilt says that a unique index was rebuilt after all repairs up to a revision.
func Rebuilt(kind, index string, revision uint64) Note {
	return Note{rebuiltKey(kind, index), strconv.AppendUint(nil, revision, 10)}
}

func rebuiltKey(kind, index string) string { return rebuiltPrefix + kind + "/" + index }

// Notes reads a key. The revision is 0 if there is no such key.
type Notes func(key string) (value []byte, revision uint64)

// Repair is a repair or a recovery. The zero value is none.
type Repair struct {
	Revision uint64
	At       time.Time
}

// Last returns the last repair of a kind. Its id is the revision at which it was created, so the
// repairs of an earlier kind with the same name don't count.
func (read Notes) Last(kind string, id uint64) (last Repair) {
	for _, key := range []string{repairedPrefix + kind, recoveredKey} {
		if value, revision := read(key); id != 0 && revision > max(id, last.Revision) {
			ms, _ := strconv.ParseInt(string(value), 10, 64) // only this package writes it
			last = Repair{revision, time.UnixMilli(ms).UTC()}
		}
	}
	return last
}

// NeedsAccepting reports whether there is a repair, and no operator has accepted it.
func (read Notes) NeedsAccepting(r Repair) bool {
	_, revision := read(acceptedKey)
	return r.Revision > revision
}

// NeedsRebuild reports whether there is a repair, and no rebuild of a unique index has begun after it and ended.
func (read Notes) NeedsRebuild(r Repair, kind, index string) bool {
	value, _ := read(rebuiltKey(kind, index))
	revision, _ := strconv.ParseUint(string(value), 10, 64) // 0 if there was none
	return r.Revision > revision
}
