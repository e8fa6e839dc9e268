package ringactor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limiter"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxLimits is the maximum number of activity limits that a node may declare.
const maxLimits = 64

// limitsOf returns the distinct limits that apply to the activities of kinds.
func limitsOf(kinds ...Kind) (all []limits.Limit) {
	for _, k := range kinds {
		for _, l := range k.settings.Limits() {
			if !slices.Contains(all, l) {
				all = append(all, l)
			}
		}
	}
	return all
}

// withLimiters appends the built-in kind that enforces activity limits, if any kind uses a limit. It gets the highest
// replication factor among the kinds that do.
func withLimiters(kinds []Kind, meta *actor.PID) []Kind {
	k := Kind{Name: limiter.Kind, Type: metadata.KindActors, Partitions: 1, ordinary: ordinary.Settings{Props: limiter.Props(meta), IdleTimeout: -1, OfRuntime: true}}
	for _, user := range kinds {
		if len(limitsOf(user)) > 0 {
			k.ReplicationFactor = max(k.ReplicationFactor, user.ReplicationFactor)
			k.neededBy = append(k.neededBy, user.Name)
		}
	}
	if k.ReplicationFactor == 0 {
		return kinds
	}
	return append(slices.Clip(kinds), k)
}

// validateLimits returns an error for each problem with the activity limits that kinds declare.
func validateLimits(kinds []Kind) (faults []error) {
	all := limitsOf(kinds...)
	if len(all) > maxLimits {
		faults = append(faults, fmt.Errorf("ring: %d limits: want at most %d", len(all), maxLimits))
	}
	for i, l := range all {
		err := l.Rule.Validate()
		switch {
		case metadata.ValidKindName(l.Name) != nil:
			err = errors.New("want a name with 1 to 64 of a-z, A-Z, 0-9, underscore and dash")
		case l.Fault != "":
			err = errors.New(l.Fault)
		case slices.ContainsFunc(all[:i], func(o limits.Limit) bool { return o.Name == l.Name && o.Rule != l.Rule }):
			err = errors.New("it is declared twice, with different values")
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("ring: limit %.100q: %w", l.Name, err))
		}
	}
	return faults
}
