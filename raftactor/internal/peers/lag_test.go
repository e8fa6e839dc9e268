package peers

import (
	"testing"
	"time"
)

func TestLag(t *testing.T) {
	const ms = time.Millisecond
	var c Lag
	if got := c.Of(5, 9, 100*ms); got != 0 {
		t.Fatalf("it knows nothing and says %v", got)
	}
	for i := range uint64(100) {
		c.Note(1+10*i, time.Duration(i)*100*ms)
	}
	for _, q := range []struct {
		match uint64
		want  time.Duration
	}{{1000, 0}, {999, 100 * ms}, {990, 100 * ms}, {989, 200 * ms}, {500, 5000 * ms}, {0, 10000 * ms}} {
		if got := c.Of(q.match, 1000, 10000*ms); got != q.want {
			t.Errorf("behind %d: %v, want %v", q.match, got, q.want)
		}
	}
	c.Note(501, 20000*ms) // replaces what followed
	if got := c.Of(600, 1000, 20100*ms); got != 100*ms {
		t.Errorf("of entries that were replaced: %v", got)
	}
	for i := range uint64(10_000) {
		c.Note(1000+i, 30000*ms+time.Duration(i)*lagResolution)
	}
	if len(c.samples) > lagSamplesMax {
		t.Fatalf("%d samples", len(c.samples))
	}
	want := 9000 * lagResolution
	now := 30000*ms + 10_000*lagResolution
	if got := c.Of(1999, 11_000, now); got < want || got > want+20*want/100 {
		t.Errorf("long ago: %v, want about %v", got, want)
	}
}
