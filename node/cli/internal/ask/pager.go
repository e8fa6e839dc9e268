package ask

import (
	"cmp"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

// limitFlag adds --limit to a list. Only a terminal has a default, because a program would take the first rows for all.
func limitFlag(a *command.Program, c *cobra.Command, limit *uint32, rows string) {
	c.Flags().Uint32Var(limit, "limit", 0, fmt.Sprintf("the most %s to list; 0: all. Default %d on a\nterminal, and otherwise all", rows, defaultRows))
	c.PreRun = func(c *cobra.Command, _ []string) {
		if !c.Flags().Changed("limit") && command.IsTerminal(a.Out) {
			*limit = defaultRows
		}
	}
}

// pager collects the rows of a list whose next page begins after the last row of the previous one.
type pager[Row any] struct {
	limit uint32 // 0 means all rows
	rows  []Row  // never nil, so its JSON is an array
	last  Row    // the next page begins after it
	more  bool   // the node has further rows
}

func newPager[Row any](limit uint32) *pager[Row] {
	return &pager[Row]{limit: limit, rows: []Row{}, more: true}
}

func (p *pager[Row]) needsPage() bool { return p.more && p.pageSize() > 0 }

func (p *pager[Row]) pageSize() int { return rowsLeft(p.limit, len(p.rows)) }

// add takes a page. An empty page ends the list, because the next request would be the same.
func (p *pager[Row]) add(rows []Row, more bool) {
	p.rows = append(p.rows, rows...)
	p.more = more && len(rows) > 0
	if p.more {
		p.last = rows[len(rows)-1]
	}
}

// rowsLeft returns the limit of the next page. A limit of 0 is none.
func rowsLeft(limit uint32, have int) int {
	return min(int(cmp.Or(min(limit, math.MaxInt32), math.MaxInt32))-have, pageRows)
}
