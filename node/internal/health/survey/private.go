package survey

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// A view is shown to anybody, even without a token. So texts that may contain users' data are set
// aside when they enter it, and only a view from Revealing puts them back, into its findings.

// withheld replaces a text that the reader may not see.
const withheld = "see the node's log, or ask with a token that may read states"

// Revealing returns the view for a reader who may read the states of some kinds. mayRead gets "" for
// what belongs to no kind, such as a group of the app.
func (v *View) Revealing(mayRead func(kind string) bool) *View {
	revealing := *v
	revealing.mayRead = mayRead
	return &revealing
}

func (v *View) reveals(group string) bool { return v.mayRead != nil && v.mayRead(KindOf(group)) }

// KindOf returns the kind whose data a group has, or "".
func KindOf(group string) string {
	if p, ok := partition.ParseGroup(group); ok {
		return p.Kind
	}
	return ""
}

// PublicReason returns what anybody may read of the reason why a replica halted or a snapshot
// failed. Except in the metadata, such a reason may quote an error or a panic of the app's code.
func PublicReason(group, reason string) string {
	if reason == "" || group == actors.GroupMeta {
		return reason
	}
	return withheld
}

// sightingOf takes the reasons out of a replica's description.
func sightingOf(n *node, r *Replica) sighting {
	s := sighting{Replica: r, node: n}
	if r.Halted != "" || r.SnapshotError != "" {
		s.private = &Replica{Halted: r.Halted, SnapshotError: r.SnapshotError}
		r.Halted, r.SnapshotError = PublicReason(r.Group, r.Halted), PublicReason(r.Group, r.SnapshotError)
	}
	return s
}

// text returns one of a replica's texts, as far as the reader may see it.
func (v *View) text(s sighting, field func(*Replica) string) string {
	if private := field(s.private); private != "" && v.reveals(s.Group) {
		return private
	}
	return field(s.Replica)
}

// message returns the message of a node's problem, as far as the reader may see it.
func (v *View) message(n *node, p *Problem) string {
	reveals := v.reveals(p.Group)
	if reveals && p.Private != "" {
		return clip(p.Message) + " (" + clip(p.Private) + ")"
	}
	return clip(p.Message)
}
