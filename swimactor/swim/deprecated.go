package swim

import (
	"time"
)

// Deprecated: Use [Died].
const Failed = Died

// Gone is a name of an earlier release.
//
// Deprecated: Use [Core.HasLeft].
func (c *Core) Gone() bool { return c.HasLeft() }

// PeerLost is a name of an earlier release.
//
// Deprecated: Use [Core.PeerDisconnected].
func (c *Core) PeerLost(now time.Duration, id, generation uint64) Output {
	return c.PeerDisconnected(now, id, generation)
}

// PeerBack is a name of an earlier release.
//
// Deprecated: Use [Core.PeerConnected].
func (c *Core) PeerBack(now time.Duration, id, generation uint64) Output {
	return c.PeerConnected(now, id, generation)
}
