package client

import "time"

// Logs is one page of the topics that are replicated logs, with the disks of all nodes.
type Logs struct {
	Topics []LogSummary `json:"topics"`
	More   bool         `json:"more"` // there are further topics after the last one
	Disks  []Disk       `json:"disks"`
	// Unanswered lists the nodes whose copies and disks are missing from the figures.
	Unanswered []uint64 `json:"unanswered,omitempty" openapi:"[]NodeID"`
}

// LogSummary adds up all replicas of all partitions of a topic.
type LogSummary struct {
	Name      string   `json:"name" openapi:"TopicName"`
	ID        string   `json:"id"`
	Replicas  int      `json:"replicas"`
	Bytes     int64    `json:"bytes"` // -1 if the app's storage doesn't tell
	PerSecond LogRates `json:"per_second"`
}

// TopicSummaries is one page of the topics that match a search.
type TopicSummaries struct {
	Topics []TopicFigures `json:"topics"`
	Total  int            `json:"total"` // on all pages
	// Unanswered lists the nodes whose copies are missing from the figures.
	Unanswered []uint64 `json:"unanswered,omitempty" openapi:"[]NodeID"`
	// LagsIncomplete means that some consumers or groups couldn't be read, so any topic may lag more than it says.
	LagsIncomplete bool `json:"lags_incomplete,omitempty"`
}

// TopicFigures sums up a topic.
type TopicFigures struct {
	Name       string `json:"name" openapi:"TopicName"`
	Partitions int    `json:"partitions"`
	// Troubled counts the partitions that are neither online nor starting.
	Troubled int `json:"troubled,omitempty"`
	// Bytes is the size of all copies. It is -1 if the topic is no log, or if its storage doesn't tell.
	Bytes     int64    `json:"bytes"`
	PerSecond LogRates `json:"per_second"`
	// Readers counts its consumers and Kafka's groups. It and the next fields are set only if lags were asked for.
	Readers int `json:"readers,omitempty"`
	// Lag is that of the reader that lags most.
	Lag uint64 `json:"lag,omitempty"`
	// LagIsPartial means that the lag of some reader isn't known in all partitions.
	LagIsPartial bool `json:"lag_is_partial,omitempty"`
}

// LogRates are averages over five seconds. They don't include replication.
type LogRates struct {
	AppendedEvents float64 `json:"appended_events"`
	AppendedBytes  float64 `json:"appended_bytes"`
	ReadBytes      float64 `json:"read_bytes"`
}

// Disk is a file system that contains a node's data directory or its logs. Sizes are in bytes.
type Disk struct {
	Node uint64 `json:"node" openapi:"NodeID"`
	Name string `json:"name"` // "data", or the directory of logs on another disk
	Size int64  `json:"size"`
	Free int64  `json:"free"`
	Room int64  `json:"room"` // how much logs may still grow
	Full bool   `json:"full"` // logs take no appends
}

// TopicLog describes the logs of a topic's partitions. It leaves out those of which no node has an open copy,
// so it has none if the topic is no log.
type TopicLog struct {
	Partitions []PartitionLog `json:"partitions"`
	Next       uint32         `json:"next,omitempty"` // the partition with which the next page begins
	// Unanswered lists the nodes whose copies are missing.
	Unanswered []uint64 `json:"unanswered,omitempty" openapi:"[]NodeID"`
}

// PartitionLog has the figures of the leader's copy. If no replica leads, the log may end later than it says.
type PartitionLog struct {
	Partition uint32       `json:"partition"`
	Start     uint64       `json:"start"`           // the offset of the oldest event
	End       uint64       `json:"end"`             // the offset after the newest acknowledged event
	Bytes     int64        `json:"bytes"`           // -1 if the app's storage doesn't tell
	Oldest    time.Time    `json:"oldest,omitzero"` // the time of the oldest event, if that is known
	Replicas  []LogReplica `json:"replicas"`
}

// LogReplica is one node's copy of a log. The nodes answer at slightly different moments, so a busy log shows a small lag.
type LogReplica struct {
	Node         uint64    `json:"node" openapi:"NodeID"`
	Leads        bool      `json:"leads,omitempty"`
	Start        uint64    `json:"start"`
	End          uint64    `json:"end"`          // the offset after the newest synced event
	Acknowledged uint64    `json:"acknowledged"` // the log's end, as far as this replica knows
	Lag          uint64    `json:"lag"`          // the acknowledged events that it has yet to copy
	Bytes        int64     `json:"bytes"`
	Oldest       time.Time `json:"oldest,omitzero"`
	Gaps         []LogGap  `json:"gaps,omitempty"`         // at most eight
	Damaged      bool      `json:"damaged,omitempty"`      // the app's own storage waits for a whole copy
	Full         bool      `json:"full,omitempty"`         // it refuses appends, or has stopped copying, for lack of room
	ExpiryWaits  bool      `json:"expiry_waits,omitempty"` // log.max_age waits until the clocks agree
	// Cleaning is set for the leader of a compacted log. Start is then the offset up to which the log was cleaned, and the
	// ends include offsets that the cleaner has used.
	Cleaning *LogCleaning `json:"cleaning,omitempty"`
}

// LogCleaning describes the last cleaning of a compacted log. A new leader knows it once it has read the log.
type LogCleaning struct {
	Last        time.Time `json:"last,omitzero"`          // when it ended
	KeptRecords uint64    `json:"kept_records"`           // the records that stayed
	KeptBytes   int64     `json:"kept_bytes"`             // their size on each disk
	NeededBytes int64     `json:"needed_bytes,omitempty"` // the room on each disk for which the next cleaning waits
	Stalled     string    `json:"stalled,omitempty"`      // why cleaning has failed for over a minute
	Incomplete  bool      `json:"incomplete,omitempty"`   // some older keys are lost, and no operator has accepted that
}

// LogGap is a range of events that a replica can't read.
type LogGap struct {
	From     uint64 `json:"from"`
	To       uint64 `json:"to"` // exclusive
	Why      string `json:"why"`
	Lost     bool   `json:"lost,omitempty"`     // no running replica has the events
	Accepted bool   `json:"accepted,omitempty"` // an operator has given them up
}

// TrimLog says which events to remove. Set exactly one of Offset, Before and All.
type TrimLog struct {
	Offset *uint64    `json:"offset,omitempty"` // the events before this offset
	Before *time.Time `json:"before,omitempty"` // the events that were appended before this time
	All    bool       `json:"all,omitempty"`    // all acknowledged events
	// DryRun removes nothing, and returns the most that the trim would remove. A node that doesn't know it refuses the request.
	DryRun bool `json:"dry_run,omitempty"`
}

// LogTrimmed is the result of a trim. An own storage removes only whole appends, so more events may stay there.
type LogTrimmed struct {
	Partition uint32 `json:"partition"`
	Start     uint64 `json:"start"`   // the offset of the oldest event that is left
	Removed   uint64 `json:"removed"` // events
}
