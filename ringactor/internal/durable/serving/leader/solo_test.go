package leader

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

var add turn.Handler = fixture.Add[*turn.Turn]

// options is what tests choose of a server. The rest has its default.
type options struct {
	Handler               turn.Handler
	Settings              settings.Settings
	IDRetention           time.Duration
	MaxOpen, MaxOpenBytes int
	Jobs                  []turn.Job
}

func (o options) partition() turn.Partition {
	p := turn.Partition{Group: testGroup, Handler: o.Handler, Settings: o.Settings.WithDefaults(), IDRetention: cmp.Or(o.IDRetention, replies.IDRetention)}
	for _, job := range o.Jobs {
		p.Jobs.Add(job)
	}
	return p
}

func (o options) props(r *replica.Replica) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return New(Config{Partition: o.partition(), Replica: r, Cluster: &Cluster{}, MaxOpen: o.MaxOpen, MaxOpenBytes: o.MaxOpenBytes})
	}, actors.Named(actors.DurablePrefix+testGroup.Name()))
}

// solo runs one server in virtual time, with a group that has no other replica. The test is its
// router.
type solo struct {
	*sim.World
	t       testing.TB
	host    *sim.Host
	system  *actors.System
	logs    *observer.ObservedLogs
	replica *replica.Replica
	machine consensus.Machine
	server  *actor.PID
	actor   *server // behind that PID
	router  *actor.PID

	stalled bool          // proposals don't commit, while reads work
	deposed bool          // another leader confirms the next read
	held    []func()      // commit them
	worked  time.Duration // what a handler has added to the server's Env.Boot

	number   uint64
	answered uint64
	position uint64
	replies  map[uint64]*protocol.Reply
	notice   *protocol.Replies // the last one about deferred requests
}

// workedEnv lets time pass within a turn.
type workedEnv struct {
	actors.Env
	worked *time.Duration
}

func (e workedEnv) Boot() time.Duration { return e.Env.Boot() + *e.worked }

func newSolo(t testing.TB, cfg options) *solo {
	s := &solo{World: sim.New(sim.Config{Seed: 1}), t: t, replica: &replica.Replica{}, replies: map[uint64]*protocol.Reply{}}
	core, logs := observer.New(zap.InfoLevel)
	s.host, s.logs = s.NewHost(), logs
	s.system = s.host.Boot(actors.WithLogger(zap.New(core)))
	s.machine = s.replica.NewMachine(nil)
	s.replica.Level.Store(featurelevel.Latest)
	s.system.Root.Spawn(actor.PropsFromFunc(s.serveGroup, actors.Named(actors.RaftName(testGroup.Name()))))
	s.server = s.system.Root.Spawn(cfg.props(s.replica).Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(ctx actor.ReceiverContext, m *actor.MessageEnvelope) {
			next(ctx, m)
			if _, started := m.Message.(*actor.Started); started {
				s.actor = ctx.Actor().(*server)
				s.actor.env = workedEnv{s.system.Env(), &s.worked}
			}
		}
	})))
	s.router = s.system.Root.Spawn(actor.PropsFromFunc(s.collect))
	s.RunFor(ms)
	logs.TakeAll() // of the start
	return s
}

func (s *solo) collect(ctx actor.Context) {
	if m, ok := ctx.Message().(*protocol.Replies); ok {
		if frame, err := proto.Marshal(m); err != nil || len(frame) > 4<<20 {
			s.t.Errorf("answers of %d bytes can't be sent: %v", len(frame), err)
		}
		if len(m.GetReplied()) > 0 {
			s.notice = m
		}
		for _, r := range m.GetReplies() {
			s.replies[r.GetNumber()] = r
		}
	}
}

func (s *solo) serveGroup(ctx actor.Context) {
	self, from := &consensus.Peer{NodeId: 1}, ctx.Sender()
	switch m := ctx.Message().(type) {
	case *consensus.Subscribe:
		ctx.Respond(&consensus.Subscribed{Self: self})
		ctx.Respond(&consensus.LeaderChanged{Term: 1, Leader: self})
	case *consensus.GetStatus:
		ctx.Respond(&consensus.Status{Voters: []*consensus.Peer{self}})
	case *consensus.Query:
		ctx.Respond(&consensus.Answer{Result: consensus.Pack(&replica.Info{})})
	case *consensus.ReadIndex:
		if s.deposed {
			ctx.Send(s.server, &consensus.LeaderChanged{Term: 2, Leader: &consensus.Peer{NodeId: 2}})
		}
		ctx.Respond(&consensus.ReadIndexed{})
	case *consensus.Propose:
		s.held = append(s.held, func() { s.system.Root.Send(from, s.apply(m)) })
		if !s.stalled {
			s.commit()
		}
	}
}

func (s *solo) apply(m *consensus.Propose) proto.Message {
	if len(m.GetCommand().GetValue()) > 3<<20 {
		return consensus.NewFailed(consensus.CodeTooLarge, "", nil)
	}
	command, err := consensus.Unpack(m.GetCommand())
	if err == nil {
		_, err = s.machine.Apply(consensus.Entry{Term: 1, Command: command})
	}
	if err != nil {
		return consensus.FailedFrom(err)
	}
	return &consensus.Proposed{}
}

func (s *solo) commit() {
	for _, apply := range s.held {
		apply()
	}
	s.held, s.stalled = nil, false
}

func (s *solo) request(key, id string, m proto.Message) *protocol.Request {
	s.number++
	return &protocol.Request{Number: s.number, Key: key, Id: []byte(id), Message: consensus.Pack(m)}
}

func (s *solo) send(requests ...*protocol.Request) {
	s.position++
	m := &protocol.Requests{Incarnation: 1, Term: 1, Stream: 1, Position: s.position, Answered: s.answered, Requests: requests}
	s.system.Root.RequestWithCustomSender(s.server, m, s.router)
}

// run sends requests, confirms their answers, and returns the last one.
func (s *solo) run(requests ...*protocol.Request) *protocol.Reply {
	s.t.Helper()
	clear(s.replies)
	s.send(requests...)
	if s.RunFor(100 * ms); len(s.replies) != len(requests) {
		s.t.Fatalf("%d of %d requests were answered: %v", len(s.replies), len(requests), s.Failure())
	}
	s.answered = s.number
	return s.replies[requests[len(requests)-1].GetNumber()]
}

// expect adds to the sum of a key and checks the answer.
func (s *solo) expect(key, id string, n, want int64) {
	s.t.Helper()
	if got := fixture.AnswerOf(s.t, s.run(s.request(key, id, wrapperspb.Int64(n)))); got != want {
		s.t.Errorf("adding %d to %q with id %q: got %d, want %d", n, key, id, got, want)
	}
}

// addWithIDs sends requests with new ids of the length of a UUID, and returns the last answer.
func (s *solo) addWithIDs(n int) *protocol.Reply {
	requests := make([]*protocol.Request, n)
	for i := range requests {
		requests[i] = s.request(fmt.Sprint("user-", i), fmt.Sprintf("%036x", s.number), wrapperspb.Int64(1))
	}
	return s.run(requests...)
}

// A server that was busy finds the new leader and the read index in its mailbox together.
func TestDeposedLeaderAnswersNoRead(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	s.expect("k", "", 1, 1)
	s.expect("k", "", 0, 1)
	clear(s.replies)
	s.deposed = true
	s.send(s.request("k", "", wrapperspb.Int64(0)))
	if s.RunFor(100 * ms); len(s.replies) > 0 {
		t.Fatalf("it answers %v, which the new leader may have changed", s.replies)
	}
}

// BenchmarkServer measures batches of 16 requests, without Raft and the network.
func BenchmarkServer(b *testing.B) {
	for amount, name := range []string{"reads", "writes"} {
		b.Run(name, func(b *testing.B) {
			s := newSolo(b, options{Handler: add})
			requests := make([]*protocol.Request, 16)
			for b.Loop() {
				for i := range requests {
					requests[i] = s.request(fmt.Sprint(s.number%1000), "", wrapperspb.Int64(int64(amount)))
				}
				s.run(requests...)
			}
		})
	}
}
