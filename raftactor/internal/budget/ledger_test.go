package budget

import (
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func TestTheLongestLogIsAskedFirst(t *testing.T) {
	l, woken := New(1, 1000, 0, actors.NoMetrics), 0
	busy, idle := l.Open(func() {}), l.Open(func() { woken++ })
	idle.Appended(400)
	busy.Appended(100)
	if woken != 0 {
		t.Fatal("a replica was asked at half the budget")
	}
	if busy.Appended(1); woken != 1 || !idle.MustCompact() || busy.MustCompact() || l.Pressed() {
		t.Fatalf("above half the budget: woken %d times, want only the idle replica asked once", woken)
	}
	if busy.Appended(249); woken != 2 || !l.Pressed() {
		t.Fatalf("at three quarters: woken %d times, want it asked again", woken)
	}
	idle.SetState(7)
	idle.Close()
	if logs, state := l.Used(); logs != 350 || state != 0 || l.Pressed() {
		t.Errorf("%d and %d bytes are used after a replica has stopped", logs, state)
	}
}

func TestRoomToSpareNeedsBudgetAndDisk(t *testing.T) {
	for _, test := range []struct {
		state, free uint64
		want        bool
	}{{100, 400, true}, {100, 399, false}, {499, 1 << 40, true}, {500, 1 << 40, false}} {
		l := New(1, 0, 1000, actors.NoMetrics)
		a := l.Open(func() {})
		a.SetState(test.state)
		if l.SetDiskFree(test.free); a.HasRoomToSpare() != test.want {
			t.Errorf("%+v: got the opposite", test)
		}
	}
}

func TestAGroupIsRefusedOnlyForItsOwnReasons(t *testing.T) {
	l := New(1, 1000, 1000, actors.NoMetrics)
	a, other := l.Open(func() {}), l.Open(func() {})
	expect := func(when string, want error) {
		t.Helper()
		if err := a.Admit(0); !errors.Is(err, want) || other.Admit(0) != nil {
			t.Errorf("%s: got %v and %v, want %v and nil", when, err, other.Admit(0), want)
		}
	}
	a.SetMembers([]uint64{20})
	l.Hear(20, 2, Full, 5)
	l.Forget(20, 4)
	expect("a member is full, and another group hears it", consensus.ErrOverBudget)
	l.Forget(20, 6)
	expect("no group hears it", nil)
	a.SetFailing(true)
	expect("snapshots fail", nil)
	a.Appended(1000)
	expect("snapshots fail and the logs are full", consensus.ErrOverBudget)
}

// Replicas wait only once they are asked, so the others must not go on to fill the limit again and again.
func TestChangesAreBoundedWhileCheckpointsLag(t *testing.T) {
	const limit = 32_000
	l := New(1, 0, 0, actors.NoMetrics)
	l.LimitMemory(0, limit)
	quiet, busy := l.Open(func() {}), make([]*Account, 16)
	quiet.SetChanges(10)
	for i := range busy {
		busy[i] = l.Open(func() {})
	}
	for bytes := range uint64(2 * limit) {
		for _, a := range busy {
			if !a.MustWait() {
				a.SetChanges(bytes)
			}
		}
	}
	if _, changes := l.UsedMemory(); changes > 2*limit || quiet.MustWait() {
		t.Errorf("the changes have %d bytes, want at most %d; the quiet replica waits: %t", changes, 2*limit, quiet.MustWait())
	}
}

func TestAShortageIsRefusedOnlyWithoutAMajority(t *testing.T) {
	for _, test := range []struct {
		short     bool
		spare     int
		shortNode uint64
		refused   bool
	}{
		{short: true, spare: 1}, {short: true, refused: true}, {shortNode: 2}, {spare: -1, shortNode: 2, refused: true},
		{short: true, shortNode: 2, refused: true}, {spare: -1},
	} {
		l := New(1, 0, 0, actors.NoMetrics)
		a := l.Open(func() {})
		a.SetGroup("g")
		a.SetNoRoom(test.short)
		a.SetFailing(test.short)
		a.SetVoters(test.spare, test.shortNode)
		if err := a.Admit(0); errors.Is(err, consensus.ErrOverBudget) != test.refused || l.IsShort("g") != test.short || l.IsShort("other") {
			t.Errorf("%+v: got %v, and the group is short: %t", test, err, l.IsShort("g"))
		}
		if a.Close(); l.IsShort("g") {
			t.Errorf("%+v: the shortage outlasts the replica", test)
		}
	}
}
