package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const tooOld, previous, current = featurelevel.Floor - 1, featurelevel.Floor, featurelevel.Latest

func TestANodeStartsOnlyBesideThePreviousRelease(t *testing.T) {
	from := func(node uint64, isOlder bool, index uint64, levels ...uint32) answer {
		a := answer{peer: &actors.PeerInfo{NodeID: node, IsOlder: isOlder}, index: index}
		for i, level := range levels {
			a.nodes = append(a.nodes, &metadata.Node{NodeId: uint64(i + 1), FeatureLevel: level})
		}
		return a
	}
	for name, c := range map[string]struct {
		answers  []answer
		refusing []string
		names    string // the nodes in the error, or "" for none
	}{
		"all are stopped":       {},
		"the previous release":  {answers: []answer{from(2, true, 9, previous, previous, previous)}},
		"an older release":      {refusing: []string{"c:1", "b:1"}, names: "runs at b:1, c:1:"},
		"one old registration":  {answers: []answer{from(2, true, 9, previous, previous, tooOld)}, names: "upgrade node 3 to"},
		"a removed old node":    {answers: []answer{from(2, true, 9, previous, previous)}, refusing: []string{"c:1"}},
		"a peer that is behind": {answers: []answer{from(2, true, 9, previous, previous), from(3, true, 5, tooOld, tooOld)}},
		"an upgraded cluster":   {answers: []answer{from(3, true, 9, tooOld, tooOld), from(2, false, 5, tooOld, current)}},
	} {
		err := judge(c.answers, c.refusing)
		if (err == nil) != (c.names == "") || !strings.Contains(fmt.Sprint(err), c.names) {
			t.Errorf("%s: got %v, want %q", name, err, c.names)
		}
	}
}
