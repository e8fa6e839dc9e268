package consumer

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestPagesAreSizedByTime(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	type cost struct{ call, jitter, event time.Duration }
	for name, c := range map[string]struct {
		first, later cost // of the first call, and of the others
		least, most  int  // the mean size of pages 20 to 99
	}{
		"quick":               {cost{}, cost{}, 65536, 65537},
		"slow events":         {cost{event: 50 * ms}, cost{event: 50 * ms}, 19, 20},
		"very slow events":    {cost{event: 5 * s}, cost{event: 5 * s}, 1, 1},
		"cold start":          {cost{call: 10 * s}, cost{event: 50 * ms}, 19, 20},
		"calls of one second": {cost{call: 990 * ms}, cost{call: 990 * ms}, 65536, 65537},
		"near the timeout":    {cost{call: 50 * s}, cost{call: 50 * s, event: ms}, 2000, 3000},
		"calls become slow":   {cost{}, cost{call: 3 * s}, 65536, 65537},
		"uneven calls":        {cost{call: s}, cost{call: s, jitter: 2 * s}, 1000, 65537},
	} {
		for seed := range uint64(20) {
			p, random, now, total := newPace(time.Minute), rand.New(rand.NewPCG(seed, 0)), c.first, 0
			for i := range 100 {
				if i >= 20 {
					total += p.limit
				}
				p.observe(p.limit, now.call+time.Duration(random.Float64()*float64(now.jitter))+time.Duration(p.limit)*now.event)
				now = c.later
			}
			if mean := total / 80; mean < c.least || mean > c.most {
				t.Errorf("%s, seed %d: pages have %d events, want %d to %d", name, seed, mean, c.least, c.most)
			}
		}
	}
}

func TestBufferKeepsItsShareWhenEventsGetSmaller(t *testing.T) {
	const share = 1 << 20
	page := topiclog.Page{Events: make([]topiclog.Event, 60_000)}
	for i := range page.Events {
		page.Events[i].Next.Offset = uint64(i + 1)
	}
	b := buffer{meanBytes: 1000}
	b.fill(page, share)
	kept := b.take(len(page.Events), share)
	size := len(kept.Events) * int(reflect.TypeFor[topiclog.Event]().Size())
	if size > share || size < share/2 || kept.Next.Offset != uint64(len(kept.Events)) || !b.isEmpty() {
		t.Errorf("it has kept %d events in %d bytes, up to %v", len(kept.Events), size, kept.Next)
	}
}
