package network

import (
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// timeFor sends messages of a megabyte to node 2, and returns how long they take.
func (r *wires) timeFor(stream *outlet, megabytes int) time.Duration {
	began, text := r.world.Now(), strings.Repeat("x", 1e6)
	for range megabytes {
		stream.send(text)
	}
	r.world.RunUntil(func() bool {
		megabytes -= len(r.end(2).got)
		r.end(2).got = nil
		return megabytes == 0
	}, time.Minute)
	return r.world.Now() - began
}

func TestLongLinkStartsSlowlyAndIsLimitedByItsWindow(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	r := newWires(t, 1, 2, Model{Bandwidth: 125e6, Latency: world.Dist{Min: roundTrip / 2}})
	stream := r.connect(1, 2, actors.Default)
	if took := r.timeFor(stream, 1); took < 4*roundTrip || took > 5*roundTrip {
		t.Errorf("the first megabyte took %v, but needs five windows", took)
	}
	r.timeFor(stream, 20)
	if rate := 100 / r.timeFor(stream, 100).Seconds(); rate < 65 || rate > 80 {
		t.Errorf("the stream carries %.0f MB/s, and 6 MiB for each round trip are 79", rate)
	}
	r.world.RunFor(time.Minute)
	if took := r.timeFor(stream, 1); took > roundTrip {
		t.Errorf("after a pause a megabyte took %v", took)
	}
}

func TestStreamFillsANarrowLink(t *testing.T) {
	r := newWires(t, 1, 2, Model{Latency: world.Dist{Min: 40 * time.Millisecond}})
	r.net.Narrow(2, 5e6)
	stream := r.connect(1, 2, actors.Default)
	r.timeFor(stream, 2)
	if rate := 20 / r.timeFor(stream, 20).Seconds(); rate < 4.9 || rate > 5 {
		t.Errorf("the stream carries %.2f of 5 MB/s", rate)
	}
}
