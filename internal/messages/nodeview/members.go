package nodeview

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
)

const (
	// pollInterval is the time between two looks for a membership actor that doesn't run.
	pollInterval = 50 * time.Millisecond
	// answerTimeout is the time after which a request without an answer is repeated.
	answerTimeout = time.Second
	// refreshInterval is the time between two snapshots. Only a snapshot shows that the membership has forgotten a member.
	refreshInterval = 30 * time.Second
)

// Members tells a listener about a change of the members.
type Members struct {
	// View has all members after the change. All listeners share it, so none may change it.
	View membership.View
	// Changed is the member that has changed. It is nil in the first message and after a snapshot, when any may have.
	Changed *membership.Member
}

// IgnoreDeadLetterLogging keeps protoactor quiet about a listener that has just stopped.
func (*Members) IgnoreDeadLetterLogging() {}

// FollowMembers sends the calling actor a [*Members] as soon as the membership actor source has answered. Until the
// caller stops, it then gets one for each change, in order, and each [membership.Conflict].
func FollowMembers(ctx actor.Context, source *actor.PID) {
	follow(ctx, source, &listener{pid: ctx.Self(), everything: true})
}

// FollowAddresses is for replicas, of which a node may have many thousands. It sends the calling actor the node's
// [*Addresses], which stay up to date by themselves, and after that only each [membership.Died].
func FollowAddresses(ctx actor.Context, source *actor.PID) {
	follow(ctx, source, &listener{pid: ctx.Self()})
}

// Name returns the id of the actor that keeps the view of the membership actor with the id source.
func Name(source string) string {
	return actors.ReservedPrefix + "view-of-" + strings.TrimPrefix(source, actors.ReservedPrefix)
}

// follow starts the keeper unless it runs. It repeats its request if the keeper was just stopping.
func follow(ctx actor.Context, source *actor.PID, l *listener) {
	system, name := ctx.ActorSystem(), Name(source.GetId())
	k := &keeper{source: source}
	_, err := system.Root.SpawnNamed(actor.PropsFromProducer(func() actor.Actor { return k }, actors.Named(name)), name)
	if err != nil && !errors.Is(err, actor.ErrNameExists) {
		return // no actor can be started in this system
	}
	actors.Ask(ctx, system.NewLocalPID(name), l, answerTimeout, func(_ any, err error) {
		if err != nil {
			follow(ctx, source, l)
		}
	})
}

// keeper is the actor that subscribes to a membership actor for all parts of a node. Its first listener starts it, and
// it stops after its last one, so that apps which wire the parts by themselves don't have to know it.
type keeper struct {
	source    *actor.PID
	alarm     actors.Alarm
	view      membership.View // nil until the first snapshot
	addresses Addresses
	listeners []*listener // in the order of their ids
}

// listener is an actor that follows the members, and its request to do so.
type listener struct {
	pid        *actor.PID
	everything bool
}

type subscriptionDue struct{}

func (*listener) IgnoreDeadLetterLogging()        {}
func (*subscriptionDue) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (k *keeper) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started, *subscriptionDue:
		k.subscribe(ctx)
	case *actor.Stopping:
		k.alarm.Stop()
	case *listener:
		k.add(ctx, m)
	case *actor.Terminated:
		k.onTerminated(ctx, m.Who)
	default:
		if k.addresses.Apply(m) {
			k.onEvent(ctx, m)
		}
	}
}

func (k *keeper) subscribe(ctx actor.Context) {
	if _, runs := ctx.ActorSystem().ProcessRegistry.Get(k.source); !runs {
		k.subscribeAfter(ctx, pollInterval)
		return
	}
	ctx.Watch(k.source)
	ctx.Request(k.source, &membership.Subscribe{})
	k.subscribeAfter(ctx, answerTimeout)
}

func (k *keeper) subscribeAfter(ctx actor.Context, d time.Duration) {
	k.alarm.Stop()
	k.alarm.Set(ctx, actors.EnvOf(ctx).Boot()+d, &subscriptionDue{})
}

func (k *keeper) find(pid *actor.PID) (int, bool) {
	return slices.BinarySearchFunc(k.listeners, pid.GetId(), func(l *listener, id string) int { return strings.Compare(l.pid.GetId(), id) })
}

func (k *keeper) add(ctx actor.Context, l *listener) {
	if i, known := k.find(l.pid); !known {
		k.listeners = slices.Insert(k.listeners, i, l)
	}
	ctx.Watch(l.pid)
	ctx.Respond(l)
	switch {
	case !l.everything:
		ctx.Send(l.pid, &k.addresses)
	case k.view != nil:
		ctx.Send(l.pid, &Members{View: k.view})
	}
}

func (k *keeper) onTerminated(ctx actor.Context, who *actor.PID) {
	if who.GetId() == k.source.GetId() {
		k.view = nil // new listeners wait for its successor
		k.subscribeAfter(ctx, pollInterval)
	}
	if i, known := k.find(who); known {
		if k.listeners = slices.Delete(k.listeners, i, i+1); len(k.listeners) == 0 {
			ctx.Stop(ctx.Self())
		}
	}
}

func (k *keeper) onEvent(ctx actor.Context, event any) {
	var news any
	switch event.(type) {
	case *membership.Snapshot:
		k.view = membership.View{}
		k.view.Apply(event)
		news = &Members{View: k.view}
		k.subscribeAfter(ctx, refreshInterval)
	case *membership.Conflict:
		news = event
	case *membership.Isolated:
	default:
		if k.view != nil { // otherwise the snapshot will include the event
			k.view = maps.Clone(k.view)
			news = &Members{View: k.view, Changed: k.view.Apply(event)}
		}
	}
	_, died := event.(*membership.Died)
	for _, l := range k.listeners {
		switch {
		case l.everything && news != nil:
			ctx.Send(l.pid, news)
		case !l.everything && died:
			ctx.Send(l.pid, event)
		}
	}
}
