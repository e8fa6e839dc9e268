package ask

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// maxPlanGroups bounds a summary. Further runs are grouped only by their phase and reason.
const maxPlanGroups = 50

// planSummary groups the runs of a plan by what would happen to them.
type planSummary struct {
	Plan    string      `json:"plan"`
	Planned int         `json:"planned"`
	LeftOut int         `json:"left_out"`
	Failed  int         `json:"failed"` // the part of LeftOut that could not be examined
	More    bool        `json:"more"`   // --limit has cut the selection short
	Groups  []planGroup `json:"groups"`
}

type planGroup struct {
	plannedEffect
	Runs    int    `json:"runs"`
	Example string `json:"example"`
}

type plannedEffect struct {
	Phase   string `json:"phase,omitempty"`
	Reason  string `json:"reason,omitempty"` // why the runs are left out
	Summary string `json:"summary"`
}

func (s *planSummary) total() int { return s.Planned + s.LeftOut }

func (s *planSummary) add(id string, preview client.MendPreview) {
	if preview.Guard != "" {
		s.Planned++
	} else {
		s.LeftOut++
	}
	effect := plannedEffect{preview.Phase, preview.Reason, preview.Summary}
	if len(s.Groups) >= maxPlanGroups && s.indexOf(effect) < 0 {
		effect.Summary = "something else: see the lines of the plan"
	}
	if i := s.indexOf(effect); i >= 0 {
		s.Groups[i].Runs++
	} else {
		s.Groups = append(s.Groups, planGroup{effect, 1, id})
	}
}

func (s *planSummary) indexOf(effect plannedEffect) int {
	return slices.IndexFunc(s.Groups, func(g planGroup) bool { return g.plannedEffect == effect })
}

// print lists the planned runs first, and larger groups before smaller ones.
func (s *planSummary) print(to *command.Program, action client.MendAction) error {
	slices.SortStableFunc(s.Groups, func(a, b planGroup) int { return cmp.Or(cmp.Compare(a.Reason, b.Reason), b.Runs-a.Runs) })
	return to.Print(s, func(b *bytes.Buffer) {
		t := command.Table{Header: []string{"RUNS", "PHASE", "EXAMPLE", "WHAT WOULD HAPPEN"}}
		for _, g := range s.Groups {
			effect := command.Cell{Text: g.Summary}
			if g.Reason != "" {
				effect = command.Cell{Text: fmt.Sprintf("left out (%s): %s", g.Reason, g.Summary), Color: command.Yellow}
			}
			t.Row(g.Runs, cmp.Or(g.Phase, "-"), g.Example, effect)
		}
		if t.Empty() {
			b.WriteString("no run matches the filters, so the plan is empty\n")
			return
		}
		t.Write(b, to.Color)
		fmt.Fprintf(b, "\nthe plan would %s %s, and leaves out %d\n", action, plural.Of(s.Planned, "run"), s.LeftOut)
		if s.More {
			b.WriteString("more runs match the filters: use --limit 0 for all\n")
		}
		b.WriteString("nothing has changed yet: \"rivven-node runs apply FILE\" carries the plan out\n")
	})
}
