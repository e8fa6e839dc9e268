package protocol

import (
	"math/bits"
	"time"
)

// With these messages, operators list and resolve pending records and reminders. inspect.proto explains why they have
// other names on the wire.
type (
	// ListPending asks for the next page of pending work.
	ListPending = ListItems
	// PendingList answers ListPending.
	PendingList = ItemList
	// ResolvePending retries or drops the next batch of stuck work.
	ResolvePending = ResolveItems
	// ResolvedPending answers ResolvePending.
	ResolvedPending = ResolvedItems
)

// LatencyBuckets is the length of Stats.Latencies. The last bucket ends at about 36 minutes.
const LatencyBuckets = 120

// LatencyBucket returns the index of a time in Stats.Latencies. Each doubling of microseconds has
// four buckets.
func LatencyBucket(d time.Duration) int {
	us := uint64(max(d.Microseconds(), 0))
	shift := max(bits.Len64(us)-3, 0)
	return min(4*shift+int(us>>shift), LatencyBuckets-1)
}

// LatencyBound returns the upper bound of the latencies in a bucket of Stats.Latencies.
func LatencyBound(bucket int) time.Duration {
	shift := max(bucket/4-1, 0)
	return time.Duration(bucket-4*shift+1) << shift * time.Microsecond
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Payload) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*KeyList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*PendingList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ExportPage) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ImportedKeys) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Stats) IgnoreDeadLetterLogging() {}

// MaxUnknownFields limits how many different unknown fields the answer to an import reports.
const MaxUnknownFields = 20
