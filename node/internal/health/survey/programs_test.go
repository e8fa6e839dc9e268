package survey

import (
	"fmt"
	"testing"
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
