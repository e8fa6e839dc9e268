package leaderrank

import (
	"fmt"
	"time"
)

// TagSlow is the member tag of a node that is much slower than its peers. Its value is the cause.
const TagSlow = "cluster$slow"

// TagDelay accompanies TagSlow, and says what the slowness costs callers. See [Slowness].
const TagDelay = "cluster$delay"

// TagSlowLogs accompanies TagSlow if the disk of the node's logs is among the causes. TagSlow names only one of them.
const TagSlowLogs = "cluster$slow-logs"

// Slowness is a slow node's estimate of what its callers would gain and lose with another leader. Both times are means
// over all callers. It is zero for a healthy node.
type Slowness struct {
	// Delay is how much longer a write takes than it would with a healthy leader in the same place.
	Delay time.Duration
	// Detour is how much longer it would take with a leader in another zone, because some callers are in this one.
	Detour time.Duration
}

// unknownDelay stands for the delay of a slow node whose estimate can't be read.
const unknownDelay = time.Hour

// Yields reports whether a healthy node in any zone would answer sooner.
func (s Slowness) Yields() bool { return s.Delay > s.Detour }

// Tag returns the value of [TagDelay].
func (s Slowness) Tag() string {
	return fmt.Sprintf("%d %d", s.Delay.Milliseconds(), s.Detour.Milliseconds())
}

// SlownessOf reads the tags of a member.
func SlownessOf(tags map[string]string) Slowness {
	if tags[TagSlow] == "" {
		return Slowness{}
	}
	var delay, detour uint32
	if _, err := fmt.Sscan(tags[TagDelay], &delay, &detour); err != nil {
		return Slowness{Delay: unknownDelay}
	}
	return Slowness{Delay: time.Duration(delay) * time.Millisecond, Detour: time.Duration(detour) * time.Millisecond}
}
