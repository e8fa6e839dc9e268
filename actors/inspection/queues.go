package inspection

import "time"

// QueueFigures is what a queue has beside a consumer's figures, in one partition or in all. Its lag counts the
// unfinished records, which are those that are neither accepted nor dead.
type QueueFigures struct {
	// Locked counts the unfinished records that workers hold.
	Locked uint64 `json:"locked"`
	// Dead counts the records that were rejected or have used up their attempts.
	Dead uint64 `json:"dead"`
	// Lost counts the unfinished and dead records that the log has removed, since the last drop of all dead records.
	Lost uint64 `json:"lost,omitempty"`
	// Oldest is when the oldest unfinished record was stored.
	Oldest time.Time `json:"oldest,omitzero"`
	// FirstDead is the offset of a partition's first dead record.
	FirstDead *uint64 `json:"first_dead,omitempty"`
	// Stopped says why the queue takes no new records until an operator acts.
	Stopped string `json:"stopped,omitempty"`
	// CopyFailure says why dead records can't be copied to the queue's dead letter topic.
	CopyFailure string `json:"copy_failure,omitempty"`
}

// DeadRecords is one page of a queue's dead records, in the order of their topics, partitions and offsets.
type DeadRecords struct {
	Records []DeadRecord `json:"records"`
	// Next is where the next page begins. It is empty after the last page.
	Next string `json:"next,omitempty"`
}

// DeadRecord names a record that a queue no longer delivers. The record itself is still in its log.
type DeadRecord struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition"`
	Offset    uint64 `json:"offset"`
	Attempts  int    `json:"attempts"`
	// Reason is "rejected", "attempts" if it has used them up, or "unreadable".
	Reason string `json:"reason"`
	// Error is the error of the last attempt in Go. Only those see it who may read the states of the queue's kind.
	Error string `json:"error,omitempty"`
	// Time is when the record became dead.
	Time time.Time `json:"time"`
}

// DecideDead retries or drops dead records. Set exactly one of Retry and Drop.
type DecideDead struct {
	// Retry gives the records all their attempts again.
	Retry bool `json:"retry,omitempty"`
	// Drop removes them from the list. Without offsets, it also clears the count of lost records.
	Drop bool `json:"drop,omitempty"`
	// Topic is empty for all topics of the queue, and Partition is nil for all partitions.
	Topic     string  `json:"topic,omitempty"`
	Partition *uint32 `json:"partition,omitempty"`
	// Offsets is empty for all dead records. Otherwise Topic and Partition must select one partition.
	Offsets []uint64 `json:"offsets,omitempty"`
}

// DeadDecided is the result of a retry or a drop.
type DeadDecided struct {
	Records uint64 `json:"records"`
}
