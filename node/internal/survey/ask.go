package survey

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// statusTimeout is how long a replica may take to answer.
	statusTimeout = time.Second
	// servingTimeout is how long the server of a partition may take. A slower one is busy with handlers.
	servingTimeout = 200 * time.Millisecond
	// window is the number of requests that forEach keeps open.
	window = 64
)

// forEach calls do for all items, at most window at a time, and then calls then. do calls done
// once, in this turn or in a later one.
func forEach[T any](items []T, do func(item T, done func()), then func()) {
	open, starting := 0, false
	var fill func()
	done := func() {
		if open--; !starting {
			fill()
		}
	}
	fill = func() {
		starting = true
		for open < window && len(items) > 0 {
			item := items[0]
			items = items[1:]
			open++
			do(item, done)
		}
		starting = false
		if open == 0 {
			then()
		}
	}
	fill()
}

// ask is actors.Ask without the log message for a local actor that doesn't run.
func ask(ctx actor.Context, pid *actor.PID, msg any, timeout time.Duration, then func(any, error)) {
	if pid.GetAddress() == ctx.ActorSystem().Address() && !runs(ctx, pid.GetId()) {
		then(nil, actors.ErrDeadLetter)
		return
	}
	actors.Ask(ctx, pid, msg, timeout, then)
}

func runs(ctx actor.Context, id string) bool {
	_, found := ctx.ActorSystem().ProcessRegistry.GetLocal(id)
	return found
}

// askStatus calls then with the status of a replica, or with nil.
func askStatus(ctx actor.Context, pid *actor.PID, then func(*consensus.Status, error)) {
	ask(ctx, pid, &consensus.GetStatus{}, statusTimeout, func(res any, err error) {
		st, _ := res.(*consensus.Status)
		then(st, err)
	})
}
