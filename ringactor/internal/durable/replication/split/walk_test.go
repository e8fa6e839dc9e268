package split

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// withParts returns a state after parts, at the time of another state.
func withParts(t fixture.Fataler, s replica.State, at *replica.State, parts []*entry.Entry) replica.State {
	e := &entry.Entry{Id: s.Last + 1, Base: s.Last, Clock: &entry.Clock{ElapsedMs: at.ElapsedMs()}, Parts: parts}
	fixture.Must(t, replica.Check(e))
	s, err := s.Apply(0, e)
	fixture.Must(t, err)
	return s
}

func swept(t fixture.Fataler, s replica.State, share *keymap.Share) replica.State {
	for w := (walk{}); !w.ended(); {
		s = withParts(t, s, &s, w.sweepStep(s.Tx(), share))
	}
	return s
}

// recordsOf describes all that a split moves.
func recordsOf(s replica.State) string {
	tx := s.Tx()
	text := fmt.Sprintln(maps.Collect(keystates.From(tx, "")), slices.Collect(reminders.From(tx, nil)), reminders.Failing.Get(tx),
		maps.Collect(reminders.ByName.Rows(tx).Range("", "")), maps.Collect(replies.RequestIDs.Rows(tx).Range("", "")), slices.Collect(replies.Answers.From(tx, "")),
		slices.Collect(messages.Outgoing(tx, 0)), slices.Collect(messages.Kept(tx, 0)), slices.Collect(events.After(tx, "", 0)),
		slices.Collect(epochs.All(tx)), slices.Collect(messages.Streams.From(tx, "")), entry.CountersOf(tx))
	for session := range replies.SessionsFrom(tx, 0) {
		text += fmt.Sprintln(session.GetNodeId(), session.GetIncarnation(), session.GetUpTo())
	}
	for c := range items.Collections.Range(tx, "", "") {
		text += fmt.Sprintln(c.GetKey(), c.GetName(), c.GetCount(), maps.Collect(items.In(tx, c, items.Range{})))
	}
	return text + fmt.Sprintln(fixture.NotesIn(tx, fixture.Notes), fixture.Indexed(tx), fixture.NotesIn(tx, fixture.Copied))
}

// The child ends with what the parent would keep if it had the child's keys.
func TestChildGetsAllRecordsWhileTheyChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var parent, child replica.State
		var w walk
		share := &keymap.Share{Modulus: 2, Partition: rapid.Uint32Range(0, 1).Draw(t, "half")}
		change := func(most int) {
			for range rapid.IntRange(0, most).Draw(t, "entries") {
				e := fixture.DrawEntry(t, parent)
				tx := parent.Tx().Fork()
				e.Effects = slices.DeleteFunc(e.Effects, func(c *entry.Change) bool { // those that no leader proposes
					old, event := messages.Get(tx, c.GetPut().GetNumber()), c.GetPublish()
					if old != nil && (old.GetKey() != c.GetPut().GetKey() || old.GetPlace() != c.GetPut().GetPlace()) || event != nil && event.GetNumber() <= epochs.Last.Get(tx) {
						return true
					}
					c.ApplyTo(tx)
					return false
				})
				next, err := parent.Apply(e.Term, e)
				fixture.Must(t, err)
				if parent = next; w.size > 0 {
					child = withParts(t, child, &parent, changesOf(e, parent.Tx(), share, w.ended()))
				}
			}
		}
		for change(20); !w.ended(); change(2) {
			w.size = min(w.size, 1)
			child = withParts(t, child, &parent, w.copyStep(parent.Tx(), share))
		}
		child = withParts(t, child, &parent, historyOf(parent.Tx()))
		kept := swept(t, parent, share)
		if got, want := recordsOf(child), recordsOf(kept); got != want {
			t.Fatalf("the child has\n%s\nwant\n%s", got, want)
		}
		if got, want := fixture.NotesIn(kept.Tx(), fixture.Staying), fixture.NotesIn(parent.Tx(), fixture.Staying); got != want || fixture.Staying.Len(child.Tx()) > 0 {
			t.Fatalf("of %q the parent keeps %q, and the child has %q", want, got, fixture.NotesIn(child.Tx(), fixture.Staying))
		}
		emptied := withParts(t, swept(t, child, &keymap.Share{FilledBy: 1}), &parent, []*entry.Entry{{Effects: []*entry.Change{entry.Forget()}}})
		if got, want := recordsOf(emptied), recordsOf(replica.State{}); got != want {
			t.Fatalf("before another attempt the child has\n%s", got)
		}
	})
}

func TestEachPartFitsARequest(t *testing.T) {
	d, all := fixture.InMemory(t), &keymap.Share{}
	var last []*entry.Entry
	for range 3 {
		e := d.WriteItems("a", fixture.Appending(2, items.MaxValue-4))
		last = changesOf(e, d.State().Tx(), all, true)
	}
	var child replica.State
	check := func(parts []*entry.Entry) {
		for _, part := range parts {
			if size := len(records.Encode(part)); fillBytes+size > protocol.MaxRuntimeMessage {
				t.Errorf("a part has %d bytes", size)
			}
		}
		child = withParts(t, child, d.State(), parts)
	}
	check(last)
	for w := (walk{size: stepRecords}); !w.ended(); {
		check(w.copyStep(d.State().Tx(), all))
	}
	if got := items.CollectionOf(child.Tx(), "a", fixture.Lines.Name).GetCount(); got != 6 {
		t.Errorf("the child has %d items, want 6", got)
	}
}

func TestStepsAreLargeAndFitIntoOneMessage(t *testing.T) {
	const keys = 4096
	half := &keymap.Share{Modulus: 2}
	for _, c := range []struct {
		name         string
		key, state   int // bytes
		copy, sweeps int // steps
	}{{"large states", 8, 1024, 5, 3}, {"long keys", 1000, 1, 5, 5}} {
		e := &entry.Entry{Id: 1}
		for i := range keys {
			e.Keys = append(e.Keys, &keystates.Key{Key: fmt.Sprintf("%0*d", c.key, i), State: make([]byte, c.state)})
		}
		state, err := replica.State{}.Apply(0, e)
		fixture.Must(t, err)
		steps := func(step func(*walk, *store.Tx, *keymap.Share) []*entry.Entry) (count int) {
			for w := (walk{size: stepRecords}); !w.ended(); count++ {
				if size := (&entry.Entry{Parts: step(&w, state.Tx(), half)}).SizeVT(); size > fillBytes {
					t.Errorf("%s: a step has %d bytes", c.name, size)
				}
			}
			return count
		}
		if copies, sweeps := steps((*walk).copyStep), steps((*walk).sweepStep); copies != c.copy || sweeps != c.sweeps {
			t.Errorf("%s: the copy has %d steps and the sweep %d, want %d and %d", c.name, copies, sweeps, c.copy, c.sweeps)
		}
	}
}
