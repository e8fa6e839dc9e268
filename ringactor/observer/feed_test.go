package observer

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// An observer receives every command once, in several answers if there are many, or is told to load the state.
func TestFeedLeavesOutNoCommand(t *testing.T) {
	const size, last = 4 << 10, 2*commandsMax + 1
	f := &feed{}
	f.restart(1)
	for index := uint64(2); index <= last; index++ {
		f.add(&consensus.Applied{Entry: consensus.Entry{Index: index, Command: wrapperspb.Bytes(make([]byte, size))}})
	}
	if len(f.commands) > commandsMax || f.bytes > commandBytesMax || f.commands[0].entry.Index != f.after+1 {
		t.Fatalf("the feed keeps %d commands of %d bytes above index %d, the first one is %d", len(f.commands), f.bytes, f.after, f.commands[0].entry.Index)
	}
	status := &consensus.Status{Applied: last}
	if a := f.answer(f.after-1, status); !a.GetCompacted() || len(a.GetCommands()) > 0 {
		t.Fatalf("an observer that misses a forgotten command gets %d others, and isn't told to load the state", len(a.GetCommands()))
	}
	after, answers := f.after, 0
	for more := true; more; answers++ {
		a := f.answer(after, status)
		for _, c := range a.GetCommands() {
			if c.GetIndex() != after+1 {
				t.Fatalf("command %d after %d", c.GetIndex(), after)
			}
			after++
		}
		more = a.GetMore()
	}
	if after != last || answers < 2 {
		t.Errorf("%d answers end at command %d of %d", answers, after, last)
	}
	if f.has(last) || !f.has(last-1) || !f.has(0) {
		t.Error("the feed doesn't know which observers have to be told something")
	}
}

// The state of a replica without entries, and any other that is too old, is not sent again: the observer would load it over and over.
func TestFeedSendsNoStateThatIsTooOld(t *testing.T) {
	for _, c := range []struct {
		state, after uint64
		request      *GetState
		want         bool
	}{
		{0, 0, &GetState{}, true},
		{0, 39, &GetState{}, false},
		{40, 39, &GetState{}, true},
		{40, 39, &GetState{AtLeast: 41}, false},
		{40, 50, &GetState{Index: 40, Offset: 1}, true},
		{40, 39, &GetState{Index: 39, Offset: 1}, false},
	} {
		f := &feed{after: c.after, state: &encodedState{index: c.state}}
		if got := f.keeps(c.request); got != c.want {
			t.Errorf("a state at %d with commands after %d, %v: %v", c.state, c.after, c.request, got)
		}
	}
	if (&feed{}).keeps(&GetState{}) {
		t.Error("there is no state")
	}
}

// A replica that starts counts its snapshot as applied before it has loaded it. An observer must not take the commands in it for entries without a command.
func TestObserverSkipsNothingWhileAReplicaLoads(t *testing.T) {
	for _, c := range []struct {
		status *consensus.Status
		want   uint64
	}{
		{&consensus.Status{Applied: 104, Loading: true}, 40},
		{&consensus.Status{Applied: 104, Halted: "its log is damaged"}, 40},
		{&consensus.Status{Applied: 41}, 41},
	} {
		o := &observer{index: 40}
		o.apply(nil, (&feed{}).answer(o.index, c.status))
		if o.index != c.want {
			t.Errorf("after %v the observer is at index %d, want %d", c.status, o.index, c.want)
		}
	}
}
