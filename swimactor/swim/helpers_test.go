package swim

import (
	"testing"
	"time"
)

// Most helpers of the two survivors are dead. That must not make the survivors doubt their own health, and probe less often.
func TestFourDeathsOfSixAreDeclaredSoon(t *testing.T) {
	const seeds = 40
	var total time.Duration
	for seed := range uint64(seeds) {
		n := formed(t, seed, DefaultLAN(), 6)
		n.run(10 * time.Second)
		for id := uint64(3); id <= 6; id++ {
			n.nodes[id].down = true
		}
		total += n.until(3*time.Minute, "all four are dead", func() bool {
			return n.everywhere(3, Dead) && n.everywhere(4, Dead) && n.everywhere(5, Dead) && n.everywhere(6, Dead)
		})
		if n.seen(Died, 1)+n.seen(Died, 2) > 0 {
			t.Errorf("seed %d: a survivor was declared dead", seed)
		}
	}
	if mean := total / seeds; mean > 22*time.Second {
		t.Errorf("the last death was declared after a mean of %v of virtual time, want at most 22s", mean)
	}
}

// The opposite case: the helpers are alive, and their answers get lost.
func TestLostAnswersOfHelpersCauseNoDeaths(t *testing.T) {
	for seed := range uint64(3) {
		n := formed(t, seed, DefaultLAN(), 6)
		n.loss, n.loseStreams = 0.3, true
		n.run(10 * time.Minute)
		for id := uint64(1); id <= 6; id++ {
			if deaths := n.seen(Died, id); deaths > 0 {
				t.Errorf("seed %d: node %d was declared dead %d times", seed, id, deaths)
			}
		}
	}
}
