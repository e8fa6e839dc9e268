package runner

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

// before is the system that the flag of the same name adds.
const before = "before"

// withBefore adds the suite's first system once more, with its processes run by another build of this
// program. The speed of a machine drifts, so two builds can be compared only if they take turns.
// If that system isn't chosen, but a variant of it is named first, it adds the variant.
func (s Suite) withBefore(program string, chosen []string) Suite {
	own := s.Systems[0].Name
	if len(chosen) > 0 && !slices.Contains(chosen, own) && strings.HasPrefix(chosen[0], own+"-") {
		own = chosen[0]
	}
	s.Systems = slices.Insert(slices.Clone(s.Systems), 1, System{Name: before, Settings: "as " + own, Version: func() string { return program }})
	s.Cases = slices.Clone(s.Cases)
	for i := range s.Cases {
		c := &s.Cases[i]
		measure := c.Measure[own]
		if measure == nil {
			continue
		}
		c.Measure = maps.Clone(c.Measure)
		c.Measure[before] = func(ctx context.Context, r Round) (Sample, error) {
			r.System, r.Program = own, program
			heard := otherBuildLines.Load()
			sample, err := measure(ctx, r)
			if err == nil && !s.RunsNodes && otherBuildLines.Load() == heard {
				err = errors.New("the case uses no process, so it can't measure another build")
			}
			return sample, err
		}
	}
	return s
}
