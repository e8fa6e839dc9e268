package worlds_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

func init() {
	workloadTable.Add("majority-of-strangers", strangersElect(0))
	workloadTable.Add("majority-of-far-strangers", strangersElect(30*time.Millisecond))
}

// strangersElect measures how long a caller waits when the only survivors are a node that was away and one that has joined
// meanwhile. They have never been connected, and the newcomer must dial a peer that it has declared dead. The absence varies,
// so that the return meets each phase of the newcomer's backoff.
func strangersElect(oneWay time.Duration) workloads.Row {
	h := newMemberHistory(memberStep{away: 3}, memberStep{join: 4}, memberStep{join: 5}, memberStep{promote: 4}, memberStep{remove: 2})
	return func(sheet *workloads.Sheet) (failures error) {
		for absence := time.Duration(0); absence < 20*time.Second; absence += 700 * time.Millisecond {
			g := newChangingGroup(false, world.SeededRand(1, absence.String()))
			g.oneWay = oneWay
			var began, ended time.Duration
			err := g.play(h, func() {
				g.w.RunFor(absence)
				began = g.w.Now()
				g.keepOnly([]int{3, 4})
				ended = g.w.Now()
			})
			sheet.Callers("first commands").Add(err, began, ended)
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("after %v: %w", absence, err))
			}
		}
		return failures
	}
}
