package repair

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
)

const (
	// checkTimeout is how long a survey waits for the reading of a halted replica. It is below
	// lostTimeout, so that a node with a large state doesn't pass for lost.
	checkTimeout = 2 * time.Second
	// checkLifetime is how long a result that came too late is kept for the next surveys.
	checkLifetime = 10 * time.Minute
)

// checkCopy asks the checker whether a group can be read. The answer is a *checked.
type checkCopy struct {
	group    string
	deadline time.Duration // by Env.Boot
}

type checked struct {
	readable bool
	expires  time.Duration // by Env.Boot
}

// IgnoreDeadLetterLogging is there because the answer for a large state is always late.
func (*checked) IgnoreDeadLetterLogging() {}

// check finds out whether a replica that has halted can be read, or marks it as unchecked.
func (r *repairer) check(ctx actor.Context, c *Copy, done func()) {
	if r.checker == nil {
		r.checker = ctx.Spawn(r.checkerProps())
	}
	request := &checkCopy{c.GetGroup(), actors.Of(ctx).Env().Boot() + checkTimeout}
	actors.Ask(ctx, r.checker, request, checkTimeout, func(res any, _ error) {
		result, ok := res.(*checked)
		c.Unchecked, c.Unreadable = !ok, ok && !result.readable
		done()
	})
}

// checkerProps returns the child that reads the replicas, one at a time.
func (r *repairer) checkerProps() *actor.Props {
	late := map[string]checked{} // by group
	return actor.PropsFromFunc(func(ctx actor.Context) {
		m, ok := ctx.Message().(*checkCopy)
		if !ok {
			return
		}
		env := actors.Of(ctx).Env()
		result, known := late[m.group]
		if !known || env.Boot() > result.expires {
			result.readable = r.isReadable(m.group)
			if now := env.Boot(); now >= m.deadline {
				late[m.group] = checked{result.readable, now + checkLifetime}
			}
		}
		ctx.Respond(&result)
	})
}

// isReadable reads all that copyGroup would.
func (r *repairer) isReadable(group string) bool {
	base, data, err := r.openBase(group, checkpoint.OpenSnapshot)
	if err != nil || data != nil && data.Close() != nil {
		return false
	}
	for _, err := range r.entries(group, base.Index+1) {
		if err != nil {
			return false
		}
	}
	return true
}
