package network

// Deprecated: Use [Network.EndCut].
func (n *Network) Mend(from, to int) { n.EndCut(from, to) }

// Deprecated: Use [Network.ClearFaults].
func (n *Network) MendAll() { n.ClearFaults() }
