package runner

import (
	"context"
	"maps"
	"slices"
)

// tcpSuffix turns the name of a suite's first system into that of its variant with TCP.
const tcpSuffix = "-tcp"

// withTCP adds the suite's first system once more, for rounds in which [Round.TCP] is set.
func (s Suite) withTCP() Suite {
	own := s.Systems[0].Name
	s.Systems = slices.Insert(slices.Clone(s.Systems), 1, System{Name: own + tcpSuffix, Modules: s.Systems[0].Modules, Settings: "as " + own + ", with TCP for the heavy streams"})
	s.Cases = slices.Clone(s.Cases)
	for i := range s.Cases {
		c := &s.Cases[i]
		measure := c.Measure[own]
		if measure == nil {
			continue
		}
		c.Measure = maps.Clone(c.Measure)
		c.Measure[own+tcpSuffix] = func(ctx context.Context, r Round) (Sample, error) {
			r.System, r.TCP = own, true
			return measure(ctx, r)
		}
	}
	return s
}
