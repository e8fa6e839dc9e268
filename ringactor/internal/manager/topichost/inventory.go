package topichost

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	listTimeout = time.Minute
	// relistPause is the wait before the app is asked again for its stored partitions. That happens after a failed
	// listing, and while the app stores unassigned data, which an operator may delete.
	relistPause = 10 * time.Second
	// listPatience is how long the first listing may keep failing until the node's replicas count as failing. A disk that is
	// merely mounted late must not be given up.
	listPatience = 5 * time.Minute
)

// inventory asks the app which partitions it stores. Only the app knows, because its data may outlast the node's own data.
type inventory struct {
	complete bool // a listing has succeeded
	err      error
	nextAt   time.Duration
	// giveUpAt is the end of listPatience, or 0 before the first failure. mustReport is set by each failure after that time.
	giveUpAt   time.Duration
	mustReport bool
	// awaited receives the result of the listing in progress, and cancel aborts that listing. Both are nil while none runs.
	awaited *listed
	cancel  func()
	// queued has the checks that wait for the next listing to begin.
	queued []diskCheck
}

type listed struct {
	quiet
	keys []topic.Key
	err  error
	// checks belongs to the host.
	checks []diskCheck
}

// refresh asks the app in the background for its stored partitions, unless a listing is running or has just finished.
// A check waits only after a failure.
func (i *inventory) refresh(ctx actor.Context, s *pass, cfg *Config) {
	if i.awaited != nil || (len(i.queued) == 0 || i.err != nil) && s.waitsUntil(i.nextAt) {
		return
	}
	answer, root, self := &listed{err: errors.New("it panicked")}, ctx.ActorSystem().Root, ctx.Self()
	i.awaited, answer.checks, i.queued = answer, i.queued, nil
	i.cancel = actors.Go(ctx, listTimeout, func(ctx context.Context) {
		defer root.Send(self, answer)
		var failures []error
		for _, d := range cfg.Declarations {
			if !cfg.runs(d) {
				continue
			}
			keys, err := d.Stored(room.WithSystem(ctx, root.ActorSystem()), cfg.Host)
			answer.keys, failures = append(answer.keys, keys...), append(failures, err)
		}
		answer.err = errors.Join(failures...)
	})
}

func (i *inventory) noteFailure(now time.Duration) {
	i.giveUpAt = cmp.Or(i.giveUpAt, now+listPatience)
	i.mustReport = now >= i.giveUpAt
}

// reportUnlisted says that this node can't open its replicas of the offline partitions. An accepted loss would
// otherwise wait for them for ever.
func (r *replicas) reportUnlisted(s *pass) {
	if !r.inventory.mustReport || !s.hasRoom() {
		return
	}
	for p := range s.State.Partitions() {
		if t := s.State.Topic(p.Topic); p.Leader == 0 && r.concerns(s, t, p) {
			s.reportFailing(t, p, true)
		}
	}
	r.inventory.mustReport = !s.hasRoom()
}

func (i *inventory) stop() {
	if i.cancel != nil {
		i.cancel()
	}
	i.awaited, i.cancel = nil, nil
}

func (i *inventory) hasChecks() bool {
	return len(i.queued) > 0 || i.awaited != nil && len(i.awaited.checks) > 0
}
