package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// BalancePaused reports whether an operator has paused the moves of replicas that only improve their spread. Repairs,
// drains and changes of leaders go on. [metadata.State.SameLeaderZones] notices when its key changes.
func BalancePaused(s metadata.State) bool {
	return s.Config(leaderrank.PauseKey) != nil
}

// Unpaused removes the moves that wait while [BalancePaused] is true.
func Unpaused(s metadata.State, moves []placement.ReplicaMove) []placement.ReplicaMove {
	if !BalancePaused(s) {
		return moves
	}
	return slices.DeleteFunc(moves, isOptional)
}
