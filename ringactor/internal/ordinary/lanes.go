package ordinary

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A sender on an actor's own node may put its message straight into the key's mailbox, through a [Lane]. The server
// offers a lane to the router of its node, which decides when senders may use it (router/lanes.go). The server's part is
// to close the lane before it decides anything from the mailbox, as when the actor is idle or moves. What came through
// the lane is then like any other message in the mailbox, and all later messages go through the router.
//
// A quick answer goes straight to its caller, too. But only the router keeps deadlines, and only the router can get the
// answer of a successor. So the server lets it adopt the requests that are open at a review or when a lane closes:
//
//	sender                 actor                  server                      router
//	  Post  ------------->  takes long             reviewDelay later:
//	                                               LaneReport{Adopted}  ----->  waits for the answer, as after a handover
//	                        answers  ----------->  Replies in stream 0  ----->  answers the sender

const (
	// reviewDelay is how long the server may not know of a message that has come through a lane.
	reviewDelay = 50 * time.Millisecond
	// MinLaneTimeout is the shortest timeout of a request that may use a lane. The router has it long before that.
	MinLaneTimeout = 10 * reviewDelay
	// offerPause is the least time between two offers of a key's lane. The router may have refused or forgotten it.
	offerPause = 100 * time.Millisecond
)

// Lane is the way into the mailbox of one actor that runs. Safe for concurrent use.
type Lane struct {
	// to is nil once the lane is closed. It changes under the lock of the key's mailbox, which also guards posted.
	to atomic.Pointer[laneTarget]
	// posted counts the messages since the last review, and the sends among them.
	posted struct{ messages, sends uint64 }
}

// laneTarget is apart from its lane, so that a closed lane which the router still has keeps no actor in memory.
type laneTarget struct {
	key        *key
	activation *activation
	lanes      *lanes
}

// A Caller waits for the answer to a request that it has posted through a lane. It gets either a call of Answer, or is
// in a [LaneReport].
type Caller interface {
	// Times returns when the request was made, its deadline, and whether that is the default one.
	Times() (arrived, deadline time.Duration, isDefault bool)
	// Answer runs in the turn of the actor that has answered. The reply is no failure.
	Answer(*protocol.Reply)
	// NewNumber returns a number that no other request of the router has.
	NewNumber() uint64
	// GiveUp is called if the router has stopped before it could adopt the request.
	GiveUp()
}

// LaneReport tells the router of the server's own node about its lanes. Local message.
type LaneReport struct {
	Kind, Group string
	Offers      []LaneOffer
	Adopted     []Adoption
	// Messages counts those that have come through lanes since the last report, and Sends those without a caller.
	Messages, Sends uint64
}

// LaneOffer has the lane to the actor that has got the router's request with this number and key.
type LaneOffer struct {
	Lane   *Lane
	Key    string
	Number uint64
}

// Adoption gives the router a request that was delivered. Its reply will have this number.
type Adoption struct {
	Caller Caller
	Number uint64
}

// Undelivered is called if the router has stopped.
func (r *LaneReport) Undelivered(*actor.ActorSystem) {
	for _, adoption := range r.Adopted {
		adoption.Caller.GiveUp()
	}
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*LaneReport) IgnoreDeadLetterLogging() {}

// IsOpen reports whether the lane may still take messages. A closed lane never opens again.
func (l *Lane) IsOpen() bool { return l.to.Load() != nil }

// Post puts a message into the mailbox, and reports whether it has. caller is nil for a send. A lane fills only half of
// any limit, and refuses nothing itself: the server does that, with its counters and dead letters.
func (l *Lane) Post(key string, packed *anypb.Any, caller Caller) bool {
	to := l.to.Load()
	if to == nil {
		return false
	}
	m := newSend(key, content{packed.GetTypeUrl(), packed.GetValue()})
	m.key = to.key
	if caller != nil {
		m.caller = caller
		m.arrived, m.deadline, m.defaultTimeout = caller.Times()
	}
	isPosted, isFirst := l.push(to, m)
	if !isPosted {
		return false
	}
	a := to.activation
	a.metrics.delivered.Add(1)
	a.answers.system.Root.Send(a.pid, &a.next)
	if isFirst {
		to.lanes.noteUse(usedLane{l, to.key})
	}
	return true
}

func (l *Lane) push(to *laneTarget, m *message) (isPosted, isFirst bool) {
	k, b := to.key, &to.key.mailbox
	b.mu.Lock()
	defer b.mu.Unlock()
	hasRoom := max(len(b.waiting), int(k.requests.Load())) < to.lanes.host.settings.MailboxLimit/2 &&
		b.bytes+m.bytes() <= maxMailboxBytes/2 && b.total.Load() <= maxHostBytes/2
	if !hasRoom || !l.IsOpen() {
		return false, false
	}
	if m.caller != nil {
		k.requests.Add(1)
		to.activation.answers.add(m)
	} else {
		l.posted.sends++
	}
	b.append(m)
	l.posted.messages++
	return true, l.posted.messages == 1
}

// lanes is what a server knows of its lanes as a whole.
type lanes struct {
	*site
	server *actor.PID
	// router is a session without a stream, through which the adopted requests are answered.
	router *session
	offers []LaneOffer

	mu   sync.Mutex
	used []usedLane // while it isn't empty, a lanesDue is on its way to the server
}

type usedLane struct {
	*Lane
	key *key
}

// lanesDue is the timer of the next review.
type lanesDue struct{}

// IgnoreDeadLetterLogging keeps a timer that outlasts its server out of protoactor's log.
func (*lanesDue) IgnoreDeadLetterLogging() {}

func (ls *lanes) noteUse(l usedLane) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.used = append(ls.used, l)
	if len(ls.used) == 1 {
		ls.env.After(reviewDelay, ls.server, &lanesDue{})
	}
}

func (ls *lanes) takeUsed() []usedLane {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	used := ls.used
	ls.used = nil
	return used
}

// offerLane is called when a key gets a message of this node's router.
func (ks *keyTable) offerLane(k *key, m *message, now time.Duration) {
	if a := k.activation; now < k.nextOffer || a == nil || a.stopping || a.ended || a.suspended {
		return
	}
	if k.cantStart.Load() || ks.moves.isInheriting() {
		return
	}
	k.nextOffer = now + offerPause
	ls := &ks.lanes
	if ls.router == nil || ls.router.incarnation != m.session.incarnation {
		ls.router = &session{incarnation: m.session.incarnation, pid: m.session.pid}
	}
	if k.lane == nil {
		k.lane = &Lane{}
		k.lane.to.Store(&laneTarget{k, k.activation, ls})
	}
	ls.offers = append(ls.offers, LaneOffer{k.lane, m.name, m.number})
}

// sendOffers sends those of this turn.
func (ks *keyTable) sendOffers() {
	if offers := ks.lanes.offers; len(offers) > 0 {
		ks.lanes.offers = nil
		ks.report(&LaneReport{Offers: offers})
	}
}

func (ks *keyTable) report(r *LaneReport) {
	r.Kind, r.Group = ks.id.Kind, ks.name
	ks.answers.system.Root.Send(ks.lanes.router.pid, r)
}

// closeLane makes the server the only one that adds to a key's mailbox, and the only way for the answers. It reports
// whether the lane was used since the last review.
func (ks *keyTable) closeLane(k *key) (wasUsed bool) {
	if k.lane == nil {
		return false
	}
	k.mailbox.mu.Lock()
	k.lane.to.Store(nil)
	wasUsed = k.lane.posted.messages > 0
	k.mailbox.mu.Unlock()
	k.lane = nil
	ks.adoptRequests()
	return wasUsed
}

func (ks *keyTable) closeLanes() {
	for e := ks.byUse.Front(); e != nil; e = e.Next() {
		ks.closeLane(keyAt(e))
	}
}

// adoptRequests gives the router all requests from lanes that have no answer yet, or whose answer is a failure.
func (ks *keyTable) adoptRequests() {
	if adopted := ks.answers.adopt(ks.lanes.router); len(adopted) > 0 {
		ks.report(&LaneReport{Adopted: adopted})
	}
}

// reviewLanes does for the messages from lanes what deliver does for the others.
func (ks *keyTable) reviewLanes(ctx actor.Context) {
	used := ks.lanes.takeUsed()
	if len(used) == 0 {
		return
	}
	report, now := &LaneReport{}, ks.env.Boot()
	for _, l := range used {
		k := l.key
		k.mailbox.mu.Lock()
		report.Messages += l.posted.messages
		report.Sends += l.posted.sends
		l.posted.messages, l.posted.sends = 0, 0
		k.mailbox.mu.Unlock()
		if k.activation != nil && k.place != nil {
			k.activation.idleSince = 0
			ks.use(k, now)
		}
	}
	ks.adoptRequests() // only now does the next message of each lane cause another review
	ks.figures.messages += report.Messages
	ks.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	ks.report(report)
}
