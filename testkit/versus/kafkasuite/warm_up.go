package kafkasuite

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"
)

const (
	fullWarmUp, quickWarmUp = 4 * time.Minute, 5 * time.Second
	// warmUpRound is how long each workload runs in one pass of the warm-up.
	warmUpRound = 1500 * time.Millisecond
)

// warmUpMix mostly has small requests, because Java compiles a method after a number of calls.
var warmUpMix = []setup{{smallBatches, true}, {keyed, false}, {backlog, true}, {threeGroups, false}, {smallBatches, false}, {largeBatches, false}, {oneCaller, false}}

var transactionsMix = []setup{{manyTransactors, false}, {committedBacklog, false}, {manyTransactors, false}, {oneTransactor, false}}

// warmUp lets Java compile the paths of producers, consumers and groups. It repeats the mix for the whole length, even if
// the rate stops rising, because a shared machine that slows down looks the same as a warm Kafka.
func warmUp(ctx context.Context, c *cluster, system string, mix []setup, length time.Duration) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	var rates []float64
	for end := time.Now().Add(length); ; {
		rate, err := warmUpPass(ctx, c, mix, end)
		if err != nil {
			return err
		}
		if rate == 0 {
			fmt.Fprintf(os.Stderr, "%s has warmed up for %v; the rates of its passes were %.0f\n", system, length, rates)
			return nil
		}
		rates = append(rates, rate)
	}
}

// warmUpPass returns the geometric mean of the workloads' rates, or 0 if the time is over first.
func warmUpPass(ctx context.Context, c *cluster, mix []setup, end time.Time) (float64, error) {
	product, count := 1.0, 0.0
	for _, next := range mix {
		if time.Now().After(end) {
			return 0, nil
		}
		next = next.withSmallBacklog()
		s, err := beginSession(ctx, c, next)
		if err != nil {
			return 0, err
		}
		sample, err := s.take(next.round(), min(warmUpRound, time.Until(end)))
		s.end(ctx)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", next.name, err)
		}
		if !next.isKeyed { // its rate is fixed
			product *= sample.Value
			count++
		}
	}
	return math.Pow(product, 1/count), nil
}
