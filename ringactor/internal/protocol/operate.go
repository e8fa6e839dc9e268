package protocol

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// These letters say which sort of pending work a [WorkID] names.
const (
	SortMessage  = 'm'
	SortReminder = 'r'
	SortCall     = 'c'
	SortDeferred = 'd'
)

// WorkID names a piece of pending work for as long as it exists. An activity needs none, because it has
// a random id.
//
// The id consists of the key's hash and the record's original number, so neither a split nor a retry changes it.
type WorkID struct {
	Sort    byte
	KeyHash uint64
	Number  uint64
}

// NewWorkID returns the id of a key's work.
func NewWorkID(sort byte, key string, number uint64) WorkID {
	return WorkID{sort, keymap.Hash(key), number}
}

func (id WorkID) String() string {
	return fmt.Sprintf("%c-%s-%s", id.Sort, strconv.FormatUint(id.KeyHash, 36), strconv.FormatUint(id.Number, 36))
}

var workIDPattern = regexp.MustCompile(`^([mrcd])-([0-9a-z]+)-([0-9a-z]+)$`)

// ParseWorkID is the inverse of [WorkID.String].
func ParseWorkID(text string) (WorkID, bool) {
	parts := workIDPattern.FindStringSubmatch(text)
	if parts == nil {
		return WorkID{}, false
	}
	hash, badHash := strconv.ParseUint(parts[2], 36, 64)
	number, badNumber := strconv.ParseUint(parts[3], 36, 64)
	id := WorkID{parts[1][0], hash, number}
	return id, badHash == nil && badNumber == nil && id.String() == text
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*PauseList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*HistoryPage) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Stepped) IgnoreDeadLetterLogging() {}
