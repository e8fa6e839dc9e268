package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const tooOld, previous, current = featurelevel.Floor - 1, featurelevel.Floor, featurelevel.Latest

func TestTheGateJudgesEachProcessByItsTag(t *testing.T) {
	var g Gate
	hear := func(generation uint64, level int) bool {
		tags := map[string]string{ringactor.TagFeatureLevel: fmt.Sprint(level)}
		return g.Hear(&membership.Member{NodeId: 3, Generation: generation, Tags: tags})
	}
	want := func(what string, generation uint64, wantAccepted, wantRefused bool) {
		t.Helper()
		isAccepted, refusal := g.Check(&actors.PeerInfo{NodeID: 3, Generation: generation, IsOlder: true})
		if isAccepted != wantAccepted || (refusal != nil) != wantRefused {
			t.Errorf("%s: accepted is %v, and the refusal %v", what, isAccepted, refusal)
		}
	}
	want("an unknown node", 1, false, false)
	if !hear(1, tooOld) {
		t.Error("a member below the floor isn't too old")
	}
	want("a process below the floor", 1, false, true)
	want("its successor, which may be upgraded", 2, false, false)
	if hear(2, previous) {
		t.Error("a member at the floor is too old")
	}
	want("the previous release", 2, true, false)
	want("its successor, which may have gone back", 3, false, false)
	g.Fix(previous)
	want("the previous release in a cluster at the floor", 2, true, false)
	g.Fix(current)
	g.Fix(0)
	want("the previous release after the last node", 2, false, true)
	want("an unknown process after the last node", 3, false, true)
	if !g.Hear(&membership.Member{NodeId: 4}) {
		t.Error("a member without the tag isn't too old")
	}
}

func TestANodeStartsOnlyBesideThePreviousRelease(t *testing.T) {
	from := func(node uint64, isOlder bool, index uint64, levels ...uint32) answer {
		a := answer{peer: &actors.PeerInfo{NodeID: node, IsOlder: isOlder}, index: index}
		for i, level := range levels {
			a.nodes = append(a.nodes, &metadata.Node{NodeId: uint64(i + 1), FeatureLevel: level})
		}
		return a
	}
	for name, c := range map[string]struct {
		answers []answer
		names   string // the nodes in the error, or "" for none
	}{
		"all are stopped":       {},
		"the previous release":  {answers: []answer{from(2, true, 9, previous, previous, previous)}},
		"an older release":      {[]answer{from(2, true, 9, tooOld, tooOld, tooOld)}, "upgrade nodes 1, 2, 3 to"},
		"one old registration":  {[]answer{from(2, true, 9, previous, previous, tooOld)}, "upgrade node 3 to"},
		"a peer that is behind": {answers: []answer{from(2, true, 9, previous, previous), from(3, true, 5, tooOld, tooOld)}},
		"an upgraded cluster":   {answers: []answer{from(3, true, 9, tooOld, tooOld), from(2, false, 5, tooOld, current)}},
	} {
		err := judge(c.answers)
		if (err == nil) != (c.names == "") || !strings.Contains(fmt.Sprint(err), c.names) {
			t.Errorf("%s: got %v, want %q", name, err, c.names)
		}
	}
}
