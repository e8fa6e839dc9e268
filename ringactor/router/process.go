package router

import (
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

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
	warned, lanes := new(atomic.Bool), lanesOf(as)
	newProcess := func(kind string) *process {
		return &process{system: as, kind: kind, router: as.NewLocalPID(actors.NameRouter), lanes: lanes, warned: warned}
	}
	entrance := newProcess(entranceKind)
	lanes.entrance = PID(entranceKind, "")
	as.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) {
		switch kind, ok := strings.CutPrefix(pid.Address, actors.KindAddressPrefix); {
		case !ok || kind == "":
			return nil, false
		case pid == lanes.entrance:
			return entrance, true
		default:
			return newProcess(kind), true
		}
	})
}

// entranceKind is no kind's name. Through its PID, callers outside of actors pass on the requests that they have built.
const entranceKind = "+"

// process stands for all keys of a kind. PIDs keep it forever, so it looks the router up at each send.
type process struct {
	system *actor.ActorSystem
	kind   string
	router *actor.PID
	lanes  *lanes
	warned *atomic.Bool // the system has logged a watch of a key
}

// SendUserMessage hands a message to the router, or to its actor. It encodes the message in the sender's turn, which spares the router the work.
func (p *process) SendUserMessage(pid *actor.PID, message any) {
	header, content, sender := actor.UnwrapEnvelope(message)
	hasHeaders := header != nil && header.Length() > 0
	switch m := content.(type) {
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
	case *request: // its headers are only those of its trace
		if !p.enter(m, sender, message, !hasHeaders) {
			p.system.DeadLetter.SendUserMessage(p.router, message)
		}
		return
	}
	if sender == nil && !hasHeaders && !isForRouter(content) {
		p.send(pid, content)
		return
	}

	forwarded, failure := forRouter(p.kind, pid.Id, content)
	if failure != nil {
		p.fail(pid, content, sender, failure)
		return
	}
	envelope := &actor.MessageEnvelope{Message: forwarded, Sender: sender}
	q, isRequest := forwarded.(*request)
	if isRequest {
		q.headers = protocol.PackHeaders(header)
		q.headers.AddTo(envelope) // the router finds the trace there
	}
	if isRequest && !p.enter(q, sender, envelope, !hasHeaders) || !isRequest && !p.forward(envelope) {
		p.fail(pid, content, sender, p.notRunning(pid))
	}
}

// send takes the quickest way for a message without a sender or headers: the actor's lane, a run that waits for the
// router, or a request of its own.
func (p *process) send(pid *actor.PID, content any) {
	packed := &anypb.Any{} // it stays on the stack
	if failure := encodeFor(packed, p.kind, pid.Id, content); failure != nil {
		p.fail(pid, content, nil, failure)
		return
	}
	if l := p.lanes.layoutOf(p.kind); l.allowsShortcuts() {
		s, index := l.slotOf(pid.Id)
		if lane := p.lanes.laneAt(s, index, pid.Id); lane != nil && lane.Post(pid.Id, packed, nil) || s.joinRun(pid.Id, packed) {
			return
		}
	}
	q := newPacked(p.kind, pid.Id, &anypb.Any{TypeUrl: packed.GetTypeUrl(), Value: packed.GetValue()})
	if !p.enqueue(q, q, len(packed.GetValue()) <= protocol.MaxFurtherSend) {
		p.fail(pid, content, nil, p.notRunning(pid))
	}
}

// enter passes a request on, whose envelope is for the router. It reports false if no router runs.
func (p *process) enter(q *request, sender *actor.PID, envelope any, isPlain bool) bool {
	switch {
	case q.operation != message || q.ofRuntime != nil:
		return p.forward(envelope)
	case isPlain && sender != nil && p.lanes.postRequest(q, sender):
		return true
	}
	return p.enqueue(q, envelope, false)
}

// enqueue gives the router a message to a key, after which no send joins an earlier run. It reports false if no router
// runs.
func (p *process) enqueue(q *request, envelope any, beginsRun bool) bool {
	l, s := p.lanes.count(q.kind, q.key)
	q.slot = s
	if l.isOrdinary {
		// Under the lock, no sender can join a run that isn't in the router's mailbox yet, or that precedes its own request.
		s.mu.Lock()
		defer s.mu.Unlock()
		s.run = nil
	}
	if !p.forward(envelope) {
		q.leaveSlot()
		return false
	}
	if l.isOrdinary && beginsRun {
		s.run = q
	}
	return true
}

func (p *process) forward(message any) (isRunning bool) {
	router, isRunning := p.system.ProcessRegistry.GetLocal(actors.NameRouter)
	if isRunning {
		router.SendUserMessage(p.router, message)
	}
	return isRunning
}

func (p *process) fail(pid *actor.PID, content any, sender *actor.PID, failure *partition.Failed) {
	if sender != nil {
		p.system.Root.Send(sender, failure)
	} else {
		deadletters.Publish(p.system, p.kind, pid.Id, content, failure)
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
	p.fail(pid, message, sender, failed(partition.CodeInvalid, "a key can't be stopped: send its actor a message on which it stops itself"))
}
