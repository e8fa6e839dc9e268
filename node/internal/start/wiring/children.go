package wiring

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Spawn starts a child. It returns err instead, which is the error of making the props, if that isn't nil.
func Spawn(ctx actor.Context, props *actor.Props, err error, name string) error {
	if err == nil {
		_, err = ctx.SpawnNamed(props, name)
	}
	if err != nil {
		return fmt.Errorf("spawn %s: %w", name, err)
	}
	return nil
}

// Supervision restarts the children of a node's root actor, and calls fail when it gives up on one.
func Supervision(node uint64, fail func(error)) actor.SupervisorStrategy {
	return actors.Supervise(actors.Supervision{GiveUp: func(_ actor.Supervisor, child *actor.PID, reason, _ any) {
		err, ok := reason.(error)
		if !ok {
			err = fmt.Errorf("%v", reason)
		}
		fail(fmt.Errorf("node %d: actor %s failed permanently: %w", node, child.Id, err))
	}})
}
