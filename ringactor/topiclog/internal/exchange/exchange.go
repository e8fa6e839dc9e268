// Package exchange carries the notes of all replicas on a node to the other nodes, and hands the requests of clients to
// the replicas.
//
// It never sends anything twice. It numbers its frames, and finds out which of them were lost by sending a probe after
// them. Then it tells the replicas, which know what is still needed. A link on which nothing is open has no timer.
package exchange

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// Name is the id of the exchange on every node.
const Name = "topiclog"

var errNameTaken = fmt.Errorf("%w: an actor of the app has the name %q, which the logs need on every node that uses them: rename that actor", partition.ErrInvalid, Name)

// Start returns the exchange of the node in an actor system, and starts it unless it runs. A node that uses no log
// has none, and leaves the name to its app. The actor is restarted whenever it fails, and keeps only its replicas and its callers.
func Start(system *actor.ActorSystem) (*actor.PID, error) {
	e := &exchange{ports: map[partitionID]*Port{}, awaited: map[uint64]*actor.PID{}, view: topicview.Of(system), limiter: LimiterOf(system)}
	pid, err := lifetime.Of(system).Spawn(Name, func() actor.Actor { return e })
	if errors.Is(err, actor.ErrNameExists) {
		return nil, errNameTaken
	}
	return pid, err
}

type partitionID struct {
	topicID   string
	partition uint32
}

func compareIDs(a, b partitionID) int {
	return cmp.Or(cmp.Compare(a.topicID, b.topicID), cmp.Compare(a.partition, b.partition))
}

func (p *Port) id() partitionID { return partitionID{p.Key.TopicID, p.Key.Partition} }

// exchange is the actor, of which a node has one. ports and awaited survive its restarts. The links don't: it begins a
// new session, and tells every replica that all its notes may be lost.
type exchange struct {
	node    uint64
	session uint64
	env     actors.Env
	ports   map[partitionID]*Port
	links   []*link
	view    *topicview.View
	limiter *SharedLimiter
	// awaited has the callers on this node by their tickets, and replies the answers that wait for other nodes.
	awaited map[uint64]*actor.PID
	replies map[uint64]reply
	// relaying is the size of the requests that this node has passed on, and that have no answer yet.
	relaying int
	// openQuestions counts those that wait for the replicas (questions.go).
	openQuestions int
	// flushing means that a flush is in the mailbox. All that arrives before it shares its frames.
	flushing bool
	alarm    actors.Alarm

	sentBytes       [lanes]actors.Counter
	losses, relayed actors.Counter
	queuedBytes     actors.Gauge
}

type (
	flush struct{}
	tick  struct{}
)

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (flush) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (tick) IgnoreDeadLetterLogging() {}

// Due is the message of a timer that belongs to the node's logs as a whole, and so must outlast any replica. Run mustn't
// block. Local message.
type Due struct{ Run func() }

// IgnoreDeadLetterLogging keeps a timer that outlasts its node out of protoactor's log.
func (*Due) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (e *exchange) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		e.start(ctx)
	case *actor.Stopping:
		e.alarm.Stop()
		e.queuedBytes.Set(0)
	case *Attach:
		e.node, e.ports[m.id()] = m.Node, m.Port
	case *Detach:
		e.detach(ctx, m.Port)
	case *Tell:
		s := e.share(ctx, m.Port, m.To)
		s.release(m.Released)
		s.tell(m.Note)
	case *Send:
		e.share(ctx, m.Port, m.To).send(ctx, m)
	case *Withdraw:
		e.share(ctx, m.Port, m.To).withdraw(ctx)
	case *Want:
		e.share(ctx, m.Port, m.To).want(m)
	case *Released:
		e.share(ctx, m.Port, m.From).release(m.Held)
	case *logpb.Frame:
		// This node's own frame, to a peer whose address it has taken over, wasn't decoded and has the sender's memory.
		if sender := ctx.Sender(); sender != nil && m.Node != 0 && m.Node != e.node {
			e.link(ctx, Peer{m.Node, sender.Address}).receive(ctx, m)
		}
	case *logpb.Request:
		e.forward(ctx, m)
	case *Await:
		e.node, e.awaited[m.Request.Ticket] = cmp.Or(m.Request.Node, e.node), ctx.Sender()
		ctx.RequestWithCustomSender(m.To, m.Request, ctx.Sender())
	case *AskAll:
		caller := ctx.Sender()
		askAll(ctx, m.Requests, m.Timeout, func(answers Answers) { ctx.Send(caller, answers) })
	case *Submit:
		e.link(ctx, m.to).submit(ctx, m)
	case *Forget:
		e.forget(ctx, m)
	case *Reply:
		e.link(ctx, Peer{m.To[0].Node, m.To[0].PID.Address}).enqueue(ctx, m)
	case *Due:
		m.Run()
	case tick:
		e.alarm.Stop()
		e.flush(ctx)
	case flush:
		e.flushing = false
		e.flush(ctx)
	}
}

func (e *exchange) start(ctx actor.Context) {
	system := actors.Of(ctx)
	id, metrics := system.Env().NewID(), system.Metrics()
	e.env, e.session, e.links, e.flushing = system.Env(), binary.LittleEndian.Uint64(id[:])|1, nil, false
	e.replies = map[uint64]reply{}
	e.openQuestions = 0
	e.limiter.change(e.limiter.limiter.Forget)
	e.queuedBytes = metrics.Gauge("rivven_topiclog_queued_bytes", "Bytes of batches, appends and pages that wait for their turn on the links to other nodes.")
	e.relayed = metrics.Counter("rivven_topiclog_relayed_total", "Requests that this node has passed on to the leader of a log, because their senders couldn't reach it.")
	for lane, name := range [lanes]string{"live", "bulk", "pages"} {
		e.sentBytes[lane] = metrics.Counter("rivven_topiclog_sent_bytes_total", "Bytes that the replicas of logs have sent to other nodes. The lane bulk is for catching up, and pages for readers and for repairs.", "lane", name)
	}
	e.losses = metrics.Counter("rivven_topiclog_losses_total", "Times that messages between the replicas of logs were lost, or that more than 64 MiB waited for one node. The leaders send them again.")
	for _, id := range slices.SortedFunc(maps.Keys(e.ports), compareIDs) {
		p := e.ports[id]
		p.shares = nil
		ctx.Send(p.PID, &Lost{Port: p})
	}
}

func (e *exchange) detach(ctx actor.Context, p *Port) {
	if e.ports[p.id()] == p {
		delete(e.ports, p.id())
	}
	for _, s := range p.shares {
		s.close()
		e.flushSoon(ctx)
	}
}

// link returns the link to a peer, which is about to have something to do.
func (e *exchange) link(ctx actor.Context, to Peer) *link {
	e.flushSoon(ctx)
	if e.node == 0 { // this node has only clients
		e.node = e.view.Table().Node
	}
	i := slices.IndexFunc(e.links, func(l *link) bool { return l.Node == to.Node })
	if i < 0 {
		i, e.links = len(e.links), append(e.links, newLink(e))
	}
	l := e.links[i]
	if l.Peer != to {
		l.Peer, l.pid = to, actor.NewPID(to.Address, Name)
	}
	return l
}

func (e *exchange) share(ctx actor.Context, p *Port, to Peer) *share {
	return e.link(ctx, to).shareOf(p)
}

func (e *exchange) flushSoon(ctx actor.Context) {
	if !e.flushing {
		e.flushing = true
		ctx.Send(ctx.Self(), flush{})
	}
}

func (e *exchange) flush(ctx actor.Context) {
	now, wakeAt := e.env.Boot(), never
	queued := 0
	for _, l := range e.links {
		wakeAt = min(wakeAt, l.flush(ctx, now))
		for lane := range lanes {
			queued += l.scheduler.Queued(lane)
		}
	}
	e.queuedBytes.Set(float64(queued))
	if wakeAt != never {
		e.alarm.Set(ctx, wakeAt, tick{})
	}
}

const never = time.Duration(math.MaxInt64)
