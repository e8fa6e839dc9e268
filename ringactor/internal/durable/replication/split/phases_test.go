package split

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// splitDirectory has a kind with one initial partition, which has this modulus.
type splitDirectory struct {
	keymap.Directory // for the methods that a course doesn't need

	modulus uint32
	child   keymap.Partition // partition 1
	index   uint64
}

func (d splitDirectory) Kind(string) keymap.Kind {
	return keymap.NewKind(5, 1, func(uint32) uint32 { return d.modulus })
}

func (d splitDirectory) Index() uint64 { return d.index }

func (d splitDirectory) Partition(_ string, index uint32) keymap.Partition {
	if index == 1 {
		return d.child
	}
	return keymap.Partition{}
}

func TestCourseFollowsTheMetadataWhereTheyCantBeBehind(t *testing.T) {
	const own, other = 1, 2
	filling := func(group uint64, stopped bool) splitDirectory {
		return splitDirectory{child: keymap.Partition{GroupID: group, Filling: true, Stopped: stopped}, index: group + 1}
	}
	before, during, repaired, after := splitDirectory{index: 8}, filling(9, false), filling(12, false), splitDirectory{modulus: 2}
	stopped, cancelled := filling(9, true), splitDirectory{index: 11}
	sealed := func(origin uint64) *keymap.Share { return &keymap.Share{Origin: origin, Attempt: 3, SealedFor: 9} }
	half := func(index uint32, origin uint64) *keymap.Share {
		return &keymap.Share{Modulus: 2, Partition: index, Origin: origin}
	}
	unsealed := &keymap.Share{Origin: own, Attempt: 3}
	sweeping := func(modulus, index uint32) *keymap.Share {
		return &keymap.Share{Modulus: modulus, Partition: index, Origin: own, Sweeps: true}
	}
	for _, c := range []struct {
		name      string
		partition uint32
		share     *keymap.Share
		directory splitDirectory
		want      Course
	}{
		{"no split", 0, nil, before, Course{}},
		{"a child waits", 0, nil, during, Course{Phase: Copying, Child: 9}},
		{"sealed", 0, sealed(own), during, Course{Phase: Finishing, Child: 9}},
		{"sealed, and this node is behind", 0, sealed(own), before, Course{Phase: Finishing, Child: 9}},
		{"sealed for a child that was repaired", 0, sealed(own), repaired, Course{Phase: Rewriting, Next: unsealed}},
		{"sealed in a backup", 0, sealed(other), during, Course{Phase: Rewriting, Next: unsealed}},
		{"finished", 0, sealed(own), after, Course{Phase: Rewriting, Next: sweeping(2, 0)}},
		{"repaired from before the split", 0, nil, after, Course{Phase: Rewriting, Next: sweeping(2, 0)}},
		{"split, and this node is behind", 0, half(0, own), during, Course{}},
		{"split in a backup whose metadata are older", 0, half(0, other), during, Course{Phase: Finishing, Child: 9}},
		{"a recovery has lost the child", 0, half(0, other), before, Course{Phase: Rewriting, Next: sweeping(0, 0)}},
		{"stopped", 0, unsealed, stopped, Course{Phase: Cancelling, Child: 9}},
		{"sealed and stopped", 0, sealed(own), stopped, Course{Phase: Rewriting, Next: unsealed}},
		{"sealed, and another leader has cancelled", 0, sealed(own), cancelled, Course{Phase: Rewriting, Next: unsealed}},
		{"sealed, and this node still sees an earlier split stopped", 0, sealed(own), filling(6, true), Course{Phase: Finishing, Child: 9}},
		{"split in a backup whose metadata are older, and stopped", 0, half(0, other), stopped, Course{Phase: FinishingAnyway, Child: 9}},
		{
			"a cancelled child, whose successor has got the keys", 1, &keymap.Share{Partition: 1, Origin: own, FilledBy: 5},
			splitDirectory{modulus: 2, child: keymap.Partition{GroupID: 12}}, Course{Phase: Filling},
		},
		{"a new child", 1, nil, during, Course{Phase: Filling}},
		{"a child gets its keys", 1, &keymap.Share{Partition: 1, Origin: own, FilledBy: 5}, after, Course{Phase: Rewriting, Next: half(1, own)}},
		{"a child that a repair has copied", 1, &keymap.Share{Modulus: 2, Partition: 1, Origin: other, FilledBy: 5}, after, Course{Phase: Rewriting, Next: sweeping(2, 1)}},
		{"a child with keys, and this node is behind", 1, half(1, own), during, Course{}},
		{"a child with keys in a backup whose metadata are older", 1, half(1, other), during, Course{Phase: Filling}},
		{"a child repaired from its parent's backup", 1, unsealed, after, Course{Phase: Rewriting, Next: sweeping(2, 1)}},
	} {
		got := CourseOf(c.share, partition.Group{Kind: "k", KindID: 5, Partition: c.partition}, own, c.directory)
		next := got.Next
		if got.Next = c.want.Next; got != c.want || !proto.Equal(next, c.want.Next) {
			t.Errorf("%s: got %+v with %v, want %+v with %v", c.name, got, next, c.want, c.want.Next)
		}
	}
}
