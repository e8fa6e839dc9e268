package durable

import (
	"bytes"
	"fmt"
	"os"
	"testing"
)

// The files are stored data: they are never written again.
func TestGoldenSnapshots(t *testing.T) {
	message := pack(t, one)
	reply := &Reply{Number: 7, Message: message}
	var state State
	for i, e := range []*Entry{{
		Id: 1, TimeMs: 1000,
		Keys:     []*Key{{Key: "a", State: []byte{8, 1}}},
		Answered: []*Answered{{NodeId: 1, Incarnation: 1, Replies: []*Reply{reply}}},
		Ids:      []*RequestID{{Key: "a", Id: []byte("x"), TimeMs: 1000, Reply: reply}},
		Added:    []*Reminder{{Id: &ReminderID{DueMs: 9000, Number: 1}, Key: "a", Message: message}},
	}, {
		Id: 2, Base: 1, TimeMs: 3000,
		Clock:    &Clock{ElapsedMs: 1500, MissedMs: 1200, WallMs: 2700},
		Answered: []*Answered{{NodeId: 2, Incarnation: 1, Replies: []*Reply{reply}}},
		Ids:      []*RequestID{{Key: "a", Id: []byte("y"), TimeMs: 1500, Reply: &Reply{Number: 7}, AnsweredTo: 2, MessageType: typeOf(message)}},
		Added:    []*Reminder{{Id: &ReminderID{DueMs: 3700, Number: 2, Relative: true}, Key: "a", Message: message, ExpectedMs: 4000}},
	}} {
		var err error
		if state, err = state.Apply(0, e); err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := state.WriteTo(&got); err != nil {
			t.Fatal(err)
		}
		file := fmt.Sprintf("testdata/snapshot-v%d.bin", i+1)
		if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("the snapshot differs from %s: %v", file, err)
		}
		if reread(t, state).Digest() != state.Digest() {
			t.Errorf("%s has another digest than its state", file)
		}
	}
}
