package replica_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
)

// A snapshot omits indexes and counters, and a mistake in them may show only at a later entry.
func TestRestoredStateBehavesLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var original, restored replica.State
		for range rapid.IntRange(1, 40).Draw(rt, "entries") {
			e := fixture.DrawEntry(rt, original)
			var want, got error
			original, want = original.Apply(1, e)
			restored, got = restored.Apply(1, e)
			if fmt.Sprint(got) != fmt.Sprint(want) {
				rt.Fatalf("%v: got %v, want %v", e, got, want)
			}
			snapshot := fixture.SnapshotBytes(rt, restored)
			if !bytes.Equal(snapshot, fixture.SnapshotBytes(rt, original)) || derivedFrom(restored) != derivedFrom(original) {
				rt.Fatalf("the states differ after %v:\n%s\n%s", e, derivedFrom(restored), derivedFrom(original))
			}
			if rapid.Bool().Draw(rt, "restore") {
				if restored, got = replica.ReadState(bytes.NewReader(snapshot)); got != nil {
					rt.Fatal(got)
				}
			}
		}
	})
}

// derivedFrom describes what a snapshot omits.
func derivedFrom(s replica.State) string {
	tx := s.Tx()
	derived := fmt.Sprintln(s.Bytes(), reminders.Failing.Get(tx), reminders.Last.Get(tx), s.ElapsedMs(), epochs.Last.Get(tx), events.Bytes.Get(tx),
		messages.HasUnbound(tx, "k1"), maps.Collect(messages.Scheduled(tx, messages.InboxLane)), slices.Collect(messages.ActivityLanes(tx)),
		slices.Collect(messages.KeptFor(tx, "k1")), slices.Collect(events.After(tx, "k1", 0)), maps.Collect(reminders.ByName.Rows(tx).Range("", "")))
	for timeMs, at := range replies.IDsByTime(tx) {
		derived += fmt.Sprintln(timeMs, at)
	}
	for key := reminders.NextKey(tx, ""); key != ""; key = reminders.NextKey(tx, key+"\x00") {
		derived += fmt.Sprintln(key, slices.Collect(reminders.OfKey(tx, key, nil)))
	}
	for _, place := range messages.Places {
		derived += fmt.Sprint(messages.UsageOf(tx, place))
	}
	return derived + fmt.Sprint(items.TotalsOf(tx), tx.Totals()) + fixture.Indexed(tx) + fixture.ItemsIn(&s)
}
