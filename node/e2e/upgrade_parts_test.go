//go:build long && unix

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// TestUpgradeOfPartsAlone rolls the examples on raftnode and swimnode from the last release. They announce no feature
// level, and must not be taken for nodes that are too old.
func TestUpgradeOfPartsAlone(t *testing.T) {
	await.Long(t)
	bin := t.TempDir()
	goIn(t, lastRelease().checkOut(t), "build", "-o", bin+"/", "./node/examples/counter", "./node/examples/members")
	counts := countChecker(t)
	for program, works := range map[string]func(*member){
		"counter": func(m *member) { counts(m) },
		"members": func(m *member) { m.awaitLine(`map\[(1:true 2:true 3:true)\]`) },
	} {
		c, next := newCluster(t, 3), mustBuild(t, "node/examples/"+program)
		for _, m := range c.members {
			m.runPart(filepath.Join(bin, program))
		}
		for _, upgraded := range c.members {
			works(upgraded)
			upgraded.kill()
			upgraded.runPart(next)
			for _, m := range c.members {
				works(m)
			}
		}
		for _, m := range c.members {
			m.kill()
		}
	}
}
