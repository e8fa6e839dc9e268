// Package attempts repeats a request for a caller outside of actors, and remembers whether it may have had an effect.
//
// The error of the last attempt doesn't speak for the earlier ones. Say that an attempt reaches a leader, which acts on
// it and dies. The next attempt finds no leader, and so fails without effect. The caller must still be told that the
// outcome is unknown.
package attempts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// A Loop makes the attempts at one request.
type Loop struct {
	System *actor.ActorSystem
	Pauses backoff.Policy
	// Deadline is a time of Env.Boot. No attempt but the first begins after it.
	Deadline time.Duration
	// MayHaveEffect is set once an attempt has failed with partition.ErrUnknownOutcome.
	MayHaveEffect bool
}

// Run makes attempts until one succeeds, or isTemporary says no to its error, or the time is up, which includes the
// end of ctx. It returns the error of the last attempt. Pass that to [Conclude].
func (l *Loop) Run(ctx context.Context, attempt func() error, isTemporary func(error) bool) (timeIsUp bool, _ error) {
	for failures := 0; ; failures++ {
		err := attempt()
		if errors.Is(err, partition.ErrUnknownOutcome) {
			l.MayHaveEffect = true
		}
		if err == nil || !isTemporary(err) {
			return false, err
		}
		pause := l.Pauses.At(failures)
		if actors.EnvOf(l.System.Root).Boot()+pause >= l.Deadline || live.Sleep(ctx, l.System, pause) != nil {
			return true, err
		}
	}
}

// Conclude returns the error of a request whose last attempt has failed with last. If an attempt may have had an
// effect, that is an unknown outcome, which matches none of the errors that promise no effect.
func Conclude(last error, mayHaveEffect bool) error {
	if !mayHaveEffect {
		return last
	}
	const text = "%w: an attempt may have taken effect, and the last one ended with: %s"
	unknown := fmt.Errorf(text, partition.ErrUnknownOutcome, last.Error())
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		if errors.Is(last, cause) {
			unknown = fmt.Errorf("%w (%w)", unknown, cause)
		}
	}
	return unknown
}
