package survey

import (
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// readLastFiles gives the nodes that haven't answered the fingerprint that they have last reported to the metadata.
func (c *collection) readLastFiles(next func()) {
	var silent []*node
	hasFiles := false
	for _, n := range c.view.nodes {
		hasFiles = hasFiles || n.tokens != 0
		if n.record != nil && !n.reported && !n.blocked && n.tokens == 0 {
			silent = append(silent, n)
		}
	}
	if !hasFiles || len(silent) == 0 {
		next()
		return
	}
	read(c, &metadata.ListConfig{Prefix: users.ReportPrefix}, func(list *metadata.ConfigList, _ uint64) {
		for _, entry := range list.GetEntries() {
			for _, n := range silent {
				if entry.GetKey() == users.ReportKey(n.id) {
					n.tokens = users.ReportIn(entry).File
				}
			}
		}
		next()
	})
}

// tokenFindings compares the nodes that have tokens. It can't know which file is right, because even the most common one may be outdated.
func (v *View) tokenFindings() []client.Finding {
	f := client.Finding{Cause: client.CauseTokensDiffer}
	var fingerprints []uint64
	nodes := map[uint64][]uint64{}
	for _, n := range v.nodes {
		if n.tokens == 0 {
			continue
		}
		if !slices.Contains(fingerprints, n.tokens) {
			fingerprints = append(fingerprints, n.tokens)
		}
		nodes[n.tokens] = append(nodes[n.tokens], n.id)
		f.Nodes = append(f.Nodes, n.id)
	}
	if len(fingerprints) < 2 {
		return nil
	}
	var sets []string
	for _, fingerprint := range fingerprints {
		sets = append(sets, plural.Nodes(nodes[fingerprint]))
	}
	f.Message = "a revoked token may still work, because the tokens of " + clip(strings.Join(sets, " differ from those of "))
	f.NextStep = `copy the current admin.token_file to every node, also to a stopped one, and revoke with "rivven-node access revoke"`
	return []client.Finding{f}
}
