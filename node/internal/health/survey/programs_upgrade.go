package survey

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// programFindings compares each program with those that have run for longer, while the cluster can't record types yet.
// Afterwards a node with conflicting types reports that itself.
func (v *View) programFindings() (out []client.Finding) {
	if !v.isUpgrading(featurelevel.AcceptedTypes) {
		return nil
	}
	all := v.Programs().Programs
	for i, next := range all {
		for _, old := range all[:i] {
			kinds, example := v.misfits(old, next)
			if len(kinds) == 0 {
				continue
			}
			out = append(out, client.Finding{
				Cause: client.CauseProgramsConflict, Nodes: next.Nodes, Kinds: kinds,
				Message: fmt.Sprintf("the program of %s can't read what that of %s stores, such as in kind %s",
					plural.Nodes(next.Nodes), plural.Nodes(old.Nodes), clip(example)),
				NextStep: `stop the deployment, and run "deploy check" with the new program; ` +
					`roll it back unless the change is intended`,
			})
		}
	}
	return out
}

// misfits returns the kinds that next would misread. The example names a field only for those who may read states.
func (v *View) misfits(old, next schema.Program) (kinds []string, example string) {
	for i := range old.Kinds {
		now := schema.Find(next.Kinds, old.Kinds[i].Name)
		if now == nil {
			continue
		}
		changes := schema.Compare(&old.Kinds[i], now)
		first := slices.IndexFunc(changes, func(c schema.Change) bool { return c.Breaks() })
		if first < 0 {
			continue
		}
		text := now.Name
		if v.mayRead != nil && v.mayRead(now.Name) {
			text += ": " + changes[first].String()
		}
		kinds, example = append(kinds, clip(now.Name)), cmp.Or(example, text)
	}
	return kinds, example
}
