package survey

import (
	"fmt"
	"strings"
	"testing"
)

func TestALaterProgramMustReadAnEarlierOne(t *testing.T) {
	const golden = `[{"name":"cart","version":1,"types":[{"name":"State@1","fields":[{"path":"","form":"object"},{"path":"Cents","form":"int32"}]}]}]`
	for _, c := range []struct{ from, to, want string }{
		{"Cents", "Amount", "Cents is gone, and Amount is new"},
		{"int32", "int8", "Cents changes from int32 to int8"},
		{"int32", "int64", ""},
		{`,{"path":"Cents","form":"int32"}`, "", ""},
		{"cart", "other", ""},
		{"[", "no JSON", ""},
	} {
		v := newView(1, Local{})
		v.addProgram(v.addNode(1), &Program{Hash: 1, UptimeMs: 1, Kinds: []byte(strings.Replace(golden, c.from, c.to, 1))}, &ownProgram{})
		v.addProgram(v.addNode(2), &Program{Hash: 2, UptimeMs: 9, Kinds: []byte(golden)}, &ownProgram{})
		v.addProgram(v.addNode(3), nil, &ownProgram{})
		found := v.Revealing(func(string) bool { return true }).programFindings()
		if !strings.Contains(fmt.Sprint(found), c.want) || c.want == "" && len(found) > 0 {
			t.Errorf("from %s to %s: %v", c.from, c.to, found)
		}
		if public := v.programFindings(); len(public) != len(found) || strings.Contains(fmt.Sprint(public), "Cents") {
			t.Errorf("anybody reads %v", public)
		}
	}
}
