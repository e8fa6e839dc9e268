package kafkasuite

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"
)

const (
	fullWarmUp, quickWarmUp = 10 * time.Minute, 5 * time.Second
	// warmUpRound is how long each workload runs in one pass of the warm-up.
	warmUpRound = 1500 * time.Millisecond
	// Kafka is warm once flatPasses passes in a row haven't beaten the best earlier one by the factor warmUpGain.
	flatPasses = 3
	warmUpGain = 1.03
)

// warmUpMix mostly has small requests, because Java compiles a method after a number of calls.
var warmUpMix = []setup{{smallBatches, true}, {keyed, false}, {backlog, true}, {threeGroups, false}, {smallBatches, false}, {largeBatches, false}, {oneCaller, false}}

var transactionsMix = []setup{{manyTransactors, false}, {committedBacklog, false}, {manyTransactors, false}, {oneTransactor, false}}

// warmUp lets Java compile the paths of producers, consumers and groups. It repeats the mix until its rate stops rising, but at most for limit.
func warmUp(ctx context.Context, c *cluster, system string, mix []setup, limit time.Duration) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	began := time.Now()
	var rates []float64
	for !hasLevelled(rates) {
		rate, err := warmUpPass(ctx, c, mix, began.Add(limit))
		if err != nil {
			return err
		}
		if rate == 0 {
			fmt.Fprintf(os.Stderr, "%s may not be warm after %v; the rates of its passes were %.0f\n", system, limit, rates)
			return nil
		}
		rates = append(rates, rate)
	}
	fmt.Fprintf(os.Stderr, "%s is warm after %v; the rates of its passes were %.0f\n", system, time.Since(began).Round(time.Second), rates)
	return nil
}

func hasLevelled(rates []float64) bool {
	earlier := len(rates) - flatPasses
	return earlier > 0 && slices.Max(rates[earlier:]) < warmUpGain*slices.Max(rates[:earlier])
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
