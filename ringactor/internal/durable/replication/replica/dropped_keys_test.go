package replica_test

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// publishAndDrop returns the state after an event for each key has come and gone. noted is false below
// feature level 4.
func publishAndDrop(t *testing.T, state replica.State, noted bool, keys ...string) replica.State {
	t.Helper()
	e, fork := &entry.Entry{Id: state.Last + 1, Base: state.Last, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}}, state.Tx().Fork()
	for _, key := range keys {
		c := entry.Publish(&events.Event{Number: events.Last.Get(fork) + 1, Key: key})
		c.ApplyTo(fork)
		e.Effects = append(e.Effects, c)
	}
	if noted {
		events.NoteDrop(fork, events.Last.Get(fork))
	}
	e.Effects, e.Records = append(e.Effects, entry.DropEvents(events.Last.Get(fork))), fork.Changes()
	state, err := state.Apply(1, e)
	fixture.Must(t, err)
	return state
}

func wantLost(t *testing.T, state replica.State, key string, after uint64, want bool) {
	t.Helper()
	if _, err := events.Read(state.Tx(), &events.ReadEvents{Key: key, After: &events.Position{Number: after}}, nil); (err != nil) != want {
		t.Errorf("key %q after %d: %v", key, after, err)
	}
}

func TestACursorIsLostOnlyWithEventsOfItsKey(t *testing.T) {
	state := publishAndDrop(t, replica.State{}, false, "a", "b")
	wantLost(t, state, "quiet", 1, true)
	state = publishAndDrop(t, publishAndDrop(t, state, true, "a", "b"), true, "a")
	wantLost(t, state, "quiet", 1, true)
	wantLost(t, state, "quiet", 2, false)
	wantLost(t, state, "b", 3, true)
	wantLost(t, state, "b", 4, false)
	wantLost(t, state, "a", 4, true)
	wantLost(t, state, "", 4, true)
	wantLost(t, state, "", 5, false)

	var keys []string
	for i := range events.MaxDroppedKeys {
		keys = append(keys, fmt.Sprint("k", i))
	}
	state = publishAndDrop(t, publishAndDrop(t, state, true, keys...), true, keys...)
	wantLost(t, state, "quiet", 5, false)
	wantLost(t, state, "a", 4, true)
	wantLost(t, publishAndDrop(t, state, true, "one more"), "quiet", 5, true)
	wantLost(t, publishAndDrop(t, state, false, "quiet"), "quiet", 5, true)
}

func TestDroppedKeysAndBoundCallsKeepTheirFormat(t *testing.T) {
	state := publishAndDrop(t, publishAndDrop(t, replica.State{}, false, "old"), true, "a", "b", "a")
	fork := new(store.Tx).Fork()
	messages.AwaitedTable.Put(fork, &messages.Awaited{Key: "a", Id: 1, OtherKind: "stock", KindId: 17, BoundNumber: 2})
	state, err := state.Apply(1, &entry.Entry{Id: 9, Base: state.Last, Term: 1, Records: fork.Changes()})
	fixture.Must(t, err)
	var written bytes.Buffer
	_, err = state.WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/dropped_keys.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err = replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	wantLost(t, state, "b", 2, true)
	wantLost(t, state, "b", 3, false)
}
