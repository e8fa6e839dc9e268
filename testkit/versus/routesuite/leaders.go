package routesuite

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// leadersStay is for how long no leader must have moved before a round begins.
const leadersStay = time.Second

// awaitLeaders waits until the leaders of all partitions are spread over the servers, and stay.
func awaitLeaders(ctx context.Context, current func() ([]string, error)) error {
	var last []string
	var since time.Time
	return runner.Until(ctx, func() error {
		leaders, err := current()
		if !slices.Equal(leaders, last) {
			last, since = leaders, time.Now()
		}
		if err == nil && (!isSpread(leaders) || time.Since(since) < leadersStay) {
			return fmt.Errorf("the leaders are not balanced: %v", leaders)
		}
		return err
	})
}

// isSpread reports whether no server leads two partitions more than another one.
func isSpread(leaders []string) bool {
	led := map[string]int{}
	for _, server := range leaders {
		led[server]++
	}
	counts := slices.Collect(maps.Values(led))
	for len(counts) < servers {
		counts = append(counts, 0)
	}
	return len(leaders) > 0 && slices.Max(counts)-slices.Min(counts) <= 1
}
