package durable

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// busyWindows is how many times between two renewals the controller's figures cover.
const busyWindows = 6

// busyness measures how much of a processor a leader takes, for the controller.
type busyness struct {
	since   time.Duration // when the present window began
	time    time.Duration // of the server in it
	windows []uint32      // the earlier ones in thousandths, the oldest first

	// A weighted majority vote (Boyer and Moore, 1981) over the times of turns. lead is at least
	// the time of a key less that of all others. Both times are halved with each window.
	key   string
	lead  time.Duration
	turns time.Duration
}

func (m *busyness) countTurn(key string, took time.Duration) {
	m.turns += took
	switch {
	case key == m.key:
		m.lead += took
	case took > m.lead:
		m.key, m.lead = key, took-m.lead
	default:
		m.lead -= took
	}
}

// keyOf returns the key that the last request has spent its time on.
func (b *batch) keyOf(r *request) string {
	if r.key == "" && len(b.handled) > 0 {
		return b.handled[len(b.handled)-1].key
	}
	return r.key
}

// publishLoad ends a window.
func (s *server) publishLoad() {
	m, now := &s.review.busy, s.env.Boot()
	if !s.serving || now-m.since < renewInterval/2 {
		return
	}
	splitting := !s.isOpen() || s.course().child != 0 || s.head.share.GetSweeps() || s.head.share != nil && s.head.collections.Sweeps()
	if splitting { // its own work counts, too
		m.windows = nil
	}
	m.windows = append(m.windows[max(len(m.windows)+1-busyWindows, 0):], uint32(min(1000*m.time/(now-m.since), 1000))) //nolint:gosec // bounded
	load := effects.Load{
		Group: s.name, Bytes: uint64(s.head.bytes()), HotKey: m.key != "" && m.lead > m.turns/5, Splitting: splitting, Modulus: s.head.share.GetModulus(),
	}
	for _, busy := range m.windows {
		load.Busy += busy
	}
	if load.Busy /= uint32(len(m.windows)); len(m.windows) == busyWindows { //nolint:gosec // bounded
		load.Sustained = slices.Min(m.windows)
	}
	m.since, m.time, m.lead, m.turns = now, 0, m.lead/2, m.turns/2
	s.around.cluster.SetLoad(load)
}
