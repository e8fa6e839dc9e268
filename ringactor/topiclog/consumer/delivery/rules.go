package delivery

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// The defaults that queues in Go and share groups have in common.
const (
	DefaultAttempts = 5
	DefaultMaxOpen  = 2000
	DefaultBackoff  = 400 * time.Millisecond
)

// Rules say how a queue delivers its records.
type Rules struct {
	// Lock is how long a worker holds a record without renewing it.
	Lock time.Duration
	// Backoff is the pause after a record's first failed attempt. Each later one is five times as long, up to MaxBackoff.
	Backoff  time.Duration
	Attempts int
	// MaxOpen limits the records of a partition that were handed out, but are neither accepted nor dead.
	MaxOpen int
	Start   Start
	// WantsAll also delivers the records of open and aborted transactions.
	WantsAll bool
	// RefusesRenews is for the callers of Poll, which then send no renewals.
	RefusesRenews bool
	// DeadLetters has no Topic unless dead records are moved to one.
	DeadLetters DeadLetters
}

// Start says where a queue begins in the partitions that are older than its subscription. At most one field is set, and
// the zero value stands for the oldest record.
type Start struct {
	AtEnd bool
	At    time.Time
	Age   time.Duration
}

func (s Start) target(now time.Time) inspection.ResetConsumer {
	switch {
	case s.Age != 0:
		return inspection.ResetConsumer{Time: new(now.Add(-s.Age))}
	case !s.At.IsZero():
		return inspection.ResetConsumer{Time: &s.At}
	}
	return inspection.ResetConsumer{End: s.AtEnd}
}

// DeadLetters names the topic to which a queue moves its dead records (KIP-1191).
type DeadLetters struct {
	Topic string
	// User has named the topic.
	User string
	// OmitsContent leaves out the key, the value and the headers, so that a dead letter only says where its record is.
	OmitsContent bool
}

// A Setting is a text that a queue stores for its users, with the name of the user who has set it.
type Setting struct{ Name, Value, User string }

func settingsOf(h *pb.Head) (all []Setting) {
	for _, s := range h.GetSettings() {
		all = append(all, Setting{s.Name, s.Value, s.User})
	}
	return all
}
