package drawn

import (
	"fmt"
	"time"
)

// howWorse says how a sort fares clearly worse now than before, or returns "" if it doesn't. It does if
//   - a fifth less is served,
//   - its median or its slow time has more than doubled, unless a tenth more is served, or
//   - its repeats have more than doubled.
//
// Times get 10 ms on top, and counts a twentieth of what was offered.
func howWorse(mix Mix, sort Sort, now, before Result) string {
	n, b := now.Figures[sort], before.Figures[sort]
	few := max(b.Offered/20, 1)
	slack := 10*time.Millisecond + allowedWait(mix, sort)
	switch {
	// Readers and consumers are offered less if the writers have fared worse, which isn't their loss.
	case n.Served < b.Served*4/5 && n.Served < b.Served-few && n.share() < b.share()*4/5:
		return fmt.Sprintf("%d of %d served instead of %d of %d", n.Served, n.Offered, b.Served, b.Offered)
	case b.Served == b.Offered && n.Served < min(n.Offered, b.Served)-few:
		return fmt.Sprintf("%d of %d served instead of all %d", n.Served, n.Offered, b.Served)
	case n.Repeated > 2*b.Repeated+few:
		return fmt.Sprintf("%d repeats instead of %d", n.Repeated, b.Repeated)
	case n.Served > b.Served*11/10 || b.Served == 0: // the times are those of other calls
		return ""
	case n.Median > 2*b.Median+slack:
		return fmt.Sprintf("a median of %v instead of %v", n.Median.Round(ms), b.Median.Round(ms))
	case n.Slow > 2*b.Slow+slack:
		return fmt.Sprintf("a 90th percentile of %v instead of %v", n.Slow.Round(ms), b.Slow.Round(ms))
	}
	return ""
}

func (f Figures) share() float64 { return float64(f.Served) / float64(max(f.Offered, 1)) }

// allowedWait is the price of the promises that the notes on upgrading name.
func allowedWait(mix Mix, sort Sort) time.Duration {
	return 0
}
