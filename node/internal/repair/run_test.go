package repair

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// lostChild returns a plan in which the child cart.8.1 is lost. Node 1 has a copy of it and of its
// parent, with these spans. Nil spans stand for a node that can't be asked for them.
func lostChild(t *testing.T, finished bool, parent, child []*keyspace.Span) *Plan {
	t.Helper()
	state := withPartition(t, true)
	commands := []proto.Message{
		&metadata.BeginSplit{Kind: "cart", Id: 6, Child: 1}, &metadata.SettleKindPartition{Kind: "cart", Id: 6, Partition: 1, Version: 1},
	}
	if finished {
		commands = append(commands, &metadata.FinishSplit{Group: "cart.6.0", ChildGroupId: 8})
	}
	for i, command := range commands {
		var err error
		if state, _, err = state.Apply(uint64(8+i), command); err != nil {
			t.Fatal(err)
		}
	}
	ofParent, ofChild := &Copy{Group: "cart.6.0", Voters: []uint64{1}, LastIndex: 50}, &Copy{Group: "cart.8.1", Halted: "conflict", LastIndex: 9}
	p := newPlan(state, &survey{replicas: map[uint64]uint64{1: 1}, holders: map[string][]Holder{
		"cart.6.0": {{Node: 1, Replica: 1, Copy: ofParent}}, "cart.8.1": {{Node: 1, Replica: 1, Copy: ofChild}},
	}}, nil)
	if child != nil {
		p.examined[ofParent], p.examined[ofChild] = &Examined{Spans: parent}, &Examined{Spans: child}
	}
	return p
}

func TestThePlanSaysWhatASplitCosts(t *testing.T) {
	half, swept := []*keyspace.Span{{FilledBy: 6}}, []*keyspace.Span{{Modulus: 2}}
	named := Options{Group: "cart.8.1", Node: 1}
	for name, c := range map[string]struct {
		filling       bool
		parent, child []*keyspace.Span
		options       Options
		want          string
	}{
		"half a child": {parent: swept, child: half, want: "none 0: node 1 has missed the end of its split and lacks keys"},
		"with --empty": {parent: swept, child: half, options: Options{Empty: true}, want: "empty 0: all its state; the part of its keys that node 1 has"},
		"the parent's log": {
			parent: []*keyspace.Span{{LastIndex: 40, Sealed: true}, {Modulus: 2}}, child: half, want: "replica 40: writes that had not reached partition 0",
		},
		"a whole child":    {parent: swept, child: swept, want: "replica 9: writes that had not reached node 1"},
		"an old node":      {want: "replica 9: writes that had not reached node 1, and whole keys if"},
		"still filling":    {filling: true, parent: []*keyspace.Span{{}}, child: half, want: "empty 0: nothing"},
		"about to be done": {filling: true, parent: swept, child: half, want: "none 0: its split is being finished"},
		"named":            {parent: swept, child: half, options: named, want: "can't repair: the copy of group cart.8.1 on node 1 lacks keys"},
		"named and accepted": {
			parent: swept, child: half, options: Options{Group: named.Group, Node: 1, Empty: true}, want: "replica 9: the keys that its split had not copied",
		},
	} {
		run, err := NewRun(lostChild(t, !c.filling, c.parent, c.child), c.options)
		got := fmt.Sprint(err)
		if !errors.Is(err, ErrRefused) {
			p := run.Report().Partitions[0]
			got = fmt.Sprintf("%s %d: %s%s", p.Source, p.Index, p.MayLose, p.Problem)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
