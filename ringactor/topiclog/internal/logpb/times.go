package logpb

import (
	"encoding/binary"
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/record"
)

// NoTime is lower than the time of any event.
const NoTime = math.MinInt64

// Times sums up the times that producers have given the records of a batch.
type Times struct {
	highest    int64
	hasUntimed bool
}

// Latest returns the highest time in milliseconds, where a record without one has the leader's time.
func (t Times) Latest(leaderMs int64) int64 {
	if t.hasUntimed {
		return max(t.highest, leaderMs)
	}
	return t.highest
}

// CheckRecords is Check for a topic with records, and also returns their times.
func (x *Batch) CheckRecords() (Times, error) {
	if body := x.kafkaBody(); body != nil { // the node that took them from their producer has read them
		return Times{highest: int64(binary.LittleEndian.Uint64(body[1:]))}, nil
	}
	t := Times{highest: NoTime}
	err := x.Visit(func(event []byte) {
		if ms, ok := record.TimeOf(event); ok {
			t.highest = max(t.highest, ms)
		} else {
			t.hasUntimed = true
		}
	})
	return t, err
}

// Latest returns the highest time of a stored batch of records. No search may pass over a malformed batch.
func (x *Batch) Latest() int64 {
	if x.LatestMs != 0 {
		return x.LatestMs
	}
	t, err := x.CheckRecords()
	if err != nil {
		return math.MaxInt64
	}
	return t.Latest(x.Time)
}
