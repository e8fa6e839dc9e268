package attempts_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/attempts"
)

func TestAnUnknownOutcomeIsRemembered(t *testing.T) {
	noLeader, unknown, invalid := partition.ErrNoLeader, partition.ErrUnknownOutcome, partition.ErrInvalid
	for name, c := range map[string]struct {
		results  []error
		want     error
		timeIsUp bool
	}{
		"success after a lost answer": {[]error{unknown, nil}, nil, false},
		"refusal":                     {[]error{noLeader, invalid}, invalid, false},
		"refusal after a lost answer": {[]error{unknown, invalid}, unknown, false},
		"no leader":                   {[]error{noLeader, noLeader, noLeader}, noLeader, true},
		"the leader has died":         {[]error{unknown, noLeader, noLeader}, unknown, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			system := actor.NewActorSystem()
			defer system.Shutdown()
			env := live.Install(system).Env()
			pauses := backoff.Policy{Min: time.Second, Max: time.Minute}
			loop := attempts.Loop{System: system, Pauses: pauses, Deadline: env.Boot() + 5*time.Second}
			made := 0
			attempt := func() error {
				made++
				return c.results[made-1]
			}
			timeIsUp, err := loop.Run(t.Context(), attempt, func(err error) bool { return !errors.Is(err, invalid) })
			if err != nil {
				err = attempts.Conclude(err, loop.MayHaveEffect)
			}
			promisesNoEffect := errors.Is(err, noLeader) || errors.Is(err, invalid)
			if !errors.Is(err, c.want) || promisesNoEffect && errors.Is(err, unknown) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			if made != len(c.results) || timeIsUp != c.timeIsUp {
				t.Errorf("%s: %d attempts, and the time is up: %t", name, made, timeIsUp)
			}
		})
	}
}
