package settings

import (
	"fmt"
	"math"
	"time"
)

// MaxHistoryTurns bounds History.Turns. Deleting a key removes all its turns in one entry.
const MaxHistoryTurns = 500

// History says how many turns of each key are kept for operators, and for how long.
type History struct {
	Turns int // 0: none
	Time  time.Duration
	// Chosen tells a kind that wants no history from one that hasn't said.
	Chosen bool
}

// ExpiredUntil returns the elapsed time of the last turns that are too old. Without a history that is all
// of them, so switching it off removes what was kept.
func (h History) ExpiredUntil(nowMs int64) int64 {
	if h.Turns == 0 {
		return math.MaxInt64
	}
	return nowMs - h.Time.Milliseconds()
}

func (h History) validate() error {
	if h.Turns < 0 || h.Turns > MaxHistoryTurns || h.Turns > 0 && h.Time < time.Second {
		return fmt.Errorf("the history has %d turns for %v: want 0 to %d turns, for at least a second", h.Turns, h.Time, MaxHistoryTurns)
	}
	return nil
}
