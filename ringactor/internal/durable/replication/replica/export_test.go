package replica

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const SnapshotNewest = snapshotNewest

func (s *State) Head() []byte { return s.head() }

type Machine = machine

func NewMachine() *Machine { return &machine{replica: &Replica{}} }

func (m *machine) State() *State { return &m.state }

func (m *machine) SetState(s State) { m.state = s }

func StateOfOutline(m consensus.Machine) *State { return &m.(*outline).machine.state }
