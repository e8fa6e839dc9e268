package durable

import (
	"bytes"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

func TestChildHasConfirmedWhatItsParentHadBeforeTheirSplit(t *testing.T) {
	moduli := map[uint32]uint32{0: 4, 1: 4} // 0 has split off 1, and later 2; 1 has split off 3
	kind := effects.NewKind(5, 1, func(index uint32) uint32 { return moduli[index] })
	var sender effects.State
	for _, x := range []*effects.Stream{
		{Partition: 0, Modulus: 1, Number: 10}, {Partition: 0, Modulus: 2, Number: 20}, {Partition: 0, Modulus: 4, Number: 30},
		{Partition: 1, Number: 40}, // of an older leader, which may have written it after the split
	} {
		x.Kind, x.KindId, x.Epoch = "k", 5, 1
		sender.Apply(effects.Advance(x))
	}
	for partition, want := range []uint64{30, 40, 20, 10} {
		if got := sender.Confirmed("k", kind, uint32(partition)); got.GetNumber() != want {
			t.Errorf("partition %d has confirmed %v, want the number %d", partition, got, want)
		}
	}
	if got := sender.Confirmed("k", effects.Kind{ID: 6, Partitions: 1}, 0); got != nil {
		t.Errorf("a new kind of that name has confirmed %v", got)
	}
}

// sent is the last message that a sender has delivered in the last epoch of its history.
type sent struct {
	kindID             uint64
	partition, modulus uint32
	history            []*effects.Epoch
	number             uint64
}

func TestLossOfASenderIsReportedOnceAcrossItsSplits(t *testing.T) {
	after := func(history []*effects.Epoch, id, previousLast, floor uint64) []*effects.Epoch {
		e := &effects.Epoch{Id: id, Floor: floor}
		if len(history) > 0 {
			e.Previous, e.PreviousLast = history[len(history)-1].GetId(), previousLast
		}
		return append(history[:len(history):len(history)], e)
	}
	whole := after(nil, 1, 0, 0)
	left, right := after(whole, 2, 10, 100), after(whole, 3, 10, 100)
	repaired, backAtTheSplit := after(whole, 4, 5, 200), after(whole, 5, 10, 200)
	first := sent{1, 0, 1, whole, 10}
	for name, c := range map[string]struct {
		deliveries []sent
		reports    int
	}{
		"splits alone":                {[]sent{first, {1, 0, 2, left, 110}, {1, 3, 4, after(right, 6, 100, 200), 210}, {1, 1, 4, after(right, 7, 100, 200), 210}}, 0},
		"a late delivery of a parent": {[]sent{{1, 3, 4, after(right, 6, 100, 200), 210}, {1, 1, 2, right, 100}}, 0},
		"another kind of that name":   {[]sent{first, {2, 0, 1, after(nil, 6, 0, 0), 5}}, 0},
		"forgotten epochs":            {[]sent{first, {1, 0, 4, after(left, 6, 100, 200)[2:], 210}}, 0},
		"a repair that loses nothing": {[]sent{first, {1, 0, 2, left, 110}, {1, 1, 2, backAtTheSplit, 210}}, 0},
		"repaired, then split":        {[]sent{first, {1, 1, 2, after(repaired, 6, 200, 300), 310}}, 1},
		"reported, then split":        {[]sent{first, {1, 0, 1, repaired, 210}, {1, 0, 2, after(repaired, 6, 210, 300), 310}}, 1},
		"back to before the split":    {[]sent{first, {1, 1, 2, right, 110}, {1, 1, 2, backAtTheSplit, 210}, {1, 1, 4, after(backAtTheSplit, 6, 210, 300), 310}}, 1},
		"back to before two splits":   {[]sent{first, {1, 1, 2, right, 110}, {1, 3, 4, backAtTheSplit, 210}}, 1},
		"back to before any message":  {[]sent{first, {1, 0, 1, after(nil, 6, 0, 200), 210}}, 1},
	} {
		s := newSums(t, Config{})
		for _, d := range c.deliveries {
			s.take(&effects.Deliver{KindId: d.kindID, Partition: d.partition, Modulus: d.modulus, Epoch: d.history[len(d.history)-1], History: d.history}, d.number)
		}
		if got := s.Stuck(); len(got) != c.reports {
			t.Errorf("%s: the dead letters are %q, want %d", name, got, c.reports)
		}
	}
}

func TestAnswerRemovesItsCallFromTheOutbox(t *testing.T) {
	caller, callee := newSums(t, Config{}), newSums(t, Config{})
	call := &effects.Item{Place: effects.Outbox, Key: "a", OtherKind: "callee", OtherKey: "b", Call: true, Message: consensus.Pack(wrapperspb.Int64(1))}
	caller.commit(caller.localKind, func(b *batch) { b.post(call) })
	deliver := func(from, to sums, kind string) {
		m := &effects.Deliver{Kind: kind, KindId: 1, Modulus: 1, Epoch: from.state.effects.Epoch()}
		for it := range from.state.effects.Outgoing(0) {
			m.Messages = append(m.Messages, it)
		}
		to.commit(to.localKind, func(b *batch) { b.deliver(&request{}, m) })
	}
	deliver(caller, callee, "caller")
	if deliver(callee, caller, "callee"); caller.state.Get("a") == nil || caller.state.effects.Item(call.GetNumber()) != nil {
		t.Errorf("the caller has the state %q, and %v in its outbox", caller.state.Get("a"), caller.state.effects.Item(call.GetNumber()))
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithModuli(t *testing.T) {
	received := &effects.Stream{Kind: "from", Partition: 1, Epoch: 3, Number: 7, Modulus: 2, SenderId: 4}
	changes := []*effects.Change{
		effects.Advance(received),
		effects.Advance(&effects.Stream{Kind: "to", KindId: 5, Epoch: 9, Number: 1, Modulus: 1}),
		effects.Advance(&effects.Stream{Kind: "to", KindId: 5, Epoch: 9, Number: 2, Modulus: 2}),
		effects.Put(&effects.Item{Number: 3, Place: effects.Inbox, Key: "a", Call: true, CallNumber: 7, Message: consensus.Pack(wrapperspb.Int64(1))}),
	}
	s, err := State{}.Apply(0, &Entry{Id: 5, Clock: &Clock{}, Effects: changes})
	must(t, err)
	const file = "testdata/snapshot-v6.bin"
	got := snapshotBytes(t, s)
	if _, err := os.Stat(file); err != nil && *addGolden {
		must(t, os.WriteFile(file, got, 0o600))
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) || got[4] != snapshotVersionModuli {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if again := reread(t, s); again.Digest() != s.Digest() || !proto.Equal(again.Effects().Received(3), received) {
		t.Errorf("%s has another state", file)
	}
}
