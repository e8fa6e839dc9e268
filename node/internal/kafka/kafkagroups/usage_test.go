package kafkagroups_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
)

func TestUsageNamesItsLargestUserBeforeTheLimit(t *testing.T) {
	for want, usage := range map[string]kafkagroups.Usage{
		"":                               {"shop": 70, "billing": 9},
		`"shop" has 70 of them`:          {"shop": 70, "billing": 10},
		"75 of them have no known owner": {"": 75, "shop": 5},
	} {
		if got := usage.Problem(100, "groups", "delete some").Private; got != want {
			t.Errorf("%v: got %q, want %q", usage, got, want)
		}
	}
}
