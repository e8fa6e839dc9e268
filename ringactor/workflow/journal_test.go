package workflow

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// testdata/rules2.json is golden data with every field that came with the second rules.
func TestTheSecondRulesKeepTheirFormat(t *testing.T) {
	type stored struct {
		Run    state
		Join   join
		Report report
	}
	golden, err := os.ReadFile("testdata/rules2.json")
	if err != nil {
		t.Fatal(err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, golden); err != nil {
		t.Fatal(err)
	}
	if again, err := plain.For[stored]().Parse(golden); !bytes.Equal(again, compact.Bytes()) {
		t.Errorf("it is now stored as %s: %v", again, err)
	}
	all, _ := plain.For[stored]().Decode(golden)
	j, first := &journal{d: newDefinition("flow"), id: "a", state: &all.Run}, all.Run.FirstSteps[0]
	if id, hash := j.activityID(freshStep{step: first}), hashOf([]byte(`"charge"`)); id != "f79219aa-2910-4aa3-94c0-a3e6ff93d10d" || hash != first.Input {
		t.Errorf("the first activity now has the id %s and the input %d", id, hash)
	}
}
