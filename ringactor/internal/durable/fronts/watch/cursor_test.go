package watch

import (
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
)

// Apps store cursors, so this one is never changed.
const goldenCursor = "AQi-XDYAAAAAAAAAAAAAAQcAAAAAAAAAgICAgICAgAI"

func TestGoldenCursor(t *testing.T) {
	if got := CursorAt("order", []uint32{0, 1}, []*events.Position{{}, {Epoch: 7, Number: 1 << 50}}); got != goldenCursor {
		t.Errorf("got %s", got)
	}
	if p, err := parse(goldenCursor, "order", "o-1"); err != nil || !slices.Equal(p.places, []place{{0, 0, 0}, {1, 7, 1 << 50}}) {
		t.Errorf("got %v, %v", p, err)
	}
}

func FuzzCursor(f *testing.F) {
	f.Add(goldenCursor)
	f.Add(goldenCursor[:20])
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parse(Cursor(text), "order", "")
		if err != nil {
			return
		}
		if again, err := parse(p.cursor(), "order", ""); err != nil || !slices.Equal(again.places, p.places) {
			t.Errorf("%q is %v, and then %v, %v", text, p, again, err)
		}
	})
}
