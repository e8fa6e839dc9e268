package survey

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

// fileProblems returns one problem for all files that the node can't use, or none.
func (r *reporter) fileProblems() []*Problem {
	if r.cfg.RefusedFiles == nil {
		return nil
	}
	var texts []string
	for _, text := range r.cfg.RefusedFiles() {
		firstLine, _, _ := strings.Cut(text, "\n")
		texts = append(texts, firstLine)
	}
	if len(texts) == 0 {
		return nil
	}
	return []*Problem{{
		Cause: finding.FileRefused.Cause, Message: clip(strings.Join(texts, "; ")),
		NextStep: `run "rivven-node config check" on that node, and correct the file before you restart it`,
	}}
}

// wrongTokensStep also marks the problem as one with which the node starts.
const wrongTokensStep = `correct those lines, while all others count; "rivven-node config check" explains wrong ones`

func (r *reporter) tokenProblems() []*Problem {
	if r.cfg.WrongTokens == nil {
		return nil
	}
	text := r.cfg.WrongTokens()
	if text == "" {
		return nil
	}
	return []*Problem{{Cause: finding.FileRefused.Cause, Message: clip(text), NextStep: wrongTokensStep}}
}

// obstaclesToStart says why a node might not come back if it stopped.
func (v *View) obstaclesToStart(id uint64) (reasons []string) {
	for _, n := range v.nodes {
		for _, p := range n.problems {
			if n.id == id && p.Cause == finding.FileRefused.Cause && p.NextStep != wrongTokensStep {
				reasons = append(reasons, fmt.Sprintf("node %d may not start again: %s", id, clip(p.Message)))
			}
		}
	}
	return reasons
}
