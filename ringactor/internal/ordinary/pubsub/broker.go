package pubsub

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// A subscriber gets no further message while its mailbox holds this many messages, or may hold this many bytes.
	maxMailbox      = 10_000
	maxMailboxBytes = 64 << 20

	// confirmWithin is the time after which a subscription is confirmed even if some members haven't acknowledged it.
	confirmWithin = 2 * time.Second
	retryDelay    = 250 * time.Millisecond
)

// broker is the actor that keeps a node's subscriptions, delivers publications to them, and forwards publications to
// the nodes that want them. It delivers at most once, and drops messages for slow receivers. The same value is reused
// when the actor restarts.
type broker struct {
	bus              *Bus
	node, generation uint64
	system           *actor.ActorSystem
	env              actors.Env
	metrics          instruments

	subscribers   map[string]*subscriber  // by actor id
	subjects      map[string]*subscribers // by name
	subscriptions int
	interest      ownInterest
	unconfirmed   []unconfirmed // oldest first
	confirmAlarm  actors.Alarm

	members membership.View  // nil until the membership has answered
	peers   map[uint64]*peer // by node id
	sorted  []*peer          // the peers in the order of their ids
	// hasForgotten is true once a peer was removed because the membership had removed it.
	hasForgotten bool
}

type subscriber struct {
	pid     *actor.PID
	process actor.Process
	mailbox actor.Mailbox
	places  map[string]int // for each subject, this subscriber's index in subscribers.all
	// These estimate the mailbox's size: the total and the largest of the messages that were sent since
	// it was last seen empty.
	bytes, largest int
}

// subscribers lists the local subscribers of one subject.
type subscribers struct{ all []*subscriber }

// unconfirmed is a subscription whose confirmation waits until all members have learned of it. version is the version
// of this node's set of subjects (see ownInterest) that they must reach.
type unconfirmed struct {
	pid      *actor.PID
	message  any
	version  uint64
	deadline time.Duration
}

// The broker's timer messages. The structs aren't empty, so that each timer has its own address.
type (
	confirmDue struct{ _ byte }
	watchAgain struct{ subscriber *subscriber }
)

type instruments struct {
	subscriptions                       actors.Gauge
	published, sent, delivered          actors.Counter
	slowSubscriber, slowNode, undecoded actors.Counter
	unconfirmed                         actors.Counter
}

func newInstruments(m actors.Metrics) instruments {
	dropped := func(reason string) actors.Counter {
		return m.Counter("rivven_pubsub_dropped_total", "Copies of published messages that were dropped, or that a node has not confirmed, by reason.", "reason", reason)
	}
	return instruments{
		subscriptions:  m.Gauge("rivven_pubsub_subscriptions", "Subscriptions of the actors of this node."),
		published:      m.Counter("rivven_pubsub_published_total", "Messages that were published on this node."),
		sent:           m.Counter("rivven_pubsub_sent_total", "Copies of published messages that were sent to other nodes."),
		delivered:      m.Counter("rivven_pubsub_delivered_total", "Published messages that were put into the mailboxes of subscribers."),
		slowSubscriber: dropped("slow_subscriber"), slowNode: dropped("slow_node"), undecoded: dropped("unknown_type"), unconfirmed: dropped("unconfirmed"),
	}
}

func newBroker(bus *Bus, node, generation uint64) *broker {
	return &broker{
		bus: bus, node: node, generation: generation, interest: ownInterest{counts: map[uint64]int{}},
		subscribers: map[string]*subscriber{}, subjects: map[string]*subscribers{}, peers: map[uint64]*peer{},
	}
}

// Receive handles one message.
func (b *broker) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		b.start(ctx)
	case *actor.Stopping:
		for _, p := range b.sorted {
			b.dropUnconfirmed(p)
			b.dropQueued(p, "this node stops")
		}
	case *actor.Terminated:
		b.onSubscriberStopped(ctx, m.Who)
	case *watchAgain:
		ctx.Watch(m.subscriber.pid)
	case *Command:
		b.onCommand(ctx, m)
	case *actors.SetGeneration:
		b.generation = m.Generation
	case *confirmDue:
		b.confirmAlarm.Stop()
		b.confirm(ctx)
	case *retryDue:
		m.peer.syncing = false
		b.sync(ctx, m.peer)
	case *nodeview.Members:
		b.onMembers(ctx, m)
	case *actors.Inbound:
		b.onInbound(ctx, m)
	}
}

func (b *broker) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	b.env, b.metrics = sys.Env(), newInstruments(sys.Metrics())
	b.system = ctx.ActorSystem()
	nodeview.FollowMembers(ctx, sys.NewLocalPID(actors.NameSwim))
	// If the actor has restarted, its watches, timers and open requests are gone, so set them up again.
	for _, id := range slices.Sorted(maps.Keys(b.subscribers)) {
		ctx.Watch(b.subscribers[id].pid)
	}
	b.confirmAlarm.Stop()
	for _, p := range b.sorted {
		p.syncing = false
		b.dropUnconfirmed(p)
		b.sync(ctx, p)
		b.sendQueued(ctx, p)
	}
	b.confirm(ctx)
}

func (b *broker) onCommand(ctx actor.Context, c *Command) {
	switch {
	case c.publication != nil:
		b.bus.queued.Add(-int64(c.publication.bytes()))
		b.metrics.published.Add(1)
		b.deliver(ctx, c.publication)
		b.forward(ctx, c.publication)
		return
	case c.process != nil:
		b.subscribe(ctx, c)
	default:
		b.unsubscribe(ctx, b.subscribers[c.subscriber.GetId()], c.subject)
	}
	b.onInterestChanged(ctx)
}

func (b *broker) onInbound(ctx actor.Context, in *actors.Inbound) {
	switch m := in.Message.(type) {
	case *Publications:
		for _, p := range m.GetPublications() {
			b.deliver(ctx, p)
		}
		if ctx.Sender() != nil {
			ctx.Respond(&emptypb.Empty{})
		}
	case *Interest:
		if known := b.onInterest(in.Peer, m); ctx.Sender() != nil {
			ctx.Respond(known)
		}
	case *Known:
		if p := b.peers[in.Peer.NodeID]; p != nil {
			b.onKnown(ctx, p, m)
		}
	}
}

func (b *broker) subscribe(ctx actor.Context, c *Command) {
	s := b.subscribers[c.subscriber.GetId()]
	if s != nil && s.process != c.process { // s is a stopped actor with the same id, whose Terminated hasn't come yet
		b.unsubscribeAll(ctx, s)
		s = nil
	}
	if !s.has(c.subject) {
		if b.subscriptions >= maxSubscriptions {
			ctx.Send(c.subscriber, failed(partition.CodeBusy, "this node has %d subscriptions, which is the limit, so there is none to %q", maxSubscriptions, c.subject))
			return
		}
		if s == nil {
			s = &subscriber{pid: c.subscriber, process: c.process, mailbox: c.mailbox, places: map[string]int{}}
			b.subscribers[s.pid.GetId()] = s
			ctx.Watch(s.pid)
		}
		of := b.subjects[c.subject]
		if of == nil {
			of = &subscribers{}
			b.subjects[c.subject] = of
			b.interest.change(xxhash.Sum64String(c.subject), 1)
		}
		s.places[c.subject] = len(of.all)
		of.all = append(of.all, s)
		b.subscriptions++
	}
	b.unconfirmed = append(b.unconfirmed, unconfirmed{s.pid, c.confirmation, b.interest.version, b.env.Boot() + confirmWithin})
}

func (s *subscriber) has(subject string) bool {
	if s == nil {
		return false
	}
	_, ok := s.places[subject]
	return ok
}

func (b *broker) unsubscribe(ctx actor.Context, s *subscriber, subject string) {
	if !s.has(subject) {
		return
	}
	of, place := b.subjects[subject], s.places[subject]
	last := of.all[len(of.all)-1]
	of.all[place], last.places[subject] = last, place
	of.all = slices.Delete(of.all, len(of.all)-1, len(of.all))
	b.subscriptions--
	if delete(s.places, subject); len(s.places) == 0 {
		delete(b.subscribers, s.pid.GetId())
		if s.runs(ctx) {
			ctx.Unwatch(s.pid)
		}
	}
	if len(of.all) == 0 {
		delete(b.subjects, subject)
		b.interest.change(xxhash.Sum64String(subject), -1)
	}
}

func (b *broker) unsubscribeAll(ctx actor.Context, s *subscriber) {
	for _, subject := range slices.Sorted(maps.Keys(s.places)) {
		b.unsubscribe(ctx, s, subject)
	}
}

// runs reports whether the subscriber's actor id is still registered to the same actor that subscribed.
func (s *subscriber) runs(ctx actor.Context) bool {
	process, _ := ctx.ActorSystem().ProcessRegistry.GetLocal(s.pid.GetId())
	return process == s.process
}

func (b *broker) onSubscriberStopped(ctx actor.Context, who *actor.PID) {
	switch s := b.subscribers[who.GetId()]; {
	case s == nil:
	case s.runs(ctx): // the subscriber is still stopping, or an earlier actor with its id has stopped
		b.env.After(retryDelay, ctx.Self(), &watchAgain{s})
	default:
		b.unsubscribeAll(ctx, s)
		b.onInterestChanged(ctx)
	}
}

func (b *broker) onInterestChanged(ctx actor.Context) {
	b.metrics.subscriptions.Set(float64(b.subscriptions))
	for _, p := range b.sorted {
		b.sync(ctx, p)
	}
	b.confirm(ctx)
}

// confirm sends the confirmations of the subscriptions that all reachable members know, or whose deadline has passed.
func (b *broker) confirm(ctx actor.Context) {
	if len(b.unconfirmed) == 0 {
		return
	}
	known, now := b.knownByAll(), b.env.Boot()
	for len(b.unconfirmed) > 0 {
		u := b.unconfirmed[0]
		if u.version > known && u.deadline > now {
			b.confirmAlarm.Set(ctx, u.deadline, &confirmDue{})
			return
		}
		ctx.Send(u.pid, u.message)
		b.unconfirmed = b.unconfirmed[1:]
	}
	b.unconfirmed = nil
}

// deliver gives a message to the subscribers on this node, which share one decoded copy.
func (b *broker) deliver(ctx actor.Context, p *Publication) {
	of := b.subjects[p.GetSubject()]
	if of == nil {
		return
	}
	message, err := protocol.Unpack(p.GetMessage())
	if err != nil {
		b.metrics.undecoded.Add(1)
		drop(b.system, failed(partition.CodeInvalid, "the subscribers' node can't decode the message: %v", err), p)
		return
	}
	var delivered uint64
	for _, s := range of.all {
		if !s.admit(p.bytes()) {
			b.metrics.slowSubscriber.Add(1)
			why := failed(partition.CodeBusy, "the mailbox of the subscriber %s is full", s.pid.GetId())
			deadletters.PublishOfSubject(b.system, p.GetSubject(), s.pid, p.GetMessage(), why)
			continue
		}
		delivered++
		// Each envelope has a header of its own, because middleware may change it.
		envelope := &actor.MessageEnvelope{Header: map[string]string{subjectHeader: p.GetSubject()}, Message: message}
		s.process.SendUserMessage(s.pid, envelope)
	}
	b.metrics.delivered.Add(delivered)
}

// admit reports whether the subscriber's mailbox has room for a message of size bytes, and if so counts those bytes.
func (s *subscriber) admit(size int) bool {
	waiting := s.mailbox.UserMessageCount()
	if waiting == 0 {
		s.largest = 0
	}
	s.bytes = min(s.bytes, waiting*s.largest)
	if waiting >= maxMailbox || s.bytes+size > maxMailboxBytes {
		return false
	}
	s.bytes, s.largest = s.bytes+size, max(s.largest, size)
	return true
}
