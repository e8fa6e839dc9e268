package leader

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
)

// leaveOn leaves a call behind at the time 0, and reports whether there was room.
func leaveOn(b *blockedCalls, number uint64, p crashes.Piece) bool {
	call := &leftCall{number: number, piece: p.ID(), kind: p.Kind, key: p.Key, putOffUntil: time.Minute}
	return b.leave(func() *leftCall { return call }, actors.NoMetrics.Gauge("", "")) != nil
}

func TestCallsLeftBehindHaveALimit(t *testing.T) {
	var b blockedCalls
	for number := range uint64(maxLeftBehind + 1) {
		if left := leaveOn(&b, number, crashes.Piece{Key: fmt.Sprint(number)}); left != (number < maxLeftBehind) {
			t.Fatalf("call %d is left behind: %t", number, left)
		}
	}
	b.returned(nil, 0, 7*time.Second, actors.NoMetrics.Gauge("", ""))
	if verdict, patience := b.judge(crashes.Piece{Key: "0"}, 0); verdict != crashes.Proceed || patience != 14*time.Second {
		t.Errorf("an input that has taken 7 s gets %v and %v", verdict, patience)
	}
	if !leaveOn(&b, maxLeftBehind, crashes.Piece{Key: "last"}) {
		t.Error("a call that has returned still takes room")
	}
}

func TestKeyThatBlocksOnSeveralInputsWaits(t *testing.T) {
	var b blockedCalls
	input := func(key, name string) crashes.Piece { return crashes.Piece{Key: key, Type: name} }
	want := func(p crashes.Piece, now time.Duration, want crashes.Verdict) {
		t.Helper()
		if got, _ := b.judge(p, now); got != want {
			t.Errorf("%+v gets %v after %v, want %v", p, got, now, want)
		}
	}
	leaveOn(&b, 1, input("a", "first"))
	want(input("a", "first"), 0, crashes.Wait)
	want(input("a", "other"), 0, crashes.Proceed)
	leaveOn(&b, 2, input("a", "second"))
	want(input("a", "other"), 0, crashes.Wait)
	want(input("b", "first"), 0, crashes.Proceed)
	want(input("a", "other"), time.Minute, crashes.Proceed)
}
