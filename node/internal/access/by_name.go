package access

import (
	"slices"
	"time"
)

// HasRole reports whether a user now has a credential whose role passes a test. It is for work that goes on after the
// request that asked for it, and so has no proof. Everybody passes while no credentials are required.
func (t *Tokens) HasRole(name string, passes func(Role) bool) bool {
	if !t.AreRequired() {
		return true
	}
	d := t.directory.Load()
	if d.Doubt != nil {
		return false
	}
	nowMs := time.Now().UnixMilli()
	for _, g := range d.grants {
		isValid := g.principal.Role != "" && (g.untilMs == 0 || nowMs < g.untilMs)
		if isValid && g.principal.Name == name && passes(g.principal.Role) {
			return true
		}
	}
	return slices.ContainsFunc(t.Lines(), func(line Line) bool { return line.Name == name && passes(d.RoleOf(line)) })
}
