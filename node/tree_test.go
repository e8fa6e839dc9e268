package node_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
)

// topActors returns the node's root actor, its children and the actors beside it, without the prefix of their ids.
func topActors(n *node.Node) []string {
	name := regexp.MustCompile(`^` + regexp.QuoteMeta(actors.ReservedPrefix) + `(?:node/)?(raft/meta(?:/autopilot)?|[a-z-]+)`)
	found := map[string]bool{}
	for _, ids := range n.System().ProcessRegistry.LocalPIDs.LocalPIDs {
		for _, id := range ids.Keys() {
			if match := name.FindStringSubmatch(id); match != nil {
				found[match[1]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func TestManualShowsTheActorsOfARunningNode(t *testing.T) {
	t.Parallel()
	docs := filepath.Join("..", "docs")
	page, err := os.ReadFile(filepath.Join(docs, "how-it-works.md"))
	if err != nil {
		t.Fatal(err)
	}
	var drawn []string
	// An actor's link comes first in its line, and the others are in descriptions.
	links := regexp.MustCompile(`(\n|── )?<a href="([^"]+)">([^<]+)</a>`)
	for _, link := range links.FindAllStringSubmatch(string(page), -1) {
		if _, err := os.Stat(filepath.Join(docs, link[2])); err != nil {
			t.Errorf("the link of %s: %v", link[3], err)
		}
		if link[1] != "" {
			drawn = append(drawn, link[3])
		}
	}
	slices.Sort(drawn)

	f := newFleet(t, 1)
	n := f.start(0)
	f.ready(n)
	until(t, "the picture fits", 20*time.Second, func() error {
		if running := topActors(n); !slices.Equal(running, drawn) {
			return fmt.Errorf("the node runs\n%s\nand the manual shows\n%s", strings.Join(running, " "), strings.Join(drawn, " "))
		}
		return nil
	})
}
