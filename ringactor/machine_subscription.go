package ringactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

const (
	// queryInterval is the least time between two queries of a subscription.
	queryInterval = 100 * time.Millisecond
	// pollInterval is the time between two queries on a node without a replica, and after a failure.
	pollInterval = time.Second
	// refusalPause is for how long a subscription only polls after its replica has had too many subscribers.
	refusalPause = time.Minute
)

// MachineResult is the message that an actor receives after [SubscribeMachine].
type MachineResult struct {
	Kind, Key string
	// Query is the one that the actor has subscribed with.
	Query proto.Message
	// Result is the machine's answer. If the query is invalid or the machine has refused it, Err says why.
	Result proto.Message
	Err    error
}

// SubscribeMachine tells the calling actor the result of a query to a [Machine], as [Read] would return it. The actor
// receives a *[MachineResult] as soon as there is a result, and again whenever that has changed, at most ten times a
// second. So it may miss a result that has lasted only briefly, but never goes back to an older one.
//
// A node with a replica of the key's partition repeats the query after commands, and costs nothing in between. Any other
// node repeats it each second, and so do the subscriptions beyond a replica's limit of 1,024. While the machine can't be
// reached, the actor hears nothing.
//
// The subscription is a child of the actor, and ends as that of [SubscribeOwners] does. Errors: [ErrInvalid] for another
// sort of kind, [ErrUnavailable] if no node was started yet.
func SubscribeMachine(ctx actor.Context, k Kind, key string, query proto.Message) (*actor.PID, error) {
	if k.Type != metadata.KindMachine || query == nil {
		return nil, fmt.Errorf("%w: a subscription to kind %q needs a query, and a kind of Machine", ErrInvalid, k.Name)
	}
	if _, ok := actors.From(ctx.ActorSystem()); !ok {
		return nil, fmt.Errorf("%w: no node was started on this actor system", ErrUnavailable)
	}
	subject := MachineResult{Kind: k.Name, Key: key, Query: proto.Clone(query)}
	return ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &machineSubscription{subject: subject} }, actors.Gated())), nil
}

// machineSubscription has at most one query open. The events of its node's replica only say when to ask, because the
// query must also see the commands that this replica hasn't applied yet.
type machineSubscription struct {
	subject MachineResult
	told    *MachineResult // nil until the first result
	replica *actor.PID     // nil unless a replica sends its events
	cancel  func()         // nil unless a query is open
	stale   bool           // a command was applied after the last query began
	askedAt time.Duration
	alarm   actors.Alarm

	refusedUntil time.Duration // the replica isn't asked for its events before this time
}

type queryDue struct{}

func (s *machineSubscription) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started, *queryDue:
		s.alarm.Stop()
		s.query(ctx)
	case *actor.Stopping:
		s.alarm.Stop()
		if s.cancel != nil {
			s.cancel()
		}
	case *consensus.Subscribed, *consensus.Applied, *consensus.Restored, *consensus.LeaderChanged:
		s.stale = true
		s.alarm.Set(ctx, s.askedAt+queryInterval, &queryDue{})
	case *consensus.Failed:
		s.refusedUntil = actors.EnvOf(ctx).Boot() + refusalPause
		s.poll(ctx)
	case *actor.Terminated, *actor.DeadLetterResponse:
		s.poll(ctx)
	case *MachineResult:
		s.onResult(ctx, m)
	}
}

// poll goes on without the events of a replica.
func (s *machineSubscription) poll(ctx actor.Context) {
	s.replica = nil
	s.alarm.Set(ctx, s.askedAt+pollInterval, &queryDue{})
}

func (s *machineSubscription) query(ctx actor.Context) {
	if s.cancel != nil {
		return
	}
	if s.replica == nil && actors.EnvOf(ctx).Boot() >= s.refusedUntil {
		s.findReplica(ctx)
	}
	s.stale = false
	s.askedAt = actors.EnvOf(ctx).Boot()
	system, self, result := ctx.ActorSystem(), ctx.Self(), s.subject
	s.cancel = actors.Go(ctx, router.DefaultTimeout, func(ctx context.Context) {
		to := router.Target{Kind: result.Kind, Key: result.Key}
		result.Result, result.Err = router.Query[proto.Message](ctx, system, to, result.Query)
		system.Root.Send(self, &result)
	})
}

func (s *machineSubscription) onResult(ctx actor.Context, m *MachineResult) {
	s.cancel = nil
	isAnswer := m.Err == nil || errors.Is(m.Err, ErrRefused) || errors.Is(m.Err, ErrInvalid)
	if isAnswer && (s.told == nil || !proto.Equal(m.Result, s.told.Result) || fmt.Sprint(m.Err) != fmt.Sprint(s.told.Err)) {
		s.told = &MachineResult{Result: proto.Clone(m.Result), Err: m.Err} // the parent may change its own
		ctx.Send(ctx.Parent(), m)
	}
	switch {
	case s.stale:
		s.alarm.Set(ctx, s.askedAt+queryInterval, &queryDue{})
	case !isAnswer || s.replica == nil:
		s.alarm.Set(ctx, s.askedAt+pollInterval, &queryDue{})
	}
}

// findReplica subscribes to this node's replica of the partition, if it has one.
func (s *machineSubscription) findReplica(ctx actor.Context) {
	system := ctx.ActorSystem()
	actors.Ask(ctx, system.NewLocalPID(actors.NameRing), &nodeview.AwaitKinds[metadata.State]{}, pollInterval, func(res any, _ error) {
		answer, ok := res.(*nodeview.TopicsAnswer[metadata.State])
		if !ok || answer.State == nil || s.replica != nil {
			return
		}
		k, index := answer.State.Kind(s.subject.Kind), uint32(0)
		if s.subject.Key != "" {
			index = router.PartitionOf(s.subject.Key, k.GetPartitions())
		}
		id := actors.RaftName(k.Group(answer.State.KindPartition(s.subject.Kind, index)).Name())
		if _, runs := system.ProcessRegistry.GetLocal(id); runs {
			s.replica = system.NewLocalPID(id)
			ctx.Watch(s.replica)
			ctx.Request(s.replica, &consensus.Subscribe{})
		}
	})
}
