package workflow

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// testdata/rewinds.json is golden data with what runs and plans store of rewinds.
func TestRewindsKeepTheirFormat(t *testing.T) {
	type format struct {
		Run   stored.State
		Guard string
	}
	record := stored.RewindRecord{At: time.UnixMilli(0).UTC(), By: "ann", Plan: "p", Step: 1, Name: "go.Locate", Was: "returned 7", Shed: "timer (1)"}
	id := stored.ShedID{Slot: stored.Slot{Name: "go.Pay", Input: 1, Twins: 2}, Refusals: 3, ID: "x"}
	expectStoredAs(t, "testdata/rewinds.json", format{stored.State{
		Lasting:  stored.Lasting{Rewinds: []stored.RewindRecord{record}, Plans: []string{"p"}, PlanCount: 1},
		Progress: stored.Progress{ShedIDs: []stored.ShedID{id}, FirstSteps: []stored.Step{{Sent: 4}}},
	}, guard{startedMs: 5, lifetime: 6, plans: 7, basis: 8}.String()})
}

func TestDebtsKeepTheirFormat(t *testing.T) {
	expectStoredAs(t, "testdata/debts.json", stored.State{Lasting: stored.Lasting{Debts: []stored.Debt{{Step: "step 1, the activity go.Pay", ID: "x"}}}})
}

func FuzzParseGuard(f *testing.F) {
	for _, text := range []string{"1.5.6.7.8", "1.5.6.-7.8", "1.5.6.7.8.9", "2.5.6.7.8", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if g, err := parseGuard(text); err == nil && (g.String() != text || g.plans < 0) {
			t.Errorf("%q is read as %v", text, g)
		}
	})
}
