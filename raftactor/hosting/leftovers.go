package hosting

import "github.com/hupe1980/rivven-cluster/internal/messages/wiping"

// leftovers lists the replicas that a wipe can't ask, because they will never run again.
func (h *host) leftovers() *wiping.Leftovers {
	left := &wiping.Leftovers{}
	for _, r := range h.replicas {
		switch {
		case r.deleted, r.removed:
			left.Removing = append(left.Removing, r.group)
		case r.fenced:
			left.SetAside = append(left.SetAside, r.group)
		}
	}
	return left
}
