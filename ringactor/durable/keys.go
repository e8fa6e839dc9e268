package durable

import (
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// The keys of the state's tables. They are a stored format.

// timeBytes is the length of a time in a key.
const timeBytes = 8

func prefixOf(key string) table.Key { return make(table.Key, 0, 64).Text(key) }

// due orders reminders by time. The relative ones, which have another clock, come last.
type due struct {
	timeMs   int64
	number   uint64
	relative bool
}

// firstDue is before all reminders.
var firstDue = due{timeMs: math.MinInt64}

func dueOf(id *ReminderID) due { return due{id.GetDueMs(), id.GetNumber(), id.GetRelative()} }

func (d due) key() string {
	clock := byte(0)
	if d.relative {
		clock = 1
	}
	return make(table.Key, 0, 24).Byte(clock).Int(d.timeMs).Uint(d.number).String()
}

func parseDue(key string) due {
	return due{table.Int(key[1:]), table.Uint(key[1+timeBytes:]), key[0] == 1}
}

// keyID identifies a request with an id, or a reminder with a name.
type keyID struct{ owner, id string }

func (k keyID) key() string { return prefixOf(k.owner).With(k.id) }

func keyOfTime(timeMs int64, key string) string {
	return make(table.Key, 0, timeBytes).Int(timeMs).With(key)
}
