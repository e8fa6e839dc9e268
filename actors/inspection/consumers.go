package inspection

import "time"

// Consumers is the list of the consumers of logs.
type Consumers struct {
	Consumers []Consumer `json:"consumers"` // by name, and without their partitions
}

// Consumer says how far a consumer has got in its topic.
type Consumer struct {
	Name string `json:"name"`
	// Kind is the durable kind that stores the cursors. Roles refer to it.
	Kind  string `json:"kind"`
	Topic string `json:"topic"`
	// Lag counts the events after the cursors, in all partitions whose lag is known.
	Lag uint64 `json:"lag"`
	// Failing counts the partitions that are failing, lost or stopped, and Unknown those whose lag is unknown.
	Failing int `json:"failing"`
	Unknown int `json:"unknown"`
	// Queue is nil unless the consumer is a queue.
	Queue *QueueFigures `json:"queue,omitempty"`
	// Problem says why nothing is known about the partitions.
	Problem    string              `json:"problem,omitempty"`
	Partitions []ConsumerPartition `json:"partitions,omitempty"`
}

// ConsumerPartition is a consumer's progress in one partition.
type ConsumerPartition struct {
	Partition uint32        `json:"partition"`
	State     ConsumerState `json:"state"`
	// Node should run the function. It is 0 if the partition has no leader, or no running node has the consumer.
	Node uint64 `json:"node"`
	// Cursor is the stored cursor, and Offset the offset of the next event. Cursor is empty until the consumer has begun.
	Cursor string `json:"cursor"`
	Offset uint64 `json:"offset"`
	// Lag counts the events after the cursor. It is nil if the consumer hasn't begun, or the log hasn't answered.
	Lag *uint64 `json:"lag,omitempty"`
	// Skipped counts the events that were gone before the consumer got to them.
	Skipped uint64 `json:"skipped,omitempty"`
	// Error is the last error, which stays after a recovery. Only those see it who may read the states of the kind.
	Error string `json:"error,omitempty"`
	// ErrorTime is when that error first occurred.
	ErrorTime *time.Time `json:"error_time,omitempty"`
	// Queue is nil unless the consumer is a queue. Offset is then that of the first unfinished record, and Node is 0.
	Queue *QueueFigures `json:"queue,omitempty"`
}

// ConsumerState says whether a consumer gets on in a partition. Later versions may add states.
type ConsumerState string

// The states of a consumer's partition.
const (
	ConsumerWaiting ConsumerState = "waiting" // no node has taken it up
	ConsumerRunning ConsumerState = "running" // it handles events, or waits for new ones
	ConsumerFailing ConsumerState = "failing" // its last attempt has failed, and is repeated
	ConsumerLost    ConsumerState = "lost"    // the events at its cursor are gone, so it needs a reset
	ConsumerStopped ConsumerState = "stopped" // a queue takes no new records there until an operator acts
)

// ResetConsumer says where to move a consumer's cursors. Set exactly one of Start, End, Time and Offset.
type ResetConsumer struct {
	// Partitions is empty for all partitions.
	Partitions []uint32 `json:"partitions,omitempty"`
	Start      bool     `json:"start,omitempty"`
	End        bool     `json:"end,omitempty"`
	// Time stands for the first event that isn't older.
	Time *time.Time `json:"time,omitempty"`
	// Offset names the next event to handle, and needs a single partition.
	Offset *uint64 `json:"offset,omitempty"`
	// DryRun only reports what would happen.
	DryRun bool `json:"dry_run,omitempty"`
}

// ConsumerReset is the result of a reset.
type ConsumerReset struct {
	Moves  []CursorMove `json:"moves"`
	DryRun bool         `json:"dry_run,omitempty"`
}

// CursorMove has the offsets of a partition's cursor before and after a reset.
type CursorMove struct {
	Partition uint32 `json:"partition"`
	From      uint64 `json:"from"`
	To        uint64 `json:"to"`
}
