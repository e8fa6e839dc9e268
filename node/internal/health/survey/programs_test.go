package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestProgramsBeginWithTheOldest(t *testing.T) {
	v := newView(1, Local{})
	v.addProgram(v.addNode(1), &Program{Hash: 1, UptimeMs: 1, Kinds: []byte(`[{"name":"new"}]`)}, &ownProgram{})
	v.addProgram(v.addNode(2), &Program{Hash: 2, UptimeMs: 9, Kinds: []byte(`[{"name":"old"}]`)}, &ownProgram{})
	v.addProgram(v.addNode(3), &Program{Hash: 3, Kinds: []byte("no JSON")}, &ownProgram{})
	v.addProgram(v.addNode(4), nil, &ownProgram{})
	var got string
	for _, p := range v.Programs().Programs {
		got += fmt.Sprint(p.Kinds[0].Name, p.Nodes)
	}
	if got != "old[2]new[1]" {
		t.Errorf("the programs are %s", got)
	}
}

func TestARenamedFieldIsAFindingDuringTheUpgrade(t *testing.T) {
	const before = `[{"name":"cart","version":1,"types":[{"name":"State@1","fields":[` +
		`{"path":"","form":"object"},{"path":"Cents","form":"int32"}]}]}]`
	after := strings.Replace(before, "Cents", "Amount", 1)
	for level, want := range map[uint32]int{featurelevel.AcceptedTypes - 1: 1, featurelevel.AcceptedTypes: 0} {
		v := newView(1, Local{})
		v.addProgram(v.addNode(1), &Program{Hash: 1, UptimeMs: 1, Kinds: []byte(after)}, &ownProgram{})
		older := v.addNode(2)
		older.record = &metadata.Node{FeatureLevel: level}
		v.addProgram(older, &Program{Hash: 2, UptimeMs: 9, Kinds: []byte(before)}, &ownProgram{})
		found := v.Revealing(func(string) bool { return true }).programFindings()
		if len(found) != want || strings.Count(fmt.Sprint(found), "Cents is gone, and Amount is new") != want {
			t.Errorf("at level %d: %v", level, found)
		}
		if public := v.programFindings(); len(public) != want || strings.Contains(fmt.Sprint(public), "Cents") {
			t.Errorf("anybody reads %v", public)
		}
	}
}
