package router

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/pubsub"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// isForRouter reports whether [forRouter] does more with a message than to encode it.
func isForRouter(content any) bool {
	switch content.(type) {
	case *protocol.ToPartition, *protocol.BeginQuery, *protocol.EndQuery, *watch.Next, *watch.NextOrProgress, watch.Request, *Call:
		return true
	}
	return false
}

// forRouter turns what was sent to the PID of a key into the message that the router gets.
func forRouter(kind, key string, content any) (any, *partition.Failed) {
	switch m := content.(type) {
	case *protocol.ToPartition:
		q := &request{kind: kind, index: m.Partition, timeout: m.Timeout, ofRuntime: m, modulus: m.Kind.Modulus(m.Partition)}
		if m.Request == nil {
			return q, nil
		}
		var failure *partition.Failed
		q.content, failure = encode(kind, m.Request)
		return q, failure
	case *protocol.BeginQuery, *protocol.EndQuery:
		return m, nil
	case *watch.Next:
		return newPull(kind, key, *m, false)
	case *watch.NextOrProgress:
		return newPull(kind, key, watch.Next(*m), true)
	case watch.Request:
		return newPull(kind, key, m.ForRouter(), false)
	}
	return newCall(kind, key, content)
}

func newPull(kind, key string, m watch.Next, progress bool) (*watch.Pull, *partition.Failed) {
	if m.AllKeys {
		return &watch.Pull{Kind: kind, After: m.After, Progress: progress, Convert: m.Convert}, nil
	}
	return &watch.Pull{Kind: kind, Key: key, After: m.After, Progress: progress, Convert: m.Convert}, checkKey(kind, key)
}

// acceptOfRuntime answers a request of the runtime that needs no partition, or can't have the one
// it means. It reports whether it has.
func (k *kindRoute) acceptOfRuntime(ctx actor.Context, q *request) bool {
	known, isOrdinary := k.layout, k.kind.GetType().IsOrdinary()
	switch {
	case isOrdinary && !q.ofRuntime.OfOrdinary:
		k.r.finish(ctx, q, failed(partition.CodeInvalid, "kind %q has ordinary actors, which store no keys or events", k.name))
	case !isOrdinary && q.ofRuntime.OfOrdinary:
		k.r.finish(ctx, q, failed(partition.CodeInvalid, "kind %q has no ordinary actors", k.name))
	case isOrdinary && k.r.level < featurelevel.ActorFigures:
		k.r.finish(ctx, q, failed(partition.CodeUnavailable, "the actors of kind %q can be shown once all nodes are upgraded", k.name))
	case !isOrdinary && k.kind.GetType() != metadata.KindDurable:
		k.r.finish(ctx, q, failed(partition.CodeInvalid, "kind %q is a replicated state machine, which has no keys or events", k.name))
	case q.ofRuntime.Request == nil:
		if q.sender != nil {
			ctx.Send(q.sender, &known)
		}
		q.sender = nil
		k.r.finish(ctx, q, &emptypb.Empty{})
	case q.ofRuntime.Kind.ID != known.ID:
		k.r.finish(ctx, q, failed(partition.CodeNotFound, "kind %q was deleted and created again", k.name))
	default:
		return false
	}
	return true
}

// watchHub returns the actor that serves watchers. It starts with the first one.
func (r *router) watchHub(ctx actor.Context) *actor.PID {
	if r.hub == nil {
		r.hub = ctx.Spawn(watch.Props())
	}
	return r.hub
}

// toBroker passes a message on to the actor that serves subjects. It starts with the first one.
func (r *router) toBroker(ctx actor.Context) {
	if r.broker == nil {
		props := pubsub.Props(ctx.ActorSystem(), r.cfg.NodeID, r.cfg.Incarnation)
		if props == nil {
			return
		}
		r.broker = ctx.Spawn(props)
	}
	ctx.Forward(r.broker)
}
