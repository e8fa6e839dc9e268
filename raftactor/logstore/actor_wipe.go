package logstore

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

const (
	// The pause after a step of a wipe is wipePauseFactor times as long as the step, so that the groups
	// have the disk most of the time. After a failure it is wipeRetry.
	wipePauseFactor = 3
	wipeRetry       = 5 * time.Second
)

// wipeRound is the wipe that the persistence actor was last asked for.
type wipeRound struct {
	number uint64
	done   bool
	err    error // of the last step
}

// wipeDue ends the pause between two steps. wipeStepped has the result of a step.
type (
	wipeDue     struct{ round *wipeRound }
	wipeStepped struct {
		round *wipeRound
		since time.Duration
		done  bool
		err   error
	}
)

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that stops during a wipe.
func (*wipeDue) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that stops during a wipe.
func (*wipeStepped) IgnoreDeadLetterLogging() {}

// wipe begins a round unless it is the present one, and returns what it waits for.
func (a *persistenceActor) wipe(ctx actor.Context, m *wiping.Node) (waits string) {
	if a.round == nil || a.round.number != m.Round {
		a.round = &wipeRound{number: m.Round}
		a.stepWipe(ctx, a.round, true)
	}
	switch {
	case a.round.done:
		return ""
	case a.round.err != nil:
		return "the log store can't be rewritten: " + a.round.err.Error()
	}
	return "the log store is being rewritten"
}

func (a *persistenceActor) stepWipe(ctx actor.Context, round *wipeRound, begin bool) {
	log, hasFiles := a.store.(wiping.Log)
	switch {
	case round != a.round:
	case !hasFiles:
		round.done = true
	default:
		self, root, since := ctx.Self(), ctx.ActorSystem().Root, a.env.Boot()
		log.WipeStep(begin, func(done bool, err error) { root.Send(self, &wipeStepped{round, since, done, err}) })
	}
}

func (a *persistenceActor) wipeStepped(ctx actor.Context, m *wipeStepped) {
	m.round.done, m.round.err = m.done, m.err
	pause := min(time.Millisecond+wipePauseFactor*(a.env.Boot()-m.since), wipeRetry)
	if m.err != nil {
		pause = wipeRetry
	}
	if !m.done {
		a.env.After(pause, ctx.Self(), &wipeDue{m.round})
	}
}
