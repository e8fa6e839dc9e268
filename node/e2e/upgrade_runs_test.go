//go:build long

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// upgradedRuns are the runs of TestUpgrade. At each step of the upgrade the restarted node leads the workflow, so
// each program takes over journals that the other has written.
type upgradedRuns struct {
	c        *appCluster
	patterns []sagaPattern
	rounds   int
	kept     []saga // stay open until all nodes are upgraded
	recent   []saga // end in the next round
}

// advanceOn lets a node, whose program has this feature level, start runs, advance them and end them.
func (u *upgradedRuns) advanceOn(m *member, level uint64) {
	u.c.t.Helper()
	const attempts = 5 // the balancer may take the leadership away at any time
	for range attempts {
		u.c.until("the node leads the workflow", patience, func(ctx context.Context) error { return u.c.lead(ctx, m, "saga") })
		if u.round() == fmt.Sprint("level ", level) {
			return
		}
	}
	u.c.t.Fatalf("no program of level %d has advanced the runs in %d rounds", level, attempts)
}

func (c *appCluster) lead(ctx context.Context, m *member, kind string) error {
	raft, err := c.api.Raft(ctx)
	if err != nil {
		return err
	}
	for _, group := range raft.Groups {
		if !strings.HasPrefix(group, kind+".") {
			continue
		}
		if out, err := c.try(m, "raft", "transfer", group, "--to", strconv.Itoa(m.id)); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return nil
}

// round returns the status text of a run that it has started, which names the program that did so.
func (u *upgradedRuns) round() (advancedBy string) {
	c := u.c
	c.t.Helper()
	u.rounds++
	c.eachSaga(u.kept, (*saga).goOn)
	c.eachSaga(u.recent, (*saga).finish)
	kept := newSagas(fmt.Sprint("kept", u.rounds), 10*time.Second, u.patterns)
	if u.rounds == 1 {
		kept = append(kept, newSagas("schedule", 0, []sagaPattern{frequentSchedule})...)
	}
	u.kept, u.recent = append(u.kept, kept...), newSagas(fmt.Sprint("recent", u.rounds), 5*time.Second, u.patterns)
	c.eachSaga(slices.Concat(kept, u.recent), (*saga).begin)
	c.eachSaga(kept[:1], func(s *saga) { advancedBy = s.isIn(workflow.Running).Text })
	return advancedBy
}

// finish ends all runs, once all nodes are upgraded.
func (u *upgradedRuns) finish() {
	u.c.t.Helper()
	u.c.eachSaga(slices.Concat(u.kept, u.recent), func(s *saga) {
		s.goOn()
		s.finishUpgraded()
	})
	u.c.listsSagas(workflow.Parked, 0)
	u.c.listsSagas(workflow.Running, 0)
	u.c.t.Logf("%d rounds of runs", u.rounds)
}
