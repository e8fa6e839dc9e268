package elections_test

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/elections"
)

func ExampleClock() {
	var clock elections.Clock
	const tick, limit = 10 * time.Millisecond, 10
	clock.Advance(time.Second, tick, limit, 5, true)
	fmt.Println(clock.Advance(time.Second+80*time.Millisecond, tick, limit, 5, true))
	fmt.Println(clock.Advance(time.Second+160*time.Millisecond, tick, limit, 8, false)) // two elections have failed
	// Output:
	// 8 8
	// 8 2
}

func ExampleTurns() {
	voters := []uint64{1, 2, 3}
	for _, self := range voters[1:] {
		var turns elections.Turns
		turns.Plan(elections.Voters{Group: "orders", IDs: voters, Self: self, Exited: 1}, 100, 9, 100, 7)
		campaigns := turns.Due(100, 7, false)
		fmt.Println(self, campaigns, "grants the other one's pre-vote:", turns.Meet(100, 5-self, 0), "withdraws:", turns.Withdrawn(100))
	}
	// Output:
	// 2 true grants the other one's pre-vote: false withdraws: false
	// 3 true grants the other one's pre-vote: true withdraws: true
}
