package ordinary

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// ackDelay is how long the server delays acknowledging a request, in case the answer makes that unnecessary.
	ackDelay = 20 * time.Millisecond
	// ackAfter is the number of requests in one message at which the server acknowledges them without delay.
	ackAfter = 256
	// repliesBytes limits the size of the replies that are sent in one message. A larger reply is still sent.
	repliesBytes = 512 << 10
)

// sessions takes the routers' requests in the order of their streams, and sends the replies. The package comment has
// the protocol.
type sessions struct {
	*site
	tenure *tenure
	// deliver puts a message into its key's mailbox, or returns why it can't.
	deliver func(ctx actor.Context, m *message, now time.Duration) *partition.Failed

	byNode   map[uint64]*session   // they survive a restart of the server
	searches map[uint64]*actor.PID // routers that look for the leader, by node id
	replying []*session            // the sessions with replies to send
	ackAlarm actors.Alarm
}

// ackDue is the timer after which all requests are acknowledged.
type ackDue struct{}

// session is what a server knows of the router of one process.
type session struct {
	incarnation      uint64
	pid              *actor.PID
	isLocal          bool // the router is that of the server's own node
	stream, position uint64
	open             bool   // the stream takes further messages
	taken            uint64 // the highest request number that was delivered or refused
	confirmed        uint64 // the highest number of a reply in this stream
	term             uint64 // in which this process has last taken requests of the router
	// refused is the last message without a sender whose refusal was sent, and refusing the last one that was refused.
	refused, refusing uint64
	clock             protocol.RouterClock
	replies           []*protocol.Reply
}

// endOfStream tells a router to send requests to another leader.
var endOfStream = &partition.Failed{Code: partition.CodeNoLeader}

// receive delivers a router's requests if they are the next in its stream and this server is serving. Otherwise it
// closes the stream, or ignores outdated requests.
func (s *sessions) receive(ctx actor.Context, node uint64, m *protocol.Requests) {
	if ctx.Sender() == nil {
		return // another server has probed this process
	}
	if len(m.GetRequests()) == 0 {
		s.answerProbe(ctx, node, m)
		return
	}
	r := s.byNode[node]
	if r == nil || r.incarnation < m.GetIncarnation() {
		r = &session{incarnation: m.GetIncarnation()}
		s.byNode[node] = r
	}
	if r.incarnation > m.GetIncarnation() || m.GetStream() < r.stream {
		return // an earlier process of the node, or requests that were sent again
	}
	if m.GetStream() > r.stream {
		r.stream, r.position, r.open, r.confirmed = m.GetStream(), 0, true, 0
	}
	r.pid = ctx.Sender()
	if !s.tenure.serving || m.GetTerm() != s.tenure.term || !r.open || m.GetPosition() != r.position+1 {
		s.closeStream(r, m.GetRequests()[0].GetNumber(), m.GetTerm())
		return
	}
	r.position++
	r.isLocal = node == s.tenure.node
	r.term = s.tenure.term
	r.clock.Set(m, s.env.Boot())
	s.take(ctx, r, m.GetRequests())
}

func (s *sessions) take(ctx actor.Context, r *session, requests []*protocol.Request) {
	traces := maps.Collect(actors.TracesOf(ctx.MessageHeader()))
	now, urgent := s.env.Boot(), len(requests) >= ackAfter
	takeOne := func(m *message, ageUs uint32) {
		if m.number <= r.taken {
			return
		}
		r.taken = m.number
		if m.deadline == 0 {
			urgent = true
			m.exempt = now-time.Duration(ageUs)*time.Microsecond < s.tenure.since // it has waited for this leader
		}
		if failure := s.deliver(ctx, m, now); failure != nil {
			s.reply(m, failure)
			if m.deadline == 0 {
				r.refusing = m.number
			}
		}
	}
	for _, q := range requests {
		m := newMessage(r, q, now)
		m.trace = traces[q.GetNumber()].WithBaggage(q.GetBaggage())
		takeOne(m, q.GetAgeUs())
		err := q.EachSend(func(send protocol.FurtherSend) {
			further := newSend(send.Key, content{q.GetMessage().GetTypeUrl(), send.Value})
			further.session, further.number, further.arrived = r, send.Number, now
			takeOne(further, send.AgeUs)
		})
		if err != nil { // going on would confirm the sends that can't be read
			s.warn("a router's requests are refused", zap.Error(err))
			s.closeStream(r, r.taken+1, s.tenure.term)
			return
		}
	}
	if urgent {
		s.acknowledge(r)
	} else {
		s.ackAlarm.Set(ctx, now+ackDelay, &ackDue{})
	}
}

// answerProbe tells a router which node leads. A leader that has no fencing token yet names nobody, and tells the
// router once it has one.
func (s *sessions) answerProbe(ctx actor.Context, node uint64, m *protocol.Requests) {
	s.redirect(ctx, ctx.Sender())
	if s.tenure.serving || m.GetTerm() != 0 {
		return
	}
	s.searches[node] = actor.NewPID(ctx.Sender().GetAddress(), actors.NameRouter)
	if s.tenure.leader != nil && !s.tenure.leads() && s.tenure.leader.GetNodeId() != node {
		// If the leader's process has exited, the remote notices it at this packet.
		actors.Send(actors.Default, ctx, actor.NewPID(s.tenure.leader.GetAddress(), ctx.Self().GetId()), &protocol.Requests{})
	}
}

func (s *sessions) answerSearches(ctx actor.Context) {
	for _, node := range slices.Sorted(maps.Keys(s.searches)) {
		s.redirect(ctx, s.searches[node])
	}
	s.forgetSearches()
}

func (s *sessions) forgetSearches() { clear(s.searches) }

func (s *sessions) redirect(ctx actor.Context, to *actor.PID) {
	m := &protocol.Redirect{Group: s.name, Term: s.tenure.term}
	if s.tenure.serving || !s.tenure.leads() {
		m.Leader = s.tenure.leader
	}
	actors.Send(actors.Default, ctx, to, m)
}

func (s *sessions) closeStreams() {
	for _, node := range slices.Sorted(maps.Keys(s.byNode)) {
		if r := s.byNode[node]; r.open {
			s.closeStream(r, r.taken+1, r.term)
		}
	}
}

// closeStream tells a router that no request of its stream with the number from or higher will be delivered. Only one
// process leads in a term. So if this one has served the router in the stream's term, it knows all that was delivered.
// Otherwise an earlier process may have got the missing messages.
func (s *sessions) closeStream(r *session, from, term uint64) {
	r.open = false
	s.acknowledge(r)
	end := &protocol.Reply{Number: from, Failed: endOfStream}
	if term != 0 && term == r.term {
		end.Number, end.NeverDelivered = r.taken+1, true
	}
	s.queueReply(r, end)
}

// tellRouters queues a reply for each router that this server has taken requests from in a term.
func (s *sessions) tellRouters(term uint64, reply *protocol.Reply) {
	for _, node := range slices.Sorted(maps.Keys(s.byNode)) {
		if r := s.byNode[node]; r.term != 0 && r.term == term {
			s.queueReply(r, reply)
		}
	}
}

func (s *sessions) acknowledgeAll() {
	s.ackAlarm.Stop()
	for _, node := range slices.Sorted(maps.Keys(s.byNode)) {
		s.acknowledge(s.byNode[node])
	}
}

func (s *sessions) acknowledge(r *session) {
	if r.confirmed < r.taken {
		r.confirmed = r.taken
		s.queueReply(r, &protocol.Reply{Number: r.taken})
	}
}

// reply answers a message with a failure.
func (s *sessions) reply(m *message, failure *partition.Failed) {
	s.answer(m, &protocol.Reply{Failed: failure})
}

func (s *sessions) answer(m *message, reply *protocol.Reply) {
	reply.Number = m.number
	m.session.confirmed = max(m.session.confirmed, m.number)
	s.queueReply(m.session, reply)
}

func (s *sessions) queueReply(r *session, reply *protocol.Reply) {
	if r.replies = append(r.replies, reply); len(r.replies) == 1 {
		s.replying = append(s.replying, r)
	}
}

// sendReplies sends the replies of this turn, in messages that fit a frame of the remote.
func (s *sessions) sendReplies(ctx actor.Context) {
	for _, r := range s.replying {
		first, size := 0, 0
		for i, reply := range r.replies {
			size += reply.SizeVT()
			if size >= repliesBytes || i == len(r.replies)-1 {
				actors.Send(actors.Default, ctx, r.pid, &protocol.Replies{
					Group: s.name, Incarnation: r.incarnation, Stream: r.stream, Replies: r.replies[first : i+1], EchoUs: r.clock.Micros(s.env.Boot()),
					LastRefused: r.refused,
				})
				r.refused = max(r.refused, lastRefusal(r.replies[first:i+1], r.refusing))
				first, size = i+1, 0
			}
		}
		r.replies = nil
	}
	clear(s.replying)
	s.replying = s.replying[:0]
}

// lastRefusal returns the highest number among the failures in replies that isn't above upTo, or 0.
func lastRefusal(replies []*protocol.Reply, upTo uint64) (last uint64) {
	for _, reply := range replies {
		if failure := reply.GetFailed(); failure != nil && failure != endOfStream && reply.GetNumber() <= upTo {
			last = max(last, reply.GetNumber())
		}
	}
	return last
}

func failed(code partition.Code, format string, args ...any) *partition.Failed {
	return &partition.Failed{Code: code, Message: text(format, args...)}
}

// text formats a string that protobuf can encode.
func text(format string, args ...any) string {
	return strings.ToValidUTF8(fmt.Sprintf(format, args...), "?")
}

func unknown(format string, args ...any) *partition.Failed {
	return failed(partition.CodeUnknownOutcome, "the request may have taken effect, check before retrying: "+format, args...)
}
