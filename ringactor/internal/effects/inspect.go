package effects

import (
	"math/bits"
	"time"
)

// PlaceReminders is the place of reminders for operators, who see them among the items.
const PlaceReminders = "reminders"

// PlaceNames has what operators call the places, in their order, and then PlaceReminders.
var PlaceNames = [...]string{"outbox", "inbox", "activities", "dead_letters", PlaceReminders}

// Name returns what operators call a valid place.
func (x Place) Name() string { return PlaceNames[x-Outbox] }

// LatencyBuckets is the length of Stats.Latencies. The last bucket ends at about 36 minutes.
const LatencyBuckets = 120

// LatencyBucket returns the index of a time in Stats.Latencies. Each doubling of microseconds has
// four buckets.
func LatencyBucket(d time.Duration) int {
	us := uint64(max(d.Microseconds(), 0))
	shift := max(bits.Len64(us)-3, 0)
	return min(4*shift+int(us>>shift), LatencyBuckets-1)
}

// LatencyBound returns the time at which a bucket ends.
func LatencyBound(bucket int) time.Duration {
	shift := max(bucket/4-1, 0)
	return time.Duration(bucket-4*shift+1) << shift * time.Microsecond
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Payload) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*KeyList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ItemList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ExportPage) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ImportedKeys) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Stats) IgnoreDeadLetterLogging() {}
