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
	Turns int // 0 turns the history off
	Time  time.Duration
	// Chosen says that the app has set the option. It distinguishes "no history" from the default.
	Chosen bool
}

// ExpiredUntil returns the elapsed time up to which past turns are too old to keep. If the history is off, all turns
// are too old, so switching it off removes what was kept.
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
