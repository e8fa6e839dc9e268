package repair

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// withPartition returns five nodes, whose replica ids are their ids, and group cart.6.0 on three.
func withPartition(t *testing.T, settled bool) metadata.State {
	t.Helper()
	var commands []proto.Message
	for id := uint64(1); id <= 5; id++ {
		commands = append(commands, &metadata.RegisterNode{Node: &metadata.Node{NodeId: id, Replica: id, Generation: 1, Address: "n:1", FeatureLevel: 3}})
	}
	commands = append(commands, &metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 3, Partitions: []*metadata.KindReplicas{
		{Replicas: []*metadata.KindReplica{{NodeId: 1, Replica: 1}, {NodeId: 2, Replica: 2}, {NodeId: 5, Replica: 5}}},
	}})
	if settled {
		commands = append(commands, &metadata.SettleKindPartition{Kind: "cart", Id: 6, Version: 1})
	}
	var state metadata.State
	for i, command := range commands {
		var err error
		if state, _, err = state.Apply(uint64(i+1), command); err != nil {
			t.Fatal(err)
		}
	}
	return state
}

func planOf(state metadata.State, copies ...*Copy) *Plan {
	s := &survey{replicas: map[uint64]uint64{1: 1, 2: 2, 3: 3}, holders: map[string][]Holder{}, silent: []uint64{4, 5}}
	for i, c := range copies {
		s.holders["cart.6.0"] = append(s.holders["cart.6.0"], Holder{Node: uint64(i + 1), Replica: uint64(i + 1), Copy: c})
	}
	return newPlan(state, s, []uint64{4, 5})
}

func verdict(p *Plan) string {
	switch {
	case p.Err != nil:
		return p.Err.Error()
	case len(p.Undecided) > 0:
		return "undecided"
	case len(p.Lost) == 0:
		return "works"
	case p.Lost[0].Best.Copy == nil:
		return "no copy"
	}
	return fmt.Sprint("from ", p.Lost[0].Best.Node)
}

// Nodes 4 and 5 are lost. The copies are those of nodes 1 and 2.
func TestPlan(t *testing.T) {
	here, away := []uint64{1, 2, 5}, []uint64{2, 4, 5}
	for name, c := range map[string]struct {
		copies []*Copy
		isNew  bool
		want   string
	}{
		"a majority survives":        {copies: []*Copy{{Voters: here}, {Voters: here}}, want: "works"},
		"a voter has no data":        {copies: []*Copy{{Voters: here}}, want: "from 1"},
		"a removed replica is left":  {copies: []*Copy{{Voters: here, LastIndex: 5}, {Voters: away, LastIndex: 9}}, want: "from 2"},
		"the term counts first":      {copies: []*Copy{{Voters: away, LastTerm: 2, LastIndex: 9}, {Voters: away, LastTerm: 3, LastIndex: 5}}, want: "from 2"},
		"the old half of the voters": {copies: []*Copy{{Voters: here, OutgoingVoters: away}, {Voters: here, OutgoingVoters: away}}, want: "from 1"},
		"a leader has a majority":    {copies: []*Copy{{Voters: away}, {Voters: here, Leads: true}}, want: "works"},
		"a leader hasn't noticed":    {copies: []*Copy{{Voters: []uint64{1, 4, 5}, Leads: true}}, want: "from 1"},
		"a leader can give it data":  {copies: []*Copy{{Voters: here, Leads: true}}, want: "undecided"},
		"the longest log is damaged": {copies: []*Copy{{LastIndex: 9, Halted: "damage", Unreadable: true}, {Voters: here}}, want: "from 2"},
		"a replica is being read":    {copies: []*Copy{{LastIndex: 9, Halted: "damage", Unchecked: true}, {Voters: here}}, want: "undecided"},
		"the best doesn't run yet":   {copies: []*Copy{{LastIndex: 9}, {Voters: away}}, want: "undecided"},
		"nothing is left":            {want: "no copy"},
		"it is being created":        {isNew: true, want: "works"},
	} {
		if got := verdict(planOf(withPartition(t, !c.isNew), c.copies...)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAGroupWhoseLogGrowsIsNotRepaired(t *testing.T) {
	state := withPartition(t, true)
	at := func(index uint64) *Plan { return planOf(state, &Copy{Voters: []uint64{1, 2, 5}, LastIndex: index}) }
	if same, grown := verdict(at(7).confirmedBy(at(7))), verdict(at(8).confirmedBy(at(7))); same != "from 1" || grown != "undecided" {
		t.Errorf("with the same log %q, with a longer one %q", same, grown)
	}
}
