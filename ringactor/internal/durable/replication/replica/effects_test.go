package replica

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

func TestEffectsShowTheHistoryOfAState(t *testing.T) {
	var s, other State
	e := (*Effects)(s.Tx())
	if e.Digest() != 0 || e.Counters() != nil {
		t.Errorf("an empty state has the digest %x and the counters %v", e.Digest(), e.Counters())
	}
	entry.Begin(&epochs.Epoch{Id: 1, Floor: 10}).ApplyTo(s.Tx())
	entry.Advance(&messages.Stream{Kind: "a", KindId: 2, Partition: 3, Modulus: 4, Epoch: 1, Number: 9}).ApplyTo(s.Tx())
	for c := range e.History() {
		c.ApplyTo(other.Tx())
	}
	if e.Digest() == 0 || e.Digest() != other.Digest() {
		t.Errorf("the digest is %x, and %x after the history", e.Digest(), other.Digest())
	}
	if got := e.Confirmed("a", 2, 3); got.GetNumber() != 9 || e.Confirmed("a", 1, 3) != nil {
		t.Errorf("confirmed is %v", got)
	}
	entry.Publish(&events.Event{Number: 11, Key: "k"}).ApplyTo(s.Tx())
	if page, err := e.ReadEvents(nil, nil); err != nil || len(page.GetEvents()) != 1 {
		t.Errorf("the page is %v: %v", page, err)
	}
}
