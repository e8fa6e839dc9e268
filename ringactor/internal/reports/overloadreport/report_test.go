package overloadreport

import (
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestOnlyThePrivateTextNamesTheHottestKey(t *testing.T) {
	for hot, remedy := range map[int]string{1: "split it", 2: "several keys"} {
		var r Report
		for i := range 1000 {
			r.Note(strconv.Itoa(i), 0)
			for range hot {
				r.Note("secret", 0)
			}
		}
		p := r.problem(partition.Group{Kind: "cart"}, "split it")
		if !strings.Contains(p.Private, `"secret", with `+strconv.Itoa(1000*hot)) || strings.Contains(p.Message+p.NextStep, "secret") ||
			!strings.Contains(p.NextStep, remedy) || len(r.byKey) > maxKeys {
			t.Errorf("%+v from %d keys, want the remedy %q", p, len(r.byKey), remedy)
		}
	}
}
