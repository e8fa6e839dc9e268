package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestHandovers sends numbered messages to slow actors, while an operator restarts and adds nodes, moves partitions and
// resizes the kind. In two seeds of three, faults hit in the middle of that. The messages differ in size, and some
// are requests or have a header, so they take lanes, join runs or go through the router one by one.
// The actors finish some in a continuation, stash others, and sometimes fail to start.
func TestHandovers(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyHandovers, Parallel: true})
}

const (
	handoverKeys = 8
	handoverTime = 20 * time.Second
	// handoverPage is how many bytes of messages a server gives its successor in one answer.
	handoverPage = 256 << 10
)

// handoverFaults says what a seed does beside the planned moves.
type handoverFaults int

const (
	onlyPlanned handoverFaults = iota
	freezesAndCuts
	alsoKills
)

type handovers struct {
	*testkit.World
	kind   ringactor.Kind
	faults handoverFaults
	rand   *rand.Rand

	messages  []*handoverMessage // the index is the number
	open      int                // how many of them are neither handled nor dead
	keys      [handoverKeys]handoverKey
	lastCrash time.Duration
	leaving   *testkit.Node
	stopped   map[*node.Node]bool // the senders that wait for no answer any more
	joined    bool
	over      bool
}

type handoverMessage struct {
	handoverShape
	sender     *node.Node
	sentAt     time.Duration
	handled    bool
	wasStashed bool
	finished   bool
	answered   bool
	dead       error
}

// handoverShape is what the messages of a burst have in common.
type handoverShape struct {
	key       int
	padding   int
	tenant    string // the header, if it isn't empty
	isRequest bool
	continues bool // it is finished in a continuation of ReenterAfter
}

// handoverKey is a store that fences by key.
type handoverKey struct {
	owner    *handoverActor
	last     map[*node.Node]int64 // by sender
	servedAt time.Duration        // when the last message was sent that the store has accepted
}

type handoverActor struct {
	h         *handovers
	token     uint64
	stopped   bool
	stashes   bool          // it has noticed its move, and leaves all further messages to its successor
	stopsAt   time.Duration // when it got Stopping, or 0
	inherited int           // the bytes that it has got from its predecessors' mailboxes
	after     time.Duration // the latest stopsAt among those
}

func varyHandovers(r *rand.Rand, s *testkit.Scenario) {
	h := &handovers{faults: handoverFaults(r.IntN(3))}
	props := actor.PropsFromProducer(func() actor.Actor { return &handoverActor{h: h} })
	switch r.IntN(5) {
	case 0:
		h.kind = ringactor.Singleton("meter", props)
	case 1, 2:
		h.kind = ringactor.Actors("meter", props, ringactor.Partitions(4), ringactor.Resizable())
	default:
		h.kind = ringactor.PerPartition("meter", 4, props, ringactor.Resizable())
	}
	s.Nodes = 4
	s.For = handoverTime + 25*time.Second // the kit then crashes the nodes that are still stopping
	s.Kinds, s.Setup, s.Serve = []ringactor.Kind{h.kind}, h.setup, h.serve
	s.OnStart = func(_ *testkit.World, n *testkit.Node) { n.System().EventStream.Subscribe(h.onEvent) }
}

func (a *handoverActor) Receive(ctx actor.Context) {
	h := a.h
	sleep := func(most time.Duration) func(context.Context, ringactor.Node) error {
		d := time.Duration(h.rand.Int64N(int64(most)))
		return func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(ctx, d) }
	}
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.token = ringactor.IdentityOf(ctx).Token
		if ringactor.IdentityOf(ctx).Key != "" && h.rand.IntN(4) == 0 {
			h.Sometimes("an actor stops itself as it starts", true)
			ringactor.Await(ctx, sleep(20*time.Millisecond), func(error) { ctx.Stop(ctx.Self()) })
		}
	case *actor.Stopping:
		a.stopsAt = h.Now()
		save := sleep(time.Duration(1+h.rand.IntN(2)*1500) * time.Millisecond)
		ringactor.Await(ctx, func(ctx context.Context, n ringactor.Node) error {
			defer func() { a.stopped = true }()
			return save(ctx, n)
		}, nil)
	case *wrapperspb.StringValue:
		number := numberOf(m)
		sent := h.messages[number]
		isWhole := tenantOf(ctx) == sent.tenant && m.GetValue() == sent.text(number)
		h.Require("handovers: a message keeps its content and its headers", isWhole, "%d has %q", number, tenantOf(ctx))
		h.Require("handovers: only a request has a sender", sent.isRequest == (ctx.Sender() != nil), "%d", number)
		if !a.stashes && ringactor.StopReasonOf(ctx) == ringactor.StopMoving {
			a.stashes = h.rand.IntN(50) == 0
		}
		if a.stashes {
			sent.wasStashed = true
			ctx.Stash()
			ringactor.Await(ctx, sleep(40*time.Millisecond), nil)
			return
		}
		h.Sometimes("a stashed message is inherited", sent.wasStashed)
		a.handle(number)
		ringactor.Await(ctx, sleep(40*time.Millisecond), func(error) { a.finish(ctx, number) })
	}
}

func (a *handoverActor) finish(ctx actor.Context, number int64) {
	h := a.h
	m := h.messages[number]
	finish := func(any, error) {
		m.finished = true
		h.Sometimes("a move waits for a continuation", m.continues && ringactor.StopReasonOf(ctx) == ringactor.StopMoving)
		if m.isRequest {
			ctx.Respond(m.envelope(wrapperspb.Int64(number)))
		}
	}
	if !m.continues {
		finish(nil, nil)
		return
	}
	future := actor.NewFuture(ctx.ActorSystem(), -1)
	actors.EnvOf(ctx).After(time.Duration(h.rand.IntN(1200))*time.Millisecond, future.PID(), wrapperspb.Bool(true))
	ctx.ReenterAfter(future, finish)
}

// outlastsTheGrace reports whether an error is about a continuation that the actor has begun too late in a move.
func (m *handoverMessage) outlastsTheGrace(why error) bool {
	return m.continues && m.handled && !m.finished && strings.Contains(why.Error(), "continuation")
}

func (s handoverShape) text(number int64) string {
	return fmt.Sprint(number, " ", strings.Repeat("x", s.padding))
}

func numberOf(message any) int64 {
	text, _ := message.(*wrapperspb.StringValue)
	digits, _, _ := strings.Cut(text.GetValue(), " ")
	number, _ := strconv.ParseInt(digits, 10, 64)
	return number
}

func (s handoverShape) envelope(message any) *actor.MessageEnvelope {
	envelope := &actor.MessageEnvelope{Message: message}
	if s.tenant != "" {
		envelope.SetHeader("tenant", s.tenant)
	}
	return envelope
}

func tenantOf(ctx actor.Context) string {
	if header := ctx.MessageHeader(); header != nil {
		return header.Get("tenant")
	}
	return ""
}

func (a *handoverActor) handle(number int64) {
	h := a.h
	m := h.messages[number]
	k := &h.keys[m.key]
	h.Require("handovers: a message is handled at most once", !m.handled, "%d comes again", number)
	h.Require("handovers: a dropped message has no effect", m.dead == nil || errors.Is(m.dead, ringactor.ErrUnknownOutcome), "%d: %v", number, m.dead)
	if m.handled = true; m.dead == nil {
		h.open--
	}
	if k.owner != nil && k.owner != a {
		h.Require("handovers: planned moves don't overlap", h.faults != onlyPlanned || k.owner.stopped, "%d beside %d", a.token, k.owner.token)
		h.Sometimes("an actor is fenced", a.token < k.owner.token)
		if a.token < k.owner.token {
			return
		}
		h.Sometimes("a message is inherited", h.Now()-m.sentAt > 2*time.Second)
		a.after = max(a.after, k.owner.stopsAt)
	}
	if m.sentAt < a.after-2*time.Second { // the predecessor has had it during its grace
		a.inherited += m.padding
		h.Sometimes("a backlog fills several pages", a.inherited > 2*handoverPage)
		h.Sometimes("a request with a header is inherited", m.isRequest && m.tenant != "")
	}
	k.owner, k.servedAt = a, m.sentAt
	h.Require("handovers: messages keep their order", number >= k.last[m.sender], "%d after %d", number, k.last[m.sender])
	k.last[m.sender] = number
}

func (h *handovers) onEvent(event any) {
	switch event := event.(type) {
	case *ringactor.DeadLetter:
		number, isLate := numberOf(event.Message), isSenderStopping(event.Err)
		isHarmless := h.faults != onlyPlanned || isLate && !errors.Is(event.Err, ringactor.ErrUnknownOutcome)
		isHarmless = isHarmless || h.messages[number].outlastsTheGrace(event.Err)
		h.Require("handovers: planned moves lose no message", isHarmless, "%d: %v", number, event.Err)
		h.onDropped(number, event.Err)
	case *actor.DeadLetterEvent:
		_, isOwn := event.Message.(*wrapperspb.StringValue)
		h.Require("handovers: only the app's messages are dead letters", isOwn, "%T to %v", event.Message, event.PID)
	}
}

func isSenderStopping(why error) bool {
	return strings.HasSuffix(why.Error(), "node is stopping") || strings.HasSuffix(why.Error(), "starting or stopping")
}

// handoverCaller is the sender of a node's requests. The RequestId of its PID is the number of the request, plus one.
type handoverCaller struct{ h *handovers }

func (c handoverCaller) SendUserMessage(pid *actor.PID, message any) {
	h, number := c.h, int64(pid.RequestId-1)
	m := h.messages[number]
	h.Require("handovers: a request is answered once", !m.answered, "%d again", number)
	m.answered = true
	header, content, _ := actor.UnwrapEnvelope(message)
	if failure, ok := content.(*ringactor.Failed); ok {
		isHarmless := h.faults != onlyPlanned || isSenderStopping(failure.AsError()) || m.outlastsTheGrace(failure.AsError())
		h.Require("handovers: planned moves lose no message", isHarmless, "request %d: %v", number, failure)
		h.onDropped(number, failure.AsError())
		return
	}
	answer, _ := content.(*wrapperspb.Int64Value)
	isRight := m.handled && answer.GetValue() == number && (m.tenant == "" || header.Get("tenant") == m.tenant)
	h.Require("handovers: a request gets its own answer", isRight, "%d gets %v", number, content)
}

func (handoverCaller) SendSystemMessage(*actor.PID, any) {}

func (handoverCaller) Stop(*actor.PID) {}

func (h *handovers) onDropped(number int64, why error) {
	m, isUnknown := h.messages[number], errors.Is(why, ringactor.ErrUnknownOutcome)
	h.Require("handovers: a dropped message has no effect", !m.handled || isUnknown, "%d: %v", number, why)
	if m.dead == nil && !m.handled {
		h.open--
	}
	m.dead = why
}

// serve sends bursts, so that some mailboxes have a backlog of several seconds.
func (h *handovers) serve(ctx context.Context, n *node.Node) error {
	pause := func() time.Duration {
		if h.Now() > handoverTime { // only to see that all keys are served
			return time.Second
		}
		return time.Duration(h.rand.IntN(300)) * time.Millisecond
	}
	caller, _ := n.System().ProcessRegistry.Add(handoverCaller{h}, "caller")
	for !h.over {
		if testkit.Sleep(ctx, pause()) != nil {
			h.stopped[n] = true
			break
		}
		shape, count := h.drawShape(), 1
		if h.rand.IntN(8) == 0 && h.open < 400 && h.Now() < handoverTime {
			count = 200
		}
		for range count {
			h.send(n, caller, shape)
		}
		// Messages of other shapes follow at once, so that they take other ways to the same actor.
		for range h.rand.IntN(2) * h.rand.IntN(5) {
			next := h.drawShape()
			next.key, next.padding = shape.key, 0
			h.send(n, caller, next)
		}
	}
	return nil
}

func (h *handovers) drawShape() handoverShape {
	return handoverShape{
		key:       h.rand.IntN(handoverKeys),
		padding:   []int{0, 0, 600, 8 << 10}[h.rand.IntN(4)], // only small sends share a request of the router
		tenant:    []string{"", "", "acme", "umbrella"}[h.rand.IntN(4)],
		isRequest: h.rand.IntN(3) == 0,
		continues: h.rand.IntN(4) == 0,
	}
}

func (h *handovers) send(n *node.Node, caller *actor.PID, shape handoverShape) {
	number := len(h.messages)
	h.messages = append(h.messages, &handoverMessage{handoverShape: shape, sender: n, sentAt: h.Now()})
	h.open++
	message := wrapperspb.String(shape.text(int64(number)))
	envelope := shape.envelope(message)
	if shape.isRequest {
		envelope.Message = &ringactor.Call{Message: message, Timeout: time.Minute}
		envelope.Sender = &actor.PID{Address: caller.Address, Id: caller.Id, RequestId: uint32(number + 1)}
	}
	n.System().Root.Send(h.kind.PID(fmt.Sprint(shape.key)), envelope)
}

func (h *handovers) setup(w *testkit.World) {
	h.World, h.rand = w, w.Rand("handovers")
	h.stopped = map[*node.Node]bool{}
	for i := range h.keys {
		h.keys[i].last = map[*node.Node]int64{}
	}
	w.After(3*time.Second, h.operate)
	w.Eventually("handovers: every key is served again", 2*time.Minute, func(testkit.View) error {
		for key, k := range h.keys {
			if k.servedAt < handoverTime {
				return fmt.Errorf("key %d is not", key)
			}
		}
		h.over = true
		return nil
	})
	w.Eventually("handovers: each message is handled or a dead letter", 4*time.Minute, func(testkit.View) error {
		if !h.over {
			return errors.New("the senders still run")
		}
		for number := len(h.messages) - 1; number >= 0 && h.messages[number].sentAt > h.lastCrash; number-- {
			switch m := h.messages[number]; {
			case m.isRequest && !m.answered && !h.stopped[m.sender]:
				return fmt.Errorf("request %d, which was sent at %v, has no answer", number, m.sentAt)
			case !m.isRequest && !m.finished && m.dead == nil:
				return fmt.Errorf("%d, which was sent at %v, is neither", number, m.sentAt)
			}
		}
		return nil
	})
}

func (h *handovers) operate() {
	if h.Now() > handoverTime-2*time.Second {
		return
	}
	h.After(time.Duration(200+h.rand.IntN(3000))*time.Millisecond, h.operate)
	n := h.Nodes()[h.rand.IntN(len(h.Nodes()))]
	k := h.View().Table().Kind(h.kind.Name)
	if k == nil || !n.Up() || n == h.leaving {
		return
	}
	switch step := h.rand.IntN(8); {
	case step < 3 && h.leaving == nil:
		h.restart(n)
	case step == 3 && !h.joined:
		h.joined = true
		h.AddNode().Restart()
	case step < 6:
		p := h.View().Table().KindPartition(k.GetName(), uint32(h.rand.IntN(int(k.GetPartitions()))))
		n.Request(actors.RaftName(k.Group(p).Name()), &consensus.TransferLeadership{}, 10*time.Second, func(any, error) {})
	default:
		partitions := uint32(1 + h.rand.IntN(6))
		n.Go("resize", func(ctx context.Context, n *node.Node) error {
			err := ringactor.Resize(ctx, n, h.kind, partitions)
			h.Sometimes("a kind shrinks", err == nil && partitions < k.GetPartitions())
			return nil
		})
	}
	if h.faults != onlyPlanned && h.rand.IntN(2) == 0 {
		h.After(time.Duration(h.rand.IntN(1+h.rand.IntN(2500)))*time.Millisecond, h.disturb)
	}
}

// restart stops a node in good order. The next one waits until this one has been back for a while.
func (h *handovers) restart(n *testkit.Node) {
	h.leaving = n
	n.Leave(time.Minute)
	var check func()
	check = func() {
		if n.Up() {
			h.After(100*time.Millisecond, check)
			return
		}
		n.Restart()
		h.After(3*time.Second, func() { h.leaving = nil })
	}
	check()
}

func (h *handovers) disturb() {
	nodes := h.Nodes()
	n, other := nodes[h.rand.IntN(len(nodes))], nodes[h.rand.IntN(len(nodes))]
	during := time.Duration(500+h.rand.IntN(8000)) * time.Millisecond
	switch fault := h.rand.IntN(3); {
	case !n.Up() || h.Now() >= handoverTime:
	case fault == 0 && h.faults == alsoKills:
		h.lastCrash = h.Now()
		n.Crash(testkit.KeepPageCache)
		h.After(during/4, func() {
			if !n.Up() {
				n.Restart()
			}
		})
	case fault == 1 && n != other:
		h.Net().CutFor(n.ID(), other.ID(), during)
	default:
		n.Pause(during)
	}
}
