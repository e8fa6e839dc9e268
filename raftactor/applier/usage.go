package applier

import "github.com/hupe1980/rivven-cluster/actors/consensus"

// Usage is what the node's budget needs to know about a state.
type Usage struct {
	Bytes  uint64           // 0 unless the machine is a [consensus.Sizer]
	Grower consensus.Grower // the machine's view, if that is one
}

func (a *applier) usage() (u Usage) {
	if m, ok := a.machine.(consensus.Sizer); ok {
		u.Bytes = m.StateBytes() + uint64(a.sessions.size)
	}
	if m, ok := a.machine.(consensus.Viewer); ok {
		u.Grower, _ = m.View().(consensus.Grower)
	}
	a.measured = u
	return u
}
