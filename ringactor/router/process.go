package router

import (
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/pubsub"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// PID returns the address of a key of a kind. It is valid on every node, also after it travelled in a message.
func PID(kind, key string) *actor.PID { return actor.NewPID(actors.KindAddressPrefix+kind, key) }

// Register makes the addresses of [PID] known to an actor system. Package node calls it before it starts actors, because protoactor reads its resolvers without a lock.
func Register(as *actor.ActorSystem) {
	if first := pubsub.Register(as); !first {
		return // the resolver of an earlier node finds the new router, too
	}
	warned := new(atomic.Bool)
	as.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) {
		kind, ok := strings.CutPrefix(pid.Address, actors.KindAddressPrefix)
		if !ok || kind == "" {
			return nil, false
		}
		return &process{system: as, kind: kind, router: as.NewLocalPID(actors.NameRouter), warned: warned}, true
	})
}

// process stands for all keys of a kind. PIDs keep it forever, so it looks the router up at each send.
type process struct {
	system *actor.ActorSystem
	kind   string
	router *actor.PID
	warned *atomic.Bool // the system has logged a watch of a key
}

// SendUserMessage hands a message to the router. It encodes the message in the sender's turn, which spares the router the work.
func (p *process) SendUserMessage(pid *actor.PID, message any) {
	header, content, sender := actor.UnwrapEnvelope(message)
	switch content.(type) {
	case *actor.DeadLetterResponse:
		return // a key's handler gets only messages of the application
	case *actor.PoisonPill:
		p.refuseStop(pid, content, sender)
		return
	case *actor.Touch:
		if sender != nil {
			p.system.Root.Send(sender, &actor.Touched{Who: PID(p.kind, pid.Id)})
		}
		return
	}
	forwarded, failure := forRouter(p.kind, pid.Id, content)
	if failure != nil {
		if sender != nil {
			p.system.Root.Send(sender, failure)
		} else {
			deadletters.Publish(p.system, p.kind, pid.Id, content, failure)
		}
		return
	}
	router, ok := p.system.ProcessRegistry.GetLocal(actors.NameRouter)
	switch {
	case ok && sender == nil && (header == nil || header.Length() == 0):
		router.SendUserMessage(p.router, forwarded)
	case ok:
		envelope := &actor.MessageEnvelope{Message: forwarded, Sender: sender}
		if q, isRequest := forwarded.(*request); isRequest {
			q.headers = protocol.PackHeaders(header)
			q.headers.AddTo(envelope) // the router finds the trace there
		}
		router.SendUserMessage(p.router, envelope)
	case sender != nil:
		p.system.Root.Send(sender, p.notRunning(pid))
	default:
		deadletters.Publish(p.system, p.kind, pid.Id, content, p.notRunning(pid))
	}
}

func (p *process) notRunning(pid *actor.PID) *partition.Failed {
	return failed(partition.CodeUnavailable, "the request to %s/%s had no effect: this node is starting or stopping", p.kind, pid.Id)
}

// SendSystemMessage reports a watch as a mistake: a key never ends, so its watcher would wait for ever.
func (p *process) SendSystemMessage(pid *actor.PID, message any) {
	watch, ok := message.(*actor.Watch)
	if !ok {
		return
	}
	const advice = "a key never ends, so it can't be watched: watch the ctx.Self() of its actor instead"
	deadletters.Publish(p.system, p.kind, pid.Id, watch, failed(partition.CodeInvalid, advice))
	if sys, ok := actors.From(p.system); ok && p.warned.CompareAndSwap(false, true) {
		sys.Log().Named("ordinary").Warn(advice, zap.String("kind", p.kind), zap.String("watcher", watch.GetWatcher().GetId()))
	}
}

// Stop reports a mistake, as for a PoisonPill.
func (p *process) Stop(pid *actor.PID) { p.refuseStop(pid, &actor.Stop{}, nil) }

func (p *process) refuseStop(pid *actor.PID, message any, sender *actor.PID) {
	failure := failed(partition.CodeInvalid, "a key can't be stopped: send its actor a message on which it stops itself")
	if sender != nil {
		p.system.Root.Send(sender, failure)
	} else {
		deadletters.Publish(p.system, p.kind, pid.Id, message, failure)
	}
}
