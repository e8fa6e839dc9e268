package worlds_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// The protocol alone, with the signal of a reset connection and without it: every member accuses in its own right, so that suspicion is confirmed
// and short, and the death is known sooner in each of the seeds together.
func TestDetectionBeginsWithTheSignal(t *testing.T) {
	first, count := swimSeeds(t, 5)
	detect := func(seed uint64, signal bool) (began, known time.Duration) {
		w := newSwimWorld(t, seed)
		w.startAll(9)
		w.run(10 * time.Second)
		dead := w.at(9)
		killed := w.now
		w.noDeath(9)
		w.onSend = func(m *swimMember, s swim.Send, _ []byte) {
			if p, ok := s.Message.(*swim.Ping); ok && p.Target == 9 && began == 0 {
				began = w.now - killed + 1
			}
		}
		dead.down = true
		if signal {
			for _, m := range w.up() {
				w.after(time.Millisecond, func() { m.perform(m.core.PeerDisconnected(m.clock(), 9, 1)) })
			}
		}
		known = w.await(30*time.Second, "all know of the death", func() string {
			for _, m := range w.up() {
				if row, _ := m.core.Member(9); row.State != swim.Dead {
					return "somebody does not"
				}
			}
			return ""
		})
		return began, known
	}
	var with, without time.Duration
	for seed := first; seed < first+uint64(count); seed++ {
		began, known := detect(seed, true)
		if began > 2*time.Millisecond {
			t.Errorf("seed %d: the first probe began after %v", seed, began)
		}
		with += known
		_, known = detect(seed, false)
		without += known
	}
	if with >= without {
		t.Errorf("%d seeds: known after %v with the signal, %v without", count, with, without)
	}
	t.Logf("%d seeds, nine members: all know of a death after %v with the signal, %v without", count, with/time.Duration(count), without/time.Duration(count))
}
