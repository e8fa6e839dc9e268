// Package topictest is an app with tracked topics, for the tests of what operators see. Its replicas store only
// their ids, and the test decides when they catch up. It runs in real and in simulated nodes.
package topictest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// App is shared by all nodes of a cluster. The zero value is ready for use.
type App struct {
	// HoldCopies keeps the followers outside the in-sync set at offset 40 of 100.
	HoldCopies atomic.Bool
	// HoldDrops keeps replicas from deleting their data.
	HoldDrops atomic.Bool

	mu     sync.Mutex
	copies []stored
}

type stored struct {
	topic.Peer
	key topic.Key
}

// Kind declares the topics that match a pattern.
func (a *App) Kind(pattern string) ringactor.Kind {
	return ringactor.Topics(pattern, func(r topic.Replica) *actor.Props {
		return actor.PropsFromProducer(func() actor.Actor { return &replica{Replica: r, app: a} })
	}, a.list)
}

// Wipe loses the app's disk on a node.
func (a *App) Wipe(node uint64) { a.remove(func(s stored) bool { return s.Node == node }) }

func (a *App) remove(matches func(stored) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.copies = slices.DeleteFunc(a.copies, matches)
}

func (a *App) list(_ context.Context, host topic.Host) (keys []topic.Key, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.copies {
		if s.Node == host.Node {
			keys = append(keys, s.key)
		}
	}
	return keys, nil
}

type replica struct {
	topic.Replica
	app          *App
	leads, drops bool
	ticking      bool
}

type tick struct{}

func (*tick) IgnoreDeadLetterLogging() {}

func (r *replica) owns(s stored) bool { return s.Node == r.Host().Node && s.key == r.Key() }

func (r *replica) open(newID topic.ID) topic.ID {
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	if i := slices.IndexFunc(r.app.copies, r.owns); i >= 0 {
		return r.app.copies[i].ID
	}
	r.app.copies = append(r.app.copies, stored{topic.Peer{Node: r.Host().Node, ID: newID}, r.Key()})
	return newID
}

func (r *replica) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *topic.Open:
		r.Opened(r.open(m.NewID), topic.Position{})
	case *topic.Lead:
		r.leads = true
	case *topic.Follow, *topic.Wait:
		r.leads = false
	case *topic.Resign:
		r.leads = false
		r.Resigned()
	case *topic.Drop:
		r.leads, r.drops = false, true
	case *tick:
		r.ticking = false
	case *topic.Changed:
	default:
		return
	}
	unfinished := r.work()
	if unfinished && !r.ticking {
		r.ticking = true
		actors.EnvOf(ctx).After(200*time.Millisecond, ctx.Self(), &tick{})
	}
}

func (r *replica) work() (unfinished bool) {
	if r.drops && !r.app.HoldDrops.Load() {
		r.drops = false
		r.app.remove(r.owns)
		r.Dropped()
	}
	if !r.leads {
		return r.drops
	}
	for _, p := range r.Peers() {
		if required, _ := r.Required(); slices.Contains(required, p) {
			continue
		}
		unfinished = true
		if r.app.HoldCopies.Load() {
			r.CatchingUp(p, 40, 100)
		} else {
			_ = r.CaughtUp(p) // the next tick tries again
		}
	}
	return unfinished
}
