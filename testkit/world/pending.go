package world

import (
	"fmt"
	"slices"
)

// Pending counts what the present life of the host still waits for: its actors' timers, by receiver and type of message, and
// the tasks that its actors have started, by name. The keys are meant for people, and may change.
func (h *Host) Pending() map[string]int {
	counts, q := map[string]int{}, &h.world.queue
	if !h.up {
		return counts
	}
	for _, t := range slices.Concat(q.now[q.head:], q.later) {
		if m, ok := t.action.(*messageTimer); ok && m.env == h.env {
			counts[fmt.Sprintf("timers of %s with %T", m.pid.GetId(), m.msg)]++
		}
	}
	for _, t := range h.world.tasks.open {
		if t.env == h.env && t.isBrief {
			counts["tasks of "+t.name]++
		}
	}
	return counts
}
