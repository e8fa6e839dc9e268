package survey

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/internal/health/slowness"
)

// addSlowNodes takes the verdict of a slow node from its member tag if the node was too slow to report it.
func (c *collection) addSlowNodes(next func()) {
	isVerdict := func(p *Problem) bool { return p.Cause == finding.NodeSlow.Cause }
	for _, n := range c.view.nodes {
		cause := slowness.Cause(n.member.GetTags()[leaderrank.TagSlow])
		if cause != "" && n.member.Up() && !n.reported && !slices.ContainsFunc(n.problems, isVerdict) {
			n.problems = append(n.problems, &Problem{Cause: finding.NodeSlow.Cause, Message: cause.Symptom(), NextStep: slowness.Remedy})
		}
	}
	next()
}

// hasSlowLogs reports whether a node has found that the disk of its logs is slow.
func (v *View) hasSlowLogs(id uint64) bool {
	n := v.node(id)
	return n != nil && n.member.GetTags()[leaderrank.TagSlowLogs] != ""
}
