//go:build long

package scenarios_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// rooms records what the actors of a kind do in one world.
type rooms struct {
	kind    ringactor.Kind
	handled map[string][]int64 // the numbers that the actors of a key have received
	starts  []ringactor.Identity
	running map[string]int
	held    []*actor.PID // senders that "hold" has not answered
	stashed bool
}

// receive records and answers an Int64Value, and obeys a StringValue.
func (r *rooms) receive(ctx actor.Context) {
	id := ringactor.IdentityOf(ctx)
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.starts = append(r.starts, id)
		if r.running[id.Key]++; id.Key == "broken" {
			panic("it can't start")
		}
	case *actor.Stopped, *actor.Restarting:
		if r.running[id.Key]--; id.Key == "clumsy" {
			panic("it can't stop")
		}
	case *wrapperspb.Int64Value:
		r.handled[id.Key] = append(r.handled[id.Key], m.Value)
		if ctx.Sender() != nil {
			ctx.Respond(m)
		}
	case *wrapperspb.StringValue:
		r.obey(ctx, m.Value)
	case *actor.Terminated:
		r.handled[id.Key] = append(r.handled[id.Key], -1)
	}
}

func (r *rooms) obey(ctx actor.Context, command string) {
	switch command, argument, _ := strings.Cut(command, " "); command {
	case "stop":
		ctx.Stop(ctx.Self())
	case "panic":
		panic("as asked")
	case "hold":
		r.held = append(r.held, ctx.Sender())
	case "stash":
		if r.stashed = !r.stashed; r.stashed {
			ctx.Stash()
			panic("after the stash")
		}
		ctx.Respond(wrapperspb.Int64(7))
	case "refuse":
		ctx.Respond(ringactor.Refuse("closed", "the room is closed"))
	case "nil":
		ctx.Respond(nil)
	case "text":
		ctx.Respond("no protobuf")
	case "child":
		ctx.Forward(ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
				ctx.Respond(wrapperspb.Int64(int64(ringactor.IdentityOf(ctx).Token) + 8))
				ctx.Stop(ctx.Self())
			}
		})))
	case "forward":
		ctx.Forward(actor.NewPID(argument, "echo"))
	case "watch":
		ctx.Watch(actor.NewPID(argument, "echo"))
		ctx.Respond(nil)
	case "ask": // in a continuation of ReenterAfter
		actors.Ask(ctx, r.kind.PID(argument), wrapperspb.Int64(9), time.Minute, func(res any, _ error) { ctx.Respond(res) })
	}
}

// playRooms runs a script with a kind of one partition, once that has a leader.
func playRooms(t *testing.T, s testkit.Scenario, options []ringactor.KindOption, script func(w *testkit.World, r *rooms, leader *testkit.Node)) {
	t.Helper()
	r := &rooms{}
	r.kind = ringactor.Actors("room", actor.PropsFromFunc(r.receive), ringactor.Partitions(1)).With(options...)
	if s.KindsOf == nil {
		s.Kinds = []ringactor.Kind{r.kind}
	} else { // it only chooses the nodes
		runs := s.KindsOf
		s.KindsOf = func(id int) []ringactor.Kind { return slices.Repeat([]ringactor.Kind{r.kind}, len(runs(id))) }
	}
	play(t, s, func(w *testkit.World) {
		*r = rooms{kind: r.kind, handled: map[string][]int64{}, running: map[string]int{}}
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(r.kind, w.Nodes()...))
		addTo(w, w.Node(1), r.kind, "first", 1, 1)
		script(w, r, leaderOf(w, r.kind.Name, 0))
	})
}

func (r *rooms) ask(w *testkit.World, from *testkit.Node, key, command string) *reply {
	answer := send(w, from, r.kind, key, wrapperspb.String(command))
	answered(w, answer)
	return answer
}

// requireSequence requires that a key has received the numbers from 1 to count, each once and in order.
func (r *rooms) requireSequence(w *testkit.World, key string, count int64) {
	got := r.handled[key]
	ok := int64(len(got)) == count
	for i, n := range got {
		ok = ok && n == int64(i+1)
	}
	w.Require("ordinary: each message arrives once, in order", ok, "key %s got %v, want 1 to %d", key, got, count)
}

func TestScenarioOrdinaryActorsAreOrdinary(t *testing.T) {
	playRooms(t, testkit.Scenario{AllowPanics: true}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		other := w.NodesWithout(leader)[0]
		echo, _ := other.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
				ctx.Respond(wrapperspb.Int64(6))
			}
		}), "echo")
		group := w.View().Table().Kind("room").Group(w.View().Table().KindPartition("room", 0)).Name()
		logged := leader.Disk().State(group).LastIndex
		for _, from := range []*testkit.Node{other, leader} {
			for _, c := range []struct {
				command string
				answer  int64
				err     error
			}{
				{"forward " + other.Address(), 6, nil}, {"stash", 7, nil}, {"child", 8, nil}, {"ask b", 9, nil},
				{"refuse", 0, ringactor.ErrRefused}, {"panic", 0, ringactor.ErrUnknownOutcome}, {"text", 0, ringactor.ErrUnknownOutcome},
			} {
				began := w.Now()
				got := r.ask(w, from, "a", c.command)
				w.Require("the answer is the actor's", got.sum == c.answer && errors.Is(got.err, c.err) && w.Now()-began < time.Second,
					"%s: %+v after %v", c.command, got, w.Now()-began)
			}
		}
		w.Require("the reason arrives", ringactor.RefusalReason(r.ask(w, other, "a", "refuse").err) == "closed", "it doesn't")
		_, err := ringactor.Request[*emptypb.Empty](t.Context(), other, r.kind, "w", wrapperspb.String("watch "+other.Address()))
		w.Require("nil is an answer", err == nil, "%v", err)
		other.System().Root.Stop(echo)
		w.RunFor(time.Second)
		w.Require("a watch on another node works", slices.Equal(r.handled["w"], []int64{-1}), "%v", r.handled["w"])
		w.Require("messages write nothing", leader.Disk().State(group).LastIndex == logged, "the log has grown")

		_, err = ringactor.Request[*emptypb.Empty](t.Context(), other, r.kind, "a", wrapperspb.Int64(1), ringactor.WithRequestID("x"))
		w.Require("an id is refused", errors.Is(err, ringactor.ErrInvalid) && len(r.handled["a"]) == 2, "%v, %v", err, r.handled["a"])
	})
}

// Actors stop when they are idle, and by themselves, while messages arrive.
func TestScenarioOrdinaryStopLosesNoMessage(t *testing.T) {
	options := []ringactor.KindOption{ringactor.IdleTimeout(time.Second)}
	playRooms(t, testkit.Scenario{AllowPanics: true}, options, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		from, random := w.NodesWithout(leader)[0], w.Rand("stops")
		sent := map[string]int64{}
		tell := func(n *testkit.Node, key string) {
			sent[key]++
			n.System().Root.Send(r.kind.PID(key), wrapperspb.Int64(sent[key]))
		}
		stops := 0
		w.On(testkit.Match{Message: (*actor.PoisonPill)(nil)}, func(testkit.Event) {
			if stops++; stops < 20 {
				tell(leader, "idle")
			}
		})
		tell(leader, "idle")
		for range 200 {
			key := []string{"a", "clumsy"}[random.IntN(2)]
			if tell(from, key); random.IntN(5) == 0 {
				from.System().Root.Send(r.kind.PID(key), wrapperspb.String("stop"))
			}
			w.RunFor(time.Duration(random.IntN(2)) * time.Millisecond)
		}
		w.RunFor(time.Minute)
		for _, key := range []string{"idle", "a", "clumsy"} {
			r.requireSequence(w, key, sent[key])
			w.Require("ordinary: idle actors stop", r.running[key] == 0, "key %s has %d", key, r.running[key])
		}
		w.Require("stops and messages have met", stops >= 20 && len(r.starts) > 40, "%d stops, %d starts", stops, len(r.starts))

		open := send(w, from, r.kind, "waits", wrapperspb.String("hold"))
		w.RunFor(5 * time.Second)
		w.Require("an open request keeps its actor", r.running["waits"] == 1 && !open.done, "%v, %+v", r.running, open)
		w.RunFor(10 * time.Second)
		w.Require("one that has expired doesn't", r.running["waits"] == 0 && errors.Is(open.err, ringactor.ErrUnknownOutcome), "%v, %+v", r.running, open)
	})
}

// One key answers nothing, one can't start, and there are too many keys.
func TestScenarioOrdinaryFaultsStayWithTheirKey(t *testing.T) {
	const limit = 5000 // more than a stream has in flight
	options := []ringactor.KindOption{ringactor.MailboxLimit(limit), ringactor.MaxActors(4)}
	playRooms(t, testkit.Scenario{AllowPanics: true}, options, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		from := w.NodesWithout(leader)[0]
		caller := w.ProbeOn(from, "caller")
		for range limit + 1 {
			caller.Send(r.kind.PID("silent"), wrapperspb.String("hold"))
		}
		failure := testkit.ExpectMsg[*ringactor.Failed](caller, time.Second)
		w.Require("a full mailbox refuses", failure.GetCode() == partition.CodeBusy, "%v", failure)
		caller.Send(r.kind.PID("broken"), &ringactor.Call{Message: wrapperspb.Int64(1), Timeout: time.Minute})
		began := w.Now()
		addTo(w, from, r.kind, "a", 1, 1)
		w.Require("other keys don't wait", w.Now()-began < time.Second && len(r.held) == limit, "%v, %d held", w.Now()-began, len(r.held))
		fifth := r.ask(w, from, "fifth", "nil")
		w.Require("the actors are limited", errors.Is(fifth.err, ringactor.ErrBusy), "%+v", fifth)
		testkit.FishFor(caller, time.Minute, func(f *ringactor.Failed) bool { return f.GetCode() == partition.CodeUnavailable })
		addTo(w, from, r.kind, "fifth", 1, 1)
	})
}

// stream sends the numbers from 1 on to a key, one every 5 ms, until the function is called that it returns.
func (r *rooms) stream(w *testkit.World, from *testkit.Node, key string) (end func() []*reply) {
	var replies []*reply
	ended := false
	caller, _ := from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if answer, ok := ctx.Message().(*reply); ok {
			actors.Ask(ctx, r.kind.PID(key), wrapperspb.Int64(answer.sum), time.Minute, func(res any, err error) {
				_, answer.err = partition.Reply[*wrapperspb.Int64Value](res, err)
				answer.done = true
			})
		}
	}), "stream-"+key)
	var next func()
	next = func() {
		if !ended {
			replies = append(replies, &reply{sum: int64(len(replies) + 1)})
			from.System().Root.Send(caller, replies[len(replies)-1])
			w.After(5*time.Millisecond, next)
		}
	}
	next()
	return func() []*reply {
		ended = true
		answered(w, replies...)
		return replies
	}
}

// requireAtMostOnce compares the answers with what the actors of a key have received.
func (r *rooms) requireAtMostOnce(w *testkit.World, key string, replies []*reply) (failed int) {
	counts := map[int64]int{}
	for _, n := range r.handled[key] {
		counts[n]++
	}
	for _, answer := range replies {
		count := counts[answer.sum]
		ok := count == 1
		if answer.err != nil {
			failed++
			ok = count == 0 || count == 1 && errors.Is(answer.err, ringactor.ErrUnknownOutcome)
		}
		w.Require("ordinary: a request is delivered at most once", ok, "request %d was handled %d times: %v", answer.sum, count, answer.err)
	}
	w.Require("the last request is answered", replies[len(replies)-1].err == nil, "%v", replies[len(replies)-1].err)
	return failed
}

func (r *rooms) requireRisingTokens(w *testkit.World, key string, leaders int) {
	var tokens []uint64
	for _, id := range r.starts {
		if id.Key == key {
			tokens = append(tokens, id.Token)
		}
	}
	tokens = slices.Compact(tokens)
	w.Require("ordinary: tokens rise", slices.IsSorted(tokens) && len(tokens) >= leaders && tokens[0] > 0, "%v, want %d", tokens, leaders)
}

// The leadership is transferred, the leader stops in good order, and its replica moves away.
func TestScenarioOrdinaryHandOverLosesNothing(t *testing.T) {
	playRooms(t, testkit.Scenario{Nodes: 5}, nil, func(w *testkit.World, r *rooms, _ *testkit.Node) {
		move(w, r.kind, 1, 2, 3)
		from := w.Node(5)
		end := r.stream(w, from, "a")
		w.RunFor(time.Second)
		askPartition(w, "room", 0, &consensus.TransferLeadership{})
		w.RunFor(time.Second)
		leader := leaderOf(w, "room", 0)
		slow := send(w, from, r.kind, "slow", wrapperspb.String("hold"))
		w.RunFor(100 * time.Millisecond)
		leader.Leave(20 * time.Second)
		w.RunFor(time.Second)
		leader.System().Root.RequestWithCustomSender(r.kind.PID("b"), wrapperspb.Int64(4), r.held[0])
		w.RunFor(4 * time.Second)
		w.Require("the actors of a node that stops can ask others and answer", slow.sum == 4, "%+v", slow)
		leader.Restart()
		w.RunFor(2 * time.Second)
		stays := slices.DeleteFunc([]int{1, 2, 3, 4}, func(id int) bool { return id == leaderOf(w, "room", 0).ID() })
		move(w, r.kind, stays...)
		w.RunFor(time.Second)
		replies := end()
		w.Require("ordinary: a hand-over fails no request", r.requireAtMostOnce(w, "a", replies) == 0, "some failed")
		r.requireRisingTokens(w, "a", 4)
		w.Require("the earlier actors have stopped", r.running["a"] == 1, "%d run", r.running["a"])
	})
}

// An actor that doesn't answer is stopped two seconds after its node has lost the partition.
func TestScenarioOrdinaryGraceEnds(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		open := send(w, w.NodesWithout(leader)[0], r.kind, "a", wrapperspb.String("hold"))
		w.RunFor(time.Second)
		askPartition(w, "room", 0, &consensus.TransferLeadership{})
		w.RunFor(1900 * time.Millisecond)
		w.Require("only the busy actor is left", r.running["a"] == 1 && r.running["first"] == 0, "%v", r.running)
		w.RunFor(200 * time.Millisecond)
		w.Require("it is stopped", r.running["a"] == 0, "%v", r.running)
		addTo(w, leader, r.kind, "a", 1, 1)
		answered(w, open)
		w.Require("its caller doesn't know the outcome", errors.Is(open.err, ringactor.ErrUnknownOutcome), "%+v", open)
	})
}

// The answers of the leader get lost. First the link returns, then another node takes over.
func TestScenarioOrdinaryRequestIsNotRepeated(t *testing.T) {
	playRooms(t, testkit.Scenario{Nodes: 4}, nil, func(w *testkit.World, r *rooms, _ *testkit.Node) {
		move(w, r.kind, 1, 2, 3)
		from, leader := w.Node(4), leaderOf(w, "room", 0)
		end := r.stream(w, from, "a")
		w.RunFor(time.Second)
		w.Net().CutFor(leader.ID(), from.ID(), 2*time.Second)
		w.RunFor(4 * time.Second)
		for _, fail := range []func(){func() { leader.Crash(testkit.KeepPageCache) }, func() { w.Net().Isolate(leader.ID()) }} {
			leader = leaderOf(w, "room", 0)
			w.Net().Cut(leader.ID(), from.ID())
			w.RunFor(100 * time.Millisecond)
			fail()
			w.RunFor(3 * time.Second)
			w.Net().ClearFaults()
			leader.Restart()
			w.RunFor(3 * time.Second)
		}
		w.Require("some outcomes are unknown", r.requireAtMostOnce(w, "a", end()) > 0, "none is")
		r.requireRisingTokens(w, "a", 3)
	})
}

// An answer is on its way through another node while the direct link returns. It is sent only once.
func TestScenarioOrdinaryAnswerThroughAnEarlierRelay(t *testing.T) {
	playRooms(t, testkit.Scenario{Nodes: 4}, nil, func(w *testkit.World, r *rooms, _ *testkit.Node) {
		move(w, r.kind, 1, 2, 3)
		from, leader := w.Node(4), leaderOf(w, "room", 0)
		lead(w, w.NodesWithout(from, leader)[0])
		w.Net().Cut(from.ID(), leader.ID())
		open := send(w, from, r.kind, "a", wrapperspb.String("hold"))
		w.RunFor(2 * time.Second)
		w.Require("the request is relayed", len(r.held) == 1, "%+v", open)
		w.Net().ClearFaults()
		var releases []func()
		for _, relay := range w.NodesWithout(from, leader) {
			releases = append(releases, w.Net().Hold(relay.ID(), from.ID()))
		}
		leader.System().Root.Send(r.held[0], wrapperspb.Int64(4))
		addTo(w, from, r.kind, "b", 1, 1)
		for _, release := range releases {
			release()
		}
		answered(w, open)
		w.Require("the answer arrives", open.sum == 4, "%+v", open)
	})
}

// A router that has been idle doesn't send its next request to a leader that is gone.
func TestScenarioOrdinaryIdleRouterFindsTheNewLeader(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		from := w.NodesWithout(leader)[0]
		addTo(w, from, r.kind, "a", 1, 1)
		leader.Crash(testkit.LoseUnsynced)
		w.RunFor(1500 * time.Millisecond)
		addTo(w, from, r.kind, "a", 2, 2)
	})
}

// The server of the leader starts again while answers are lost, and must know what it has delivered.
func TestScenarioOrdinaryServerRestarts(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		from := w.NodesWithout(leader)[0]
		end := r.stream(w, from, "a")
		group := w.View().Table().Kind("room").Group(w.View().Table().KindPartition("room", 0)).Name()
		w.RunFor(time.Second)
		release := w.Net().Hold(leader.ID(), from.ID())
		w.RunFor(50 * time.Millisecond)
		leader.System().Root.Stop(leader.PID(actors.DurablePrefix + group))
		w.RunFor(2 * time.Second)
		release()
		w.RunFor(2 * time.Second)
		r.requireAtMostOnce(w, "a", end())
		r.requireRisingTokens(w, "a", 2)
	})
}

// One node runs the kind. The others have replicas, and only send.
func TestScenarioOrdinaryKindOnOneNode(t *testing.T) {
	onThird := func(id int) []ringactor.Kind { return make([]ringactor.Kind, id/3) }
	playRooms(t, testkit.Scenario{KindsOf: onThird}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		w.Require("it leads", leader.ID() == 3, "node %d does", leader.ID())
		leader.Crash(testkit.KeepPageCache)
		w.RunFor(2 * time.Second)
		lost := r.ask(w, w.Node(1), "a", "nil")
		w.Require("no node runs the kind", errors.Is(lost.err, ringactor.ErrUnavailable), "%+v", lost)
		leader.Restart()
		addTo(w, w.Node(2), r.kind, "first", 2, 2)
		r.requireRisingTokens(w, "first", 2)
	})
}
