package replica_test

import (
	"fmt"
	"runtime"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestBudgetLeavesOutAllThatSplitsHaveGivenAway(t *testing.T) {
	m := replica.NewMachine()
	apply := func(e *entry.Entry) uint64 {
		e.Base, e.Id = m.State().Last, m.State().Last+1
		if _, err := m.Apply(consensus.Entry{Command: e}); err != nil {
			t.Fatal(err)
		}
		return m.StateBytes()
	}
	want := apply(&entry.Entry{Keys: []*keystates.Key{{Key: "k", State: make([]byte, 100_000)}}})
	for modulus := uint32(2); modulus <= 16; modulus *= 2 {
		want /= 2
		for attempt := range uint64(2) { // the next copy begins before the sweep
			if got := apply(&entry.Entry{Share: &keymap.Share{Modulus: modulus, Sweeps: true, Attempt: attempt}}); got < want || got > want+2 {
				t.Fatalf("with the modulus %d the state counts %d bytes, want %d", modulus, got, want)
			}
		}
	}
}

func TestMemoryIsCloseToTheHeap(t *testing.T) {
	await.Medium(t)
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools are emptied in two steps
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	message := consensus.Pack(wrapperspb.Int64(1))
	keys := func(size int) func(*replica.State, string, uint64) {
		return func(s *replica.State, key string, _ uint64) {
			keystates.Set(s.Tx(), &keystates.Key{Key: key, State: make([]byte, size)})
		}
	}
	for name, put := range map[string]func(*replica.State, string, uint64){
		"small keys": keys(8), "keys of 1 kB": keys(1100), "keys of 33 kB": keys(33_000),
		"reminders": func(s *replica.State, key string, n uint64) {
			reminders.Table.Put(s.Tx(), &reminders.Reminder{Id: &reminders.ReminderID{DueMs: 1 << 40, Number: n}, Key: key, Message: message})
		},
		"ids": func(s *replica.State, key string, n uint64) {
			replies.RequestIDs.Put(s.Tx(), &replies.RequestID{Key: key, Id: make([]byte, 36), TimeMs: 1 << 40, Reply: &protocol.Reply{Number: n, Message: message}})
		},
		"answers": func(s *replica.State, _ string, n uint64) {
			replies.Answers.Put(s.Tx(), &replies.Answer{NodeId: 1, Reply: &protocol.Reply{Number: n, Message: message}})
		},
	} {
		var s replica.State
		var count uint64
		for s.Bytes() < 4<<20 {
			count++
			put(&s, fmt.Sprint("user-", count), count)
		}
		var used float64
		for range 3 { // what earlier tests left may be freed during one measurement
			before := heap()
			restored := fixture.Reread(t, s)
			used = max(used, heap()-before)
			runtime.KeepAlive(restored)
		}
		t.Logf("%s: %d bytes counted, %.0f used", name, uint64(s.Bytes())/count, used/float64(count))
		if ratio := float64(s.Bytes()) / used; ratio < 0.9 || ratio > 1.25 {
			t.Errorf("%s count with %.2f times their memory", name, ratio)
		}
		runtime.KeepAlive(s)
	}
}
