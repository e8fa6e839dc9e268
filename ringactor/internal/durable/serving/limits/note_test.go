package limits

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
)

// firstNote is version 1 of the stored format. Never change it.
const firstNote = "080110091803220d0832100518642080b09dc2df012a02081432060802100718283a090880b09dc2df01100c40e807"

func TestAStoredNoteOpens(t *testing.T) {
	stored, _ := hex.DecodeString(firstNote)
	note, err := ParseNote(stored)
	if err != nil || note.GetToken() != 9 || note.GetEpoch() != 3 {
		t.Fatalf("got %v and %v", note, err)
	}
	l := NewLedger(note, 0, time.UnixMilli(1000).Add(clockSlack+10*time.Second))
	if want := (Rule{Running: 20, PerTenant: 5, Starts: 100, Per: time.Minute}); l.Rule() != want {
		t.Errorf("the rule is %+v, want %+v", l.Rule(), want)
	}
	if at, _ := l.NextStarts(0); at != 20*time.Second {
		t.Errorf("starts that were 30 s old 10 s ago end in %v", at)
	}
	l.Exchange(&Exchange{Node: 2, Incarnation: 7, Started: 44, Declared: note.GetDeclared()}, 0)
	if u := l.Usage(0); u.GetStarts() != 12+4 || len(u.GetAwaited()) > 0 {
		t.Errorf("after the report of its one node the usage is %v", u)
	}
}

func TestANoteOfALaterVersionIsRefused(t *testing.T) {
	stored, _ := proto.Marshal(&Note{Version: noteVersion + 1})
	if _, err := ParseNote(stored); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("got %v", err)
	}
}

func TestTheStrictestProgramCountsDuringADeployment(t *testing.T) {
	l := NewLedger(&Note{}, 0, wallAtBoot)
	old, next := Rule{Running: 5, Starts: 100, Per: time.Minute}, Rule{Running: 50, PerTenant: 2, Starts: 1, Per: time.Second}
	l.Exchange(&Exchange{Node: 1, Declared: old.Values()}, 0)
	l.Exchange(&Exchange{Node: 2, Declared: next.Values()}, 0)
	if want := (Rule{Running: 5, PerTenant: 2, Starts: 1, Per: time.Second}); l.Rule() != want {
		t.Errorf("with both the rule is %+v, want %+v", l.Rule(), want)
	}
	l.Exchange(&Exchange{Node: 1, Incarnation: 1, Declared: next.Values(), Leaving: true}, 0)
	if l.Rule() != next {
		t.Errorf("afterwards the rule is %+v, want %+v", l.Rule(), next)
	}
}

func TestANodeGetsNoPermitBeforeASuccessorWouldWaitForIt(t *testing.T) {
	c := newCluster(t, Rule{Running: 1}, 2)
	first, second := c.nodes[0], c.nodes[1]
	c.add(first, 0, "a", 1)
	c.send(first, false)
	c.answer(first)
	c.serve(first, 0, 1)
	c.move()
	c.add(second, 0, "b", 1)
	c.send(second, false)
	c.save()
	c.send(second, false)
	c.answer(second)
	c.serve(second, 0, 1)
	if c.started["a"] != 0 || c.started["b"] != 1 {
		t.Errorf("the tenants have started %v", c.started)
	}
}
