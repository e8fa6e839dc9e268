package kafkagroups

import (
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestIdleGroupsGoOnlyIfTheirOwnerHasTooMany(t *testing.T) {
	for jobs, want := range map[int][]string{
		3:               nil,
		maxWithIdle:     nil,
		maxWithIdle + 2: {"oldest", "older"},
		MaxGroups:       {"oldest", "older", "old"},
	} {
		all := append(slices.Repeat([]client.KafkaGroup{{Owner: "jobs"}}, jobs), client.KafkaGroup{Owner: "billing"})
		idle := []idleGroup{{"older", "jobs", 2}, {"old", "jobs", 3}, {"oldest", "jobs", 1}, {"yearly", "billing", 0}}
		surplus, kept := splitSurplus(idle, all)
		var names []string
		for _, g := range surplus {
			names = append(names, g.name)
		}
		if !slices.Equal(names, want) || len(kept) != len(idle)-len(want) {
			t.Errorf("if an owner has %d groups, %v go and %v stay, want %v to go", jobs, names, kept, want)
		}
	}
}
