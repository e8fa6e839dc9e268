package limits

import (
	"testing"
	"time"
)

func TestARateComesBackAfterStartsWereLost(t *testing.T) {
	for per, halfway := range map[time.Duration]int{15 * time.Second: 40, time.Minute: 20} {
		var w Window
		const now = 2 * time.Hour
		w.fill(now, Rule{Starts: 40, Per: per})
		if first, half, last := w.Count(now, per), w.Count(now+per/2, per), w.Count(now+per, per); first != 40 || half != halfway || last != 0 {
			t.Errorf("per %v, %d, %d and %d starts are used up, want 40, %d and 0", per, first, half, last, halfway)
		}
	}
}
