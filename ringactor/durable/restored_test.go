package durable

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/anypb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// A snapshot omits indexes and counters, and a mistake in them may show only at a later entry.
func TestRestoredStateBehavesLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var original, restored State
		for range rapid.IntRange(1, 40).Draw(rt, "entries") {
			e := drawEntry(rt, original)
			var want, got error
			original, want = original.Apply(1, e)
			restored, got = restored.Apply(1, e)
			if fmt.Sprint(got) != fmt.Sprint(want) {
				rt.Fatalf("%v: got %v, want %v", e, got, want)
			}
			snapshot := writeState(rt, restored)
			if !bytes.Equal(snapshot, writeState(rt, original)) || derivedFrom(restored) != derivedFrom(original) {
				rt.Fatalf("the states differ after %v:\n%s\n%s", e, derivedFrom(restored), derivedFrom(original))
			}
			if rapid.Bool().Draw(rt, "restore") {
				if restored, got = ReadState(bytes.NewReader(snapshot)); got != nil {
					rt.Fatal(got)
				}
			}
		}
	})
}

func writeState(t *rapid.T, s State) []byte {
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// derivedFrom describes what a snapshot omits.
func derivedFrom(s State) string {
	x := s.effectState()
	derived := fmt.Sprint(s.bytes(), s.failing, s.nextReminder, s.elapsedMs(), maps.Collect(s.idsByTime), maps.Collect(s.remindersOf.Range("", "")),
		x.Last(), x.EventBytes(), x.HasUnbound("k1"), maps.Collect(x.Scheduled(effects.InboxLane)), slices.Collect(x.ActivityLanes()),
		slices.Collect(x.ItemsOf("k1")), slices.Collect(x.Events("k1", 0)), maps.Collect(s.named.Range("", "")))
	for _, place := range allPlaces {
		derived += fmt.Sprint(x.Usage(place))
	}
	return derived + fmt.Sprint(s.collections.Totals()) + itemsIn(s)
}

func drawEntry(t *rapid.T, s State) *Entry {
	small := func(name string) uint64 { return rapid.Uint64Range(1, 4).Draw(t, name) }
	step := func() int64 {
		return rapid.SampledFrom([]int64{0, 1, 1000, IDRetention.Milliseconds()}).Draw(t, "step")
	}
	e := &Entry{Id: s.last + 1, Base: s.last, Term: max(small("term")/2, 1), TimeMs: s.timeMs + step() - step()}
	if s.clock != nil || small("upgrade") == 4 {
		e.Clock = &Clock{ElapsedMs: s.elapsedMs() + step(), MissedMs: step(), WallMs: e.TimeMs}
	}
	for i := range small("changes") {
		key := fmt.Sprint("k", small("key"))
		reply := &Reply{Number: small("number")}
		switch rapid.IntRange(0, 16).Draw(t, "change") {
		case 0:
			id := &ReminderID{DueMs: step() - step(), Number: s.nextReminder + i + 1, Relative: e.Clock != nil && small("relative") > 2}
			e.Added = append(e.Added, &Reminder{Id: id, Key: key, Failures: rapid.Uint32Range(0, 1).Draw(t, "failures")})
		case 1:
			e.Ids = append(e.Ids, &RequestID{Key: key, Id: fmt.Append(nil, small("id")), TimeMs: s.elapsedMs(), Reply: reply})
		case 2:
			e.Answered = append(e.Answered, &Answered{NodeId: small("node"), Incarnation: small("life"), UpTo: small("up to") - 1, Replies: []*Reply{reply}})
		case 3:
			e.Keys = append(e.Keys, &Key{Key: key, State: make([]byte, small("size")-1)})
		case 4:
			e.Removed = slices.Collect(s.remindersOfKey(key))
		case 5:
			e.Cancelled = append(e.Cancelled, key)
		case 6:
			e.Closed = append(e.Closed, small("node"))
		case 7, 8:
			e.Effects = append(e.Effects, effects.Put(&effects.Item{
				Number: small("item"), Place: allPlaces[small("place")-1], Key: key, OtherKind: key, Message: &anypb.Any{TypeUrl: key},
				KindId: small("kind") / 3, Waits: small("waits") > 2, DueMs: step(), Failures: rapid.Uint32Range(0, 1).Draw(t, "failures"),
			}))
		case 9:
			e.Effects = append(e.Effects, effects.Remove(small("item")), effects.DropEvents(small("event")))
		case 10:
			e.Effects = append(e.Effects, effects.Publish(&effects.Event{Number: s.effectState().Last() + small("event"), Key: key}))
		case 11:
			e.Effects = append(e.Effects, effects.Advance(&effects.Stream{Kind: key, Epoch: small("epoch"), KindId: small("kind") / 3, Number: small("number")}),
				effects.Begin(&effects.Epoch{Id: small("epoch"), Floor: small("floor")}))
		case 12:
			e.Added = append(e.Added, &Reminder{Id: &ReminderID{Number: s.nextReminder + i + 1}, Key: key, Name: fmt.Sprint(s.last, i)})
		default:
			e.Items = append(e.Items, drawChange(t, key))
		}
	}
	return e
}

// drawChange sometimes writes more than one entry removes after a clear.
func drawChange(t *rapid.T, key string) *collections.Change {
	c := &collections.Change{Key: key, Collection: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "collection"), Clear: rapid.IntRange(0, 3).Draw(t, "clear") == 3}
	for _, n := range rapid.SliceOfN(rapid.IntRange(0, 29), 0, 4).Draw(t, "writes") {
		c.Writes = append(c.Writes, &collections.Write{Name: fmt.Append(nil, n%5), Value: make([]byte, n%2), Deleted: n%3 == 0})
	}
	if rapid.IntRange(0, 199).Draw(t, "many") == 111 {
		for n := range 600 {
			c.Writes = append(c.Writes, &collections.Write{Name: fmt.Append(nil, n)})
		}
	}
	return c
}
