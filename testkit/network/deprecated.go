package network

// Mend is a name of an earlier release.
//
// Deprecated: Use [Network.EndCut].
func (n *Network) Mend(from, to int) { n.EndCut(from, to) }

// MendAll is a name of an earlier release.
//
// Deprecated: Use [Network.ClearFaults].
func (n *Network) MendAll() { n.ClearFaults() }
