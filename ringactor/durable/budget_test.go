package durable

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// room is a budget with so many bytes left.
type room uint64

func (r room) Admit(pending uint64) error {
	if pending >= uint64(r) {
		return consensus.ErrOverBudget
	}
	return nil
}

func overBudget(r *Reply) bool {
	return r.GetFailed() != nil && errors.Is(r.GetFailed().AsError(), partition.ErrOverBudget)
}

func TestOnlyGrowthIsRefusedAtTheBudget(t *testing.T) {
	for _, c := range []struct {
		name, key, id string
		message       proto.Message
		refused       bool
	}{
		{name: "new key", key: "b", message: wrapperspb.Int64(1), refused: true},
		{name: "new reminder", key: "a", message: wrapperspb.String("remind"), refused: true},
		{name: "new id", key: "a", id: "new", message: wrapperspb.Int64(1), refused: true},
		{name: "repeated id", key: "a", id: "old", message: wrapperspb.Int64(1)},
		{name: "read", key: "a", message: wrapperspb.Int64(0)},
		{name: "read of no key", key: "b", message: wrapperspb.Int64(0)},
		{name: "overwrite", key: "a", message: wrapperspb.Int64(1)},
		{name: "delete", key: "a", message: wrapperspb.String("delete")},
		{name: "delete with an id", key: "a", id: "new", message: wrapperspb.String("delete")},
	} {
		p := newPartitionState(t)
		first := p.request(1, "a", wrapperspb.Int64(1))
		first.id = []byte("old")
		p.run(first)
		b, r := newBatch(p.state, add, p.now), p.request(1, c.key, c.message)
		b.allowance.budget = room(0)
		r.id = []byte(c.id)
		b.run(r)
		if overBudget(b.replies[0]) != c.refused || c.refused && b.changes() {
			t.Errorf("%s: answer %v, entry %v, want refused: %v", c.name, b.replies[0], b.entry, c.refused)
		}
	}
}

func TestABatchCountsItsOwnGrowth(t *testing.T) {
	p := newPartitionState(t)
	b := newBatch(p.state, add, p.now)
	b.allowance.budget = room(1)
	b.run(p.request(1, "a", wrapperspb.Int64(1)))
	b.run(p.request(1, "b", wrapperspb.Int64(1)))
	if overBudget(b.replies[0]) || !overBudget(b.replies[1]) {
		t.Errorf("got %v, want only the second one refused", b.replies)
	}
}

func TestMemoryIsThatOfTheRestoredState(t *testing.T) {
	p := newPartitionState(t)
	messages := []proto.Message{wrapperspb.Int64(1 << 40), wrapperspb.String("remind"), wrapperspb.String("cancel"), wrapperspb.String("delete")}
	for i := range 200 {
		r := p.request(uint64(1+i%3), fmt.Sprint(i%7), messages[i%len(messages)])
		r.id, r.router.answered = fmt.Append(nil, i), uint64(i/2)
		p.now = p.now.Add(IDRetention / 20)
		p.run(r)
		if got := reread(t, p.state).memory; got != p.state.memory {
			t.Fatalf("after request %d the state counts %d bytes, and its snapshot %d", i, p.state.memory, got)
		}
	}
}

func reread(t *testing.T, s State) State {
	t.Helper()
	var snapshot bytes.Buffer
	if _, err := s.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	return restored
}

func TestMemoryIsCloseToTheHeap(t *testing.T) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools are emptied in two steps
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	message := pack(t, wrapperspb.Int64(1))
	keys := func(size int) func(*State, string, uint64) {
		return func(s *State, key string, _ uint64) { s.putKey(&Key{Key: key, State: make([]byte, size)}) }
	}
	for name, put := range map[string]func(*State, string, uint64){
		"small keys": keys(8), "keys of 1 kB": keys(1100), "keys of 33 kB": keys(33_000),
		"reminders": func(s *State, key string, n uint64) {
			s.putReminder(&Reminder{Id: &ReminderID{DueMs: 1 << 40, Number: n}, Key: key, Message: message})
		},
		"ids": func(s *State, key string, n uint64) {
			s.putID(&RequestID{Key: key, Id: make([]byte, 36), TimeMs: 1 << 40, Reply: &Reply{Number: n, Message: message}})
		},
		"answers": func(s *State, _ string, n uint64) {
			s.putAnswer(&Answer{NodeId: 1, Reply: &Reply{Number: n, Message: message}})
		},
	} {
		var s State
		var count uint64
		for s.memory < 4<<20 {
			count++
			put(&s, fmt.Sprint("user-", count), count)
		}
		var used float64
		for range 3 { // what earlier tests left may be freed during one measurement
			before := heap()
			restored := reread(t, s)
			used = max(used, heap()-before)
			runtime.KeepAlive(restored)
		}
		t.Logf("%s: %d bytes counted, %.0f used", name, uint64(s.memory)/count, used/float64(count))
		if ratio := float64(s.memory) / used; ratio < 0.9 || ratio > 1.25 {
			t.Errorf("%s count with %.2f times their memory", name, ratio)
		}
		runtime.KeepAlive(s)
	}
}
