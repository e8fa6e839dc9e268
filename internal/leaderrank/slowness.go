package leaderrank

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/vitals"
)

// Slowness is a slow node's estimate of what its callers would gain and lose with another leader. Both times are means
// over all callers. It is zero for a healthy node.
type Slowness struct {
	// Delay is how much longer a write takes than it would with a healthy leader in the same place.
	Delay time.Duration
	// Detour is how much longer it would take with a leader in another zone, because some callers are in this one.
	Detour time.Duration
}

// unknownDelay stands for the delay of a slow node that gives no estimate. Such a node is of an earlier version, and
// would hand any leadership back.
const unknownDelay = time.Hour

// Yields reports whether a healthy node in any zone would answer sooner.
func (s Slowness) Yields() bool { return s.Delay > s.Detour }

// HandsBack reports whether the node is of an earlier version, and leads nothing while it is slow.
func (s Slowness) HandsBack() bool { return s.Delay == unknownDelay }

// Tag returns the value of [vitals.TagDelay].
func (s Slowness) Tag() string {
	return fmt.Sprintf("%d %d", s.Delay.Milliseconds(), s.Detour.Milliseconds())
}

// SlownessOf reads the tags of a member.
func SlownessOf(tags map[string]string) Slowness {
	if tags[vitals.TagSlow] == "" {
		return Slowness{}
	}
	var delay, detour uint32
	if _, err := fmt.Sscan(tags[vitals.TagDelay], &delay, &detour); err != nil {
		return Slowness{Delay: unknownDelay}
	}
	return Slowness{Delay: time.Duration(delay) * time.Millisecond, Detour: time.Duration(detour) * time.Millisecond}
}
