package leaderrank

import (
	"slices"
	"testing"
	"time"
)

func slow(delay, detour time.Duration, zone string) Standing {
	return Standing{Slowness: Slowness{delay * time.Millisecond, detour * time.Millisecond}, Zone: zone}
}

func rank(standings ...Standing) ([]uint64, Criterion) {
	ids := []uint64{0, 1, 2}[:len(standings)]
	return Best(ids, 0, func(id uint64) Standing { return standings[id] })
}

// A leader with a flaw loses to a replica that has all lesser flaws together.
func TestEachCriterionOutweighsTheLaterOnes(t *testing.T) {
	flaws := map[Criterion]func(*Standing){
		Presence: func(s *Standing) { s.Absent = true },
		Ability:  func(s *Standing) { s.Unable = true },
		Drain:    func(s *Standing) { s.Draining = true },
		Speed:    func(s *Standing) { s.Delay = time.Second },
		Choice:   func(s *Standing) { s.Chosen = false },
		Reach:    func(s *Standing) { s.Reach-- },
		Zone:     func(s *Standing) { s.Outside = true },
		Balance:  func(s *Standing) { s.Preferred = false },
	}
	for c := Presence; c <= Balance; c++ {
		leader := Standing{Chosen: true, Preferred: true}
		other := leader
		flaws[c](&leader)
		for later := c + 1; later <= Balance; later++ {
			flaws[later](&other)
		}
		if best, lost := rank(leader, other); lost != c || !slices.Equal(best, []uint64{1}) {
			t.Errorf("%v: the best are %v, because %v", c, best, lost)
		}
	}
}

func TestASlowNodeLosesOnlyToOneThatAnswersSooner(t *testing.T) {
	for name, test := range map[string]struct {
		standings []Standing
		want      []uint64
	}{
		"the detour is shorter":    {[]Standing{slow(70, 60, "a"), {Zone: "b"}}, []uint64{1}},
		"the detour is longer":     {[]Standing{slow(50, 60, "a"), {Zone: "b"}}, []uint64{0, 1}},
		"its zone has a node":      {[]Standing{slow(50, 60, "a"), {Zone: "b"}, {Zone: "a"}}, []uint64{1, 2}},
		"nodes without zones":      {[]Standing{slow(50, 60, ""), {}}, []uint64{0, 1}},
		"another is less slow":     {[]Standing{slow(130, 1, "a"), slow(30, 1, "b")}, []uint64{1}},
		"another is about as slow": {[]Standing{slow(130, 1, "a"), slow(90, 1, "b")}, []uint64{0, 1}},
	} {
		if got, _ := rank(test.standings...); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestSlownessOf(t *testing.T) {
	known := slow(130, 20, "").Slowness
	for tag, want := range map[string]Slowness{known.Tag(): known, "0 0": {}, "": {Delay: unknownDelay}, "-1 0": {Delay: unknownDelay}, "soon": {Delay: unknownDelay}} {
		if got := SlownessOf(map[string]string{TagSlow: "disk", TagDelay: tag}); got != want {
			t.Errorf("%q: got %v, want %v", tag, got, want)
		}
	}
	if got := SlownessOf(nil); got != (Slowness{}) {
		t.Errorf("a healthy node has %v", got)
	}
}
