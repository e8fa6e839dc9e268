package applier

import "github.com/hupe1980/rivven-cluster/actors/consensus"

// Usage is what the group and the node's budget need to know about a state.
type Usage struct {
	Bytes  uint64           // 0 unless the machine is a [consensus.Sizer]
	Grower consensus.Grower // the machine's view, if that is one

	// OnDisk says that the machine takes checkpoints. Unwritten is the memory of its changes, and
	// Changes is their number since the last Capture.
	OnDisk    bool
	Unwritten uint64
	Changes   int

	Fields *UsedFields
}

func (a *applier) usage() (u Usage) {
	if m, ok := a.machine.(consensus.Sizer); ok {
		u.Bytes = m.StateBytes() + uint64(a.sessions.size)
	}
	if m, ok := a.machine.(consensus.Viewer); ok {
		u.Grower, _ = m.View().(consensus.Grower)
	}
	if m := a.onDisk(); m != nil {
		u.OnDisk = true
		u.Unwritten, u.Changes = m.Unwritten()
	}
	u.Fields = a.copyUsed()
	a.measured = u
	return u
}
