package router

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// In a planned move, the server of ordinary actors passes its mailboxes on to its successor. The router then only has to
// accept answers from either of them. After a resize it must also send newer requests to other partitions.

// followHandover keeps the requests that a node has confirmed open until their deadlines, whatever becomes of that node.
func (p *ordinaryRoute) followHandover(node uint64) {
	for number, q := range p.delivered { //nolint:determinism // the order doesn't matter
		if q.sentTo == node {
			p.r.handedOver[number] = q
			delete(p.delivered, number)
		}
	}
}

// onHandedOverReplies takes the replies to requests that were handed over. The node that got such a request may answer
// it, and so may any that runs its kind.
func (r *router) onHandedOverReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
	if len(r.handedOver) == 0 || m.GetIncarnation() != r.cfg.Incarnation {
		return
	}
	group, _ := partition.ParseGroup(m.GetGroup())
	runsKind := slices.Contains(r.table.Node(node).GetKinds(), group.Kind)
	for _, reply := range m.GetReplies() {
		q := r.handedOver[reply.GetNumber()]
		switch {
		case q == nil, q.kind != group.Kind, q.sentTo != node && !runsKind:
		case reply.GetExtensionMs() > 0:
			r.extend(ctx, q, reply)
		case reply.GetFailed().GetCode() == partition.CodeNoLeader:
		case reply.GetFailed() != nil || reply.GetMessage() != nil:
			q.answerHeaders = reply.GetHeaders()
			r.finish(ctx, q, answerOf(reply))
		}
	}
}

// extend gives a request with the default timeout more time, once. q may be nil.
func (r *router) extend(ctx actor.Context, q *request, reply *protocol.Reply) {
	if q == nil || !q.defaultTimeout {
		return
	}
	r.deadlines.queue.remove(q)
	q.defaultTimeout = false
	q.deadline += min(time.Duration(reply.GetExtensionMs())*time.Millisecond, maxTimeout)
	r.deadlines.add(ctx, q)
}

// resize is the time in which a kind sends nothing, and the timer that ends it at the latest. The servers of the old
// partitions are about to say which requests they have got. The others go to the new partitions, before any newer one.
type resize struct{ kind *kindRoute }

func (k *kindRoute) beginResize(ctx actor.Context) {
	if k.resize == nil {
		k.resize = &resize{k}
		k.r.env.After(endOfStreamWait, ctx.Self(), k.resize)
	}
	k.continueResize(ctx)
}

func (k *kindRoute) continueResize(ctx actor.Context) {
	if k.resize == nil {
		return
	}
	for _, to := range k.partitions { //nolint:determinism // the order doesn't matter
		if p, ok := to.(*ordinaryRoute); ok && p.hasUnconfirmed() {
			return
		}
	}
	k.endResize(ctx, k.resize)
}

func (k *kindRoute) endResize(ctx actor.Context, m *resize) {
	if m != k.resize {
		return
	}
	k.resize = nil
	for _, index := range slices.Sorted(maps.Keys(k.partitions)) {
		k.r.dropRoute(k.partitions[index].groupName())
	}
	clear(k.partitions)
	for _, q := range k.open() {
		if q.delivered {
			k.r.handedOver[q.number] = q
			continue
		}
		q.rerouted = true
		q.stream = 0
		k.reroute(ctx, q, "its kind was resized, and its old partition has not confirmed it")
	}
}
