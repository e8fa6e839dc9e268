package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
)

// distantCommand is the first argument of a program that was run again to measure at a distance.
const distantCommand = "distant"

// roundTripsMin is how many round trips a measurement lasts at least, unless its length is given.
const roundTripsMin = 50

// Delays is the distance that a system has really had while its answers counted, over all rounds.
type Delays struct {
	Name         string  `json:"name"`
	RoundTripP50 float64 `json:"round_trip_p50_ms"`
	RoundTripP99 float64 `json:"round_trip_p99_ms"`
	Dropped      int     `json:"dropped_packets"`
	Syncs        int     `json:"delayed_syncs"`
	SyncP50      float64 `json:"sync_delay_p50_ms"`
}

func delaysOf(d distance.Distance, readings []distance.Reading) *Delays {
	if len(readings) == 0 {
		return nil
	}
	var all distance.Reading
	for _, r := range readings {
		all.RoundTrips, all.Syncs = append(all.RoundTrips, r.RoundTrips...), append(all.Syncs, r.Syncs...)
		all.Dropped += r.Dropped
	}
	return &Delays{
		Name: d.Name, Dropped: all.Dropped,
		RoundTripP50: milliseconds(Quantile(all.RoundTrips, 0.5)), RoundTripP99: milliseconds(Quantile(all.RoundTrips, 0.99)),
		Syncs: len(all.Syncs), SyncP50: milliseconds(Quantile(all.Syncs, 0.5)),
	}
}

func (d Delays) String() string {
	links, syncs := "too short to measure a round trip", "no sync delayed"
	if d.RoundTripP50 > 0 {
		links = fmt.Sprintf("round trip under load %s ms (p99 %s ms)", short(d.RoundTripP50), short(d.RoundTripP99))
	}
	if d.Syncs > 0 {
		syncs = fmt.Sprintf("%d syncs delayed by %s ms", d.Syncs, short(d.SyncP50))
	}
	return fmt.Sprintf("%s, %d packets dropped; %s", links, d.Dropped, syncs)
}

// metered returns a measure that also passes on what the meter has seen. If a sample doesn't say when it was
// taken, the whole round counts.
func metered(measure Measure, meter *distance.Meter, seen func(distance.Reading)) Measure {
	return func(ctx context.Context, r Round) (Sample, error) {
		began := time.Now()
		sample, err := measure(ctx, r)
		if sample.From.IsZero() {
			sample.From, sample.To = began, time.Now()
		}
		reading, readErr := meter.Take(sample.From, sample.To)
		if err = errors.Join(err, readErr); err == nil {
			seen(reading)
		}
		return sample, err
	}
}

// atDistance returns the suite without the cases that need loopback. It fails if one of them is chosen by name.
func (s Suite) atDistance(chosen []string) (Suite, error) {
	if s.AtDistance == "" {
		return s, fmt.Errorf("suite %s can't run at a distance", s.Name)
	}
	for _, c := range s.Cases {
		if c.LoopbackOnly && slices.Contains(chosen, c.Name) {
			return s, fmt.Errorf("case %s can't run at a distance", c.Name)
		}
	}
	s.Cases = slices.DeleteFunc(slices.Clone(s.Cases), func(c Case) bool { return c.LoopbackOnly })
	return s, nil
}

// runDistant runs the command line again in a new network namespace, whose packets it then delays.
func runDistant(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	c, err := again(ctx, append([]string{distantCommand}, args...), stdout, stderr)
	if err != nil {
		return err
	}
	return c.Run()
}
