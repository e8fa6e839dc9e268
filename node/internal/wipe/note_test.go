package wipe

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

// These values are a stored format. Never change them.
const (
	goldenNote = `{"cluster":"c","pending":9000,"round":3,"open":{"pass":2,"began":8000,"since":7000,"broke_early":true,"wiped":true,"point":12},` +
		`"last":{"round":1,"at":5000,"point":4,"expires":6000}}`
	goldenReport = `{"round":3,"pass":2,"began":8000,"waits":"why","needs_operator":true,"stalled":true,"rewrote":true,"backups":true}`
)

func TestStoredValuesKeepAllFields(t *testing.T) {
	n := decodeNote([]byte(goldenNote), "c")
	if again, _ := json.Marshal(n); string(again) != goldenNote {
		t.Errorf("the note becomes %s", again)
	}
	var r report
	err := json.Unmarshal([]byte(goldenReport), &r)
	if again, _ := json.Marshal(r); string(again) != goldenReport || r.pass != n.pass() {
		t.Errorf("the report becomes %s: %v", again, err)
	}
}

func TestNoteOwesAWipeInDoubt(t *testing.T) {
	for value, want := range map[string]note{
		"":         {Cluster: "restored"},
		"{":        {Cluster: "restored", Pending: longAgo},
		goldenNote: {Cluster: "restored", Pending: 7000, Round: 3},
	} {
		if got := decodeNote([]byte(value), "restored"); got != want {
			t.Errorf("%q is read as %+v, want %+v", value, got, want)
		}
	}
}

func TestNewRoundKeepsTheOldestErasure(t *testing.T) {
	n := decodeNote([]byte(goldenNote), "c")
	finished := report{pass: n.pass()}
	n.begin(time.UnixMilli(10_000))
	if n.Open != (openRound{Pass: 1, Began: 10_000, Since: 7000}) || n.Pending != 0 || finished.finishes(n.pass()) {
		t.Errorf("the round begins as %+v", n)
	}
	n.Pending = 11_000
	n.end(time.UnixMilli(12_000), 0)
	if n.owedSince() != 11_000 || n.Last.Round != 4 {
		t.Errorf("after an erasure during the round, the note is %+v", n)
	}
}

// A scope is only as narrow as all who have written the note have kept it.
func TestARoundTakesOverTheScopesOfItsErasures(t *testing.T) {
	const golden = `{"cluster":"c","pending":9000,"pending_in":"user/1/2","round":3,"open":{"pass":2,"began":8000,"since":7000,"scope":"cart/0/1"}}`
	n, now := decodeNote([]byte(golden), "c"), time.UnixMilli(10_000)
	if again, _ := json.Marshal(n); string(again) != golden {
		t.Errorf("the note becomes %s", again)
	}
	for value, want := range map[string]wiping.Scope{golden: "cart/0/1 shop/0/1 user/1/2", goldenNote: wiping.Everything, "": "shop/0/1"} {
		n := decodeNote([]byte(value), "c")
		n.addErasures(now, "shop/0/1")
		if n.begin(now); n.Open.Scope != want {
			t.Errorf("after %s the scope is %q, want %q", value, n.Open.Scope, want)
		}
	}
	n = note{Last: endedRound{Point: 4}}
	n.begin(now)
	if n.end(now, 0); n.Last.Point != 4 {
		t.Errorf("a round without erasures forgets the last point with erased data: %+v", n)
	}
}
