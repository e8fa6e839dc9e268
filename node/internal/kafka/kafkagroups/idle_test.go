package kafkagroups

import (
	"slices"
	"testing"
)

func TestOldestIdleGroupsMakeRoom(t *testing.T) {
	for total, want := range map[int][]string{
		3:               nil,
		maxWithIdle:     nil,
		maxWithIdle + 2: {"oldest", "older"},
		MaxGroups:       {"oldest", "older", "old"},
	} {
		surplus, kept := splitForRoom([]idleGroup{{"older", 2}, {"old", 3}, {"oldest", 1}}, total)
		var names []string
		for _, g := range surplus {
			names = append(names, g.name)
		}
		if !slices.Equal(names, want) || len(kept) != 3-len(want) {
			t.Errorf("among %d groups, %v go and %v stay, want %v to go", total, names, kept, want)
		}
	}
}
