package adminwire

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Published is a page of the stored events of a key, the newest first.
type Published struct {
	Events []Event `json:"events"`
	More   bool    `json:"more"`
}

// Event is something that a key has published.
type Event struct {
	Sequence uint64              `json:"sequence"`
	Time     time.Time           `json:"time"`
	Message  *inspection.Payload `json:"message"`
}

// Purged says what one page of a purge has removed, and where to continue.
type Purged struct {
	inspection.Purged
	Next string `json:"next,omitempty" openapi:"Next"`
}

// Erasing says how far the erasure of a key has got. It is complete if there is no Next.
type Erasing struct {
	// WaitsFor says in words what holds the erasure up, if anything does.
	WaitsFor string `json:"waits_for,omitempty"`
	Next     string `json:"next,omitempty" openapi:"Next"`
}

// Resolved says how many were retried or dropped, and where to continue.
type Resolved struct {
	Count uint32 `json:"count"`
	Next  string `json:"next,omitempty" openapi:"Next"`
}

// IndexCount is the number of entries of a query.
type IndexCount struct {
	Count uint64 `json:"count"`
}

// Owner names the key that has a value in a unique index. Key is empty if none has.
type Owner struct {
	Key string `json:"key,omitempty"` // absent if no key has the value
}

// Exported is a page of an export. It may be empty although Next is not.
type Exported struct {
	Lines []Line `json:"lines"`
	Next  string `json:"next,omitempty" openapi:"Next"`
}

// Line is a line of an export. Its JSON is a format: files are kept.
type Line struct {
	Key string `json:"key"`
	// It only has further reminders and items of the line before. Import it in a later request.
	Continues   bool                `json:"continues,omitempty"`
	State       *inspection.Payload `json:"state,omitempty"`
	Reminders   []Reminder          `json:"reminders,omitempty"`
	Collections []LineCollection    `json:"collections,omitempty"`
}

// Reminder is a reminder in a Line.
type Reminder struct {
	Name     string              `json:"name,omitempty"`
	Due      time.Time           `json:"due"`
	Relative bool                `json:"relative,omitempty"` // it waits for elapsed time, and not for the wall clock
	EveryMs  int64               `json:"every_ms,omitempty"`
	Cron     string              `json:"cron,omitempty"`
	Message  *inspection.Payload `json:"message"`
	// Writer encodes which fields the type of a plain message had when the reminder was set.
	Writer string `json:"writer,omitempty"`
}

// LineCollection is items of one collection in a Line.
type LineCollection struct {
	Name     string            `json:"name"`
	Type     string            `json:"type"`
	Numbered bool              `json:"numbered,omitempty"`
	Items    []inspection.Item `json:"items"`
}

// Imported is the result of an import.
type Imported struct {
	Imported     int   `json:"imported"`
	SkippedLines []int `json:"skipped_lines"`
	// Up to 20 fields that the kind doesn't know, each with the first line that has it.
	UnknownFields []UnknownField `json:"unknown_fields,omitempty"`
}

// UnknownField is a field that the kind's types don't have, with the first line of an import that contains it.
type UnknownField struct {
	Field string `json:"field"`
	Line  int    `json:"line"`
}
