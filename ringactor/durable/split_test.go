package durable

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// withParts returns a state after parts, at the time of another state.
func withParts(t fataler, s State, at *State, parts []*Entry) State {
	e := &Entry{Id: s.last + 1, Base: s.last, Clock: &Clock{ElapsedMs: at.elapsedMs()}, Parts: parts}
	must(t, Check(e))
	s, err := s.Apply(0, e)
	must(t, err)
	return s
}

func swept(t fataler, s State, share *effects.Share) State {
	for w := (walk{}); w.stage < walkEnded; {
		s = withParts(t, s, &s, w.sweepStep(&s, share))
	}
	return s
}

// recordsOf describes all that a split moves.
func recordsOf(s State) string {
	x := s.effectState()
	text := fmt.Sprintln(maps.Collect(s.Keys("")), slices.Collect(s.remindersFrom(firstDue)), s.failing, maps.Collect(s.named.Range("", "")),
		maps.Collect(s.ids.Range("", "")), maps.Collect(s.answers.All()),
		slices.Collect(x.Outgoing(0)), slices.Collect(x.Items(0)), slices.Collect(x.Events("", 0)), slices.Collect(x.History()))
	for _, session := range s.sessions.All() {
		text += fmt.Sprintln(session.GetNodeId(), session.GetIncarnation(), session.GetUpTo())
	}
	for _, c := range s.collections.From("") {
		text += fmt.Sprintln(c.GetKey(), c.GetName(), c.GetCount(), maps.Collect(s.Items(c.GetKey(), c.GetName())))
	}
	return text
}

// The child ends with what the parent would keep if it had the child's keys.
func TestChildGetsAllRecordsWhileTheyChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var parent, child State
		var w walk
		share := &effects.Share{Modulus: 2, Partition: rapid.Uint32Range(0, 1).Draw(t, "half")}
		change := func(most int) {
			for range rapid.IntRange(0, most).Draw(t, "entries") {
				e := drawEntry(t, parent)
				items := *parent.effectState()
				e.Effects = slices.DeleteFunc(e.Effects, func(c *effects.Change) bool { // those that no leader proposes
					old, event := items.Item(c.GetPut().GetNumber()), c.GetPublish()
					if old != nil && (old.GetKey() != c.GetPut().GetKey() || old.GetPlace() != c.GetPut().GetPlace()) || event != nil && event.GetNumber() <= items.Last() {
						return true
					}
					items.Apply(c)
					return false
				})
				next, err := parent.Apply(e.Term, e)
				must(t, err)
				if parent = next; w.size > 0 {
					child = withParts(t, child, &parent, changesOf(e, &parent, share, w.stage == walkEnded))
				}
			}
		}
		for change(20); w.stage < walkEnded; change(2) {
			w.size = min(w.size, 1)
			child = withParts(t, child, &parent, w.copyStep(&parent, share))
		}
		child = withParts(t, child, &parent, []*Entry{{Effects: slices.Collect(parent.effectState().History())}})
		if got, want := recordsOf(child), recordsOf(swept(t, parent, share)); got != want {
			t.Fatalf("the child has\n%s\nwant\n%s", got, want)
		}
		emptied := withParts(t, swept(t, child, &effects.Share{FilledBy: 1}), &parent, []*Entry{{Effects: []*effects.Change{effects.Forget()}}})
		if got, want := recordsOf(emptied), recordsOf(State{}); got != want {
			t.Fatalf("before another attempt the child has\n%s", got)
		}
	})
}

func TestEachPartFitsARequest(t *testing.T) {
	d, all := inMemory(t), &effects.Share{}
	var last []*Entry
	for range 3 {
		b := newItemBatch(d.state)
		if failed := b.turn("a", appending(2, collections.MaxValue-4)); failed != nil {
			t.Fatal(failed)
		}
		var err error
		d.state, err = d.state.Apply(0, b.entry)
		must(t, err)
		last = changesOf(b.entry, &d.state, all, true)
	}
	var child State
	check := func(parts []*Entry) {
		for _, part := range parts {
			if size := len(records.Encode(part)); fillBytes+size > maxRuntimeMessage {
				t.Errorf("a part has %d bytes", size)
			}
		}
		child = withParts(t, child, &d.state, parts)
	}
	check(last)
	for w := (walk{size: stepRecords}); w.stage < walkEnded; {
		check(w.copyStep(&d.state, all))
	}
	if got := child.collections.Collection("a", lines.Name).GetCount(); got != 6 {
		t.Errorf("the child has %d items, want 6", got)
	}
}

// splitDirectory has a kind with one initial partition, which has this modulus.
type splitDirectory struct {
	modulus uint32
	child   effects.Partition // partition 1
	index   uint64
}

func (d splitDirectory) Kind(string) effects.Kind {
	return effects.NewKind(5, 1, func(uint32) uint32 { return d.modulus })
}

func (splitDirectory) Absent(string, uint64) bool { return false }

func (d splitDirectory) Index() uint64 { return d.index }

func (d splitDirectory) Partition(_ string, index uint32) effects.Partition {
	if index == 1 {
		return d.child
	}
	return effects.Partition{}
}

func TestCourseFollowsTheMetadataWhereTheyCantBeBehind(t *testing.T) {
	const own, other = 1, 2
	filling := func(group uint64, stopped bool) splitDirectory {
		return splitDirectory{child: effects.Partition{GroupID: group, Filling: true, Stopped: stopped}, index: group + 1}
	}
	before, during, repaired, after := splitDirectory{index: 8}, filling(9, false), filling(12, false), splitDirectory{modulus: 2}
	stopped, cancelled := filling(9, true), splitDirectory{index: 11}
	sealed := func(origin uint64) *effects.Share { return &effects.Share{Origin: origin, Attempt: 3, SealedFor: 9} }
	half := func(index uint32, origin uint64) *effects.Share {
		return &effects.Share{Modulus: 2, Partition: index, Origin: origin}
	}
	unsealed := &effects.Share{Origin: own, Attempt: 3}
	sweeping := func(modulus, index uint32) *effects.Share {
		return &effects.Share{Modulus: modulus, Partition: index, Origin: own, Sweeps: true}
	}
	for _, c := range []struct {
		name      string
		partition uint32
		share     *effects.Share
		directory splitDirectory
		want      course
	}{
		{"no split", 0, nil, before, course{}},
		{"a child waits", 0, nil, during, course{child: 9}},
		{"sealed", 0, sealed(own), during, course{child: 9, ending: effects.Finish}},
		{"sealed, and this node is behind", 0, sealed(own), before, course{child: 9, ending: effects.Finish}},
		{"sealed for a child that was repaired", 0, sealed(own), repaired, course{next: unsealed}},
		{"sealed in a backup", 0, sealed(other), during, course{next: unsealed}},
		{"finished", 0, sealed(own), after, course{next: sweeping(2, 0)}},
		{"repaired from before the split", 0, nil, after, course{next: sweeping(2, 0)}},
		{"split, and this node is behind", 0, half(0, own), during, course{}},
		{"split in a backup whose metadata are older", 0, half(0, other), during, course{child: 9, ending: effects.Finish}},
		{"a recovery has lost the child", 0, half(0, other), before, course{next: sweeping(0, 0)}},
		{"stopped", 0, unsealed, stopped, course{child: 9, ending: effects.Cancel}},
		{"sealed and stopped", 0, sealed(own), stopped, course{next: unsealed}},
		{"sealed, and another leader has cancelled", 0, sealed(own), cancelled, course{next: unsealed}},
		{"sealed, and this node still sees an earlier split stopped", 0, sealed(own), filling(6, true), course{child: 9, ending: effects.Finish}},
		{"split in a backup whose metadata are older, and stopped", 0, half(0, other), stopped, course{child: 9, ending: effects.FinishAnyway}},
		{
			"a cancelled child, whose successor has got the keys", 1, &effects.Share{Partition: 1, Origin: own, FilledBy: 5},
			splitDirectory{modulus: 2, child: effects.Partition{GroupID: 12}}, course{filling: true},
		},
		{"a new child", 1, nil, during, course{filling: true}},
		{"a child gets its keys", 1, &effects.Share{Partition: 1, Origin: own, FilledBy: 5}, after, course{next: half(1, own)}},
		{"a child that a repair has copied", 1, &effects.Share{Modulus: 2, Partition: 1, Origin: other, FilledBy: 5}, after, course{next: sweeping(2, 1)}},
		{"a child with keys, and this node is behind", 1, half(1, own), during, course{}},
		{"a child with keys in a backup whose metadata are older", 1, half(1, other), during, course{filling: true}},
		{"a child repaired from its parent's backup", 1, unsealed, after, course{next: sweeping(2, 1)}},
	} {
		got := courseOf(c.share, partition.Group{Kind: "k", KindID: 5, Partition: c.partition}, own, c.directory)
		next := got.next
		if got.next = c.want.next; got != c.want || !proto.Equal(next, c.want.next) {
			t.Errorf("%s: got %+v with %v, want %+v with %v", c.name, got, next, c.want, c.want.next)
		}
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithAShare(t *testing.T) {
	d := inMemory(t)
	d.commit("a", appending(2, 3))
	share := &effects.Share{Modulus: 4, Partition: 3, Origin: 7, Sweeps: true, Attempt: 2, SealedFor: 9}
	s, err := d.state.Apply(0, &Entry{Id: 5, Base: d.state.last, Share: share})
	must(t, err)
	const file = "testdata/snapshot-v5.bin"
	got := snapshotBytes(t, s)
	if _, err := os.Stat(file); err != nil && *addGolden {
		must(t, os.WriteFile(file, got, 0o600))
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) || got[4] != snapshotVersionShare {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if again := reread(t, s); again.Digest() != s.Digest() || !proto.Equal(again.Share(), share) {
		t.Errorf("%s has another state", file)
	}
}
