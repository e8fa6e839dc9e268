package snapshots

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// link delays the messages of a testNetwork. The zero value delivers at once.
type link struct {
	roundTrip time.Duration
	rate      int // of chunks, in bytes per second; 0 is unlimited
	busyUntil time.Duration
}

func (net *testNetwork) now() time.Duration { return actors.EnvOf(net.nodes["a"].Root).Boot() }

func (net *testNetwork) travelTime(bytes int) time.Duration {
	if net.rate == 0 || bytes < minChunk {
		return net.roundTrip / 2
	}
	net.busyUntil = max(net.busyUntil, net.now()) + time.Duration(bytes)*time.Second/time.Duration(net.rate)
	return net.busyUntil - net.now() + net.roundTrip/2
}

func TestWindow(t *testing.T) {
	far, large := link{roundTrip: 60 * time.Millisecond}, await.ScaleLong(12, 96)
	for name, c := range map[string]struct {
		link
		to            []string
		olderReceiver bool
		sizeMiB       int
		wantMiB       int // the most that all transfers together have under way
	}{
		"long link":        {link: far, to: []string{"b"}, sizeMiB: large, wantMiB: 4},
		"older receiver":   {link: far, to: []string{"b"}, sizeMiB: large, wantMiB: 1, olderReceiver: true},
		"narrow link":      {link: link{rate: 1 << 20}, to: []string{"b"}, sizeMiB: 6, wantMiB: 1},
		"four to one node": {link: far, to: []string{"b", "b", "b", "b"}, sizeMiB: 6, wantMiB: 4},
		"two nodes":        {link: far, to: []string{"b", "c"}, sizeMiB: 12, wantMiB: 8},
	} {
		t.Run(name, func(t *testing.T) {
			net := newTestNetwork(t, Config{}, "a", "b", "c")
			net.link = c.link
			a, began, underWay, most := net.nodes["a"], net.now(), 0, 0
			net.onWire = func(_, _ string, msg proto.Message) proto.Message {
				switch m := msg.(type) {
				case *logbase.Accept:
					if c.olderReceiver {
						m.Window = 0
					}
				case *logbase.Chunk:
					underWay += len(m.Data)
					most = max(most, underWay)
				case *logbase.Ack:
					underWay -= Config{}.withDefaults().ChunkBytes
				case *logbase.Complete:
					t.Logf("%d MiB at %.1f MiB/s", c.sizeMiB, float64(c.sizeMiB)/(net.now()-began).Seconds())
				}
				return msg
			}
			for i, to := range c.to {
				a.sendTo(to, a.save(t, uint64(10+i), make([]byte, c.sizeMiB<<20)), 0)
			}
			net.advance(20 * time.Second)
			results := a.probe.Take()
			for _, result := range results {
				if err := result.(*Sent).Err; err != nil {
					t.Error(err)
				}
			}
			if len(results) != len(c.to) || most != c.wantMiB<<20 {
				t.Errorf("%d transfers have ended with up to %d KiB under way, want %d with %d MiB", len(results), most>>10, len(c.to), c.wantMiB)
			}
		})
	}
}
