package delivery

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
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
	// At goes by the time at which a record was stored.
	At time.Time
	// Age goes by the producers' timestamps, as Kafka's by_duration does.
	Age time.Duration
}

func (s Start) locate(ctx context.Context, logs *topiclog.Client, key topic.Key, now time.Time) (topiclog.Cursor, error) {
	to := inspection.ResetConsumer{End: s.AtEnd || s.Age != 0}
	if !s.At.IsZero() {
		to.Time = &s.At
	}
	at, err := Locate(ctx, logs, key.Topic, key.Partition, to)
	if err != nil || s.Age == 0 {
		return at, err
	}
	// The end was read before the search, so a record that arrives in between isn't skipped.
	found, err := topiclog.RawOf(logs).FindTime(ctx, key.Topic, key.Partition, now.Add(-s.Age).UnixMilli())
	if found != nil && found.Offset < at.Offset {
		at = topiclog.Cursor{TopicID: at.TopicID, Offset: found.Offset}
	}
	return at, err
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
