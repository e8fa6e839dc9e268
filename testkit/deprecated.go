package testkit

import (
	"time"
)

// Agreed is a name of an earlier release.
//
// Deprecated: Use [SameIndexes].
func Agreed(v View) error { return SameIndexes(v) }

// Seen is a name of an earlier release.
//
// Deprecated: Use [AllSeeEachOther].
func Seen(v View) error { return AllSeeEachOther(v) }

// Holds is a name of an earlier release.
//
// Deprecated: Use [World.Consistently].
func (w *World) Holds(name string, d time.Duration, f func(View) error) {
	w.Consistently(name, d, f)
}

// Others is a name of an earlier release.
//
// Deprecated: Use [World.NodesWithout].
func (w *World) Others(but ...*Node) []*Node { return w.NodesWithout(but...) }

// Must is a name of an earlier release.
//
// Deprecated: Use [World.PutEventually].
func (w *World) Must(client int, n *Node, key, value string, limit time.Duration) {
	w.PutEventually(client, n, key, value, limit)
}
