package transport

import "github.com/hupe1980/rivven-cluster/actors"

// Lanes is a name of an earlier release.
//
// Deprecated: Use [Kind.Classes].
func (k Kind) Lanes() []actors.Class { return k.Classes() }
