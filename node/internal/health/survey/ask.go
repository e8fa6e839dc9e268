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
	// servingTimeout is how long the server of a partition may take. A slower one is busy with handlers,
	// or hangs: its pulse says which.
	servingTimeout = 200 * time.Millisecond
	// window is the number of requests that a survey keeps open.
	window = 64
)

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
