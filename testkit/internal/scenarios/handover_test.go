//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// meters records what the actors of a kind do with numbered messages, which take time.
type meters struct {
	w          *testkit.World
	kind       ringactor.Kind
	perMessage time.Duration
	toStop     time.Duration

	sent    map[string]int64
	handled map[string][]int64
	owners  map[string]*meterRun // the last actor that has handled a message to the key
	runs    []*meterRun
	letters []*ringactor.DeadLetter
	events  []*actor.DeadLetterEvent
	// mayOverlap is set if the script freezes a node, or lets an actor take too long.
	mayOverlap bool
}

type meterRun struct {
	id     ringactor.Identity
	system *actor.ActorSystem
	reason ringactor.StopReason
	self   *actor.PID

	isStopping, stopped bool
}

func (m *meters) produce() actor.Actor {
	run := &meterRun{}
	sleep := func(d time.Duration) func(context.Context, ringactor.Node) error {
		return func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(context.WithoutCancel(ctx), d) }
	}
	return actor.ReceiveFunc(func(ctx actor.Context) {
		switch message := ctx.Message().(type) {
		case *actor.Started:
			run.id, run.system = ringactor.IdentityOf(ctx), ctx.ActorSystem()
			run.self = ctx.Self()
			m.runs = append(m.runs, run)
		case *actor.Stopping:
			run.reason = ringactor.StopReasonOf(ctx)
			run.isStopping = true
			save := sleep(m.toStop)
			ringactor.Await(ctx, func(ctx context.Context, n ringactor.Node) error {
				defer func() { run.stopped = true }()
				return save(ctx, n)
			}, nil)
		case *wrapperspb.StringValue:
			var key string
			var number int64
			_, _ = fmt.Sscan(message.GetValue(), &key, &number)
			if last := m.owners[key]; last != nil && last != run && !m.mayOverlap {
				m.w.Require("handover: actors don't overlap", last.stopped, "%+v runs beside %+v", run.id, last.id)
				m.w.Require("handover: tokens rise", run.id.Token > last.id.Token, "%+v after %+v", run.id, last.id)
			}
			m.owners[key] = run
			ringactor.Await(ctx, sleep(m.perMessage), func(error) {
				m.handled[key] = append(m.handled[key], number)
				if ctx.Sender() != nil {
					ctx.Respond(wrapperspb.Int64(number))
				}
			})
		}
	})
}

func (m *meters) next(key string) *wrapperspb.StringValue {
	m.sent[key]++
	return wrapperspb.String(fmt.Sprint(key, " ", m.sent[key]))
}

func (m *meters) tell(from *testkit.Node, key string, count int) {
	for range count {
		from.System().Root.Send(m.kind.PID(key), m.next(key))
	}
}

// ownerOf sends a first message to a key, and returns the node of its actor.
func (m *meters) ownerOf(key string) *testkit.Node {
	m.tell(m.w.Node(1), key, 1)
	m.requireAll(10 * time.Second)
	nodes := m.w.Nodes()
	at := slices.IndexFunc(nodes, func(n *testkit.Node) bool { return m.owners[key] != nil && n.System() == m.owners[key].system })
	return nodes[max(at, 0)]
}

// requireAll requires that each message is handled once, and in the order in which they were sent.
func (m *meters) requireAll(limit time.Duration) {
	m.w.RunUntil(func() bool {
		for key, count := range m.sent {
			if int64(len(m.handled[key])) < count {
				return len(m.letters) > 0
			}
		}
		return true
	}, limit)
	m.w.Require("handover: no message is lost", len(m.letters) == 0, "%d dead letters, such as %v", len(m.letters), append(m.letters, nil)[0])
	for key, count := range m.sent {
		got := m.handled[key]
		m.w.Require("handover: no message is lost", int64(len(got)) == count, "key %s got %d of %d", key, len(got), count)
		m.w.Require("handover: messages keep their order", slices.IsSorted(got), "key %s got %v", key, got)
	}
}

var meterKinds = []struct {
	name string
	make func(*actor.Props) ringactor.Kind
}{
	{"per partition", func(p *actor.Props) ringactor.Kind { return ringactor.PerPartition("meter", 1, p) }},
	{"by key", func(p *actor.Props) ringactor.Kind { return ringactor.Actors("meter", p, ringactor.Partitions(1)) }},
	{"singleton", func(p *actor.Props) ringactor.Kind { return ringactor.Singleton("meter", p) }},
}

func playMeters(t *testing.T, nodes int, kind func(*actor.Props) ringactor.Kind, script func(*testkit.World, *meters)) {
	t.Helper()
	m := &meters{}
	m.kind = kind(actor.PropsFromProducer(m.produce))
	s := testkit.Scenario{Nodes: nodes, Kinds: []ringactor.Kind{m.kind}, Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }}
	s.OnStart = func(_ *testkit.World, n *testkit.Node) {
		n.System().EventStream.Subscribe(func(event any) {
			switch event := event.(type) {
			case *ringactor.DeadLetter:
				m.letters = append(m.letters, event)
			case *actor.DeadLetterEvent:
				m.events = append(m.events, event)
			}
		})
	}
	play(t, s, func(w *testkit.World) {
		*m = meters{w: w, kind: m.kind, perMessage: 10 * time.Millisecond, sent: map[string]int64{}, handled: map[string][]int64{}, owners: map[string]*meterRun{}}
		w.RunFor(50 * time.Second) // until the leaders are balanced
		script(w, m)
	})
}

func eachMeterKind(t *testing.T, nodes int, options []ringactor.KindOption, script func(*testkit.World, *meters)) {
	for _, k := range meterKinds {
		t.Run(k.name, func(t *testing.T) {
			playMeters(t, nodes, func(p *actor.Props) ringactor.Kind { return k.make(p).With(options...) }, script)
		})
	}
}

// The backlog takes 30 s. The node that has sent it is gone, and newer messages come from another.
func TestScenarioHandoverOfABacklog(t *testing.T) {
	moves := []struct {
		name string
		do   func(*testkit.World, *testkit.Node)
	}{
		{"stop", func(_ *testkit.World, owner *testkit.Node) { owner.Leave(20 * time.Second) }},
		{"transfer", func(w *testkit.World, _ *testkit.Node) { askPartition(w, "meter", 0, &consensus.TransferLeadership{}) }},
		{"drain", func(w *testkit.World, owner *testkit.Node) {
			generation := w.View().Table().Node(owner.NodeID()).GetGeneration()
			proposeThrough(w, owner, &metadata.UpdateNode{NodeId: owner.NodeID(), Generation: generation, Drain: new(true)})
		}},
	}
	for _, move := range moves {
		t.Run(move.name, func(t *testing.T) {
			eachMeterKind(t, 4, nil, func(w *testkit.World, m *meters) {
				owner := m.ownerOf("a")
				first, others := m.owners["a"], w.NodesWithout(owner)
				m.tell(others[0], "a", 3000)
				w.RunFor(100 * time.Millisecond)
				others[0].Leave(20 * time.Second)
				w.RunUntil(func() bool { return !others[0].Up() }, 20*time.Second)
				others[0].Restart()
				w.RunFor(3 * time.Second)
				move.do(w, owner)
				for range 100 {
					m.tell(others[1], "a", 1)
					w.RunFor(50 * time.Millisecond)
				}
				m.requireAll(time.Minute)
				w.Require("the actor knows that it moves", first.reason == ringactor.StopMoving, "%+v", first)
				w.Require("the runtime's dead letters stay out of the app's stream", len(m.events) == 0, "%#v", append(m.events, nil)[0])
			})
		})
	}
}

func TestScenarioHandoverAnswersRequests(t *testing.T) {
	eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		from := w.NodesWithout(owner)[0]
		caller := w.ProbeOn(from, "caller")
		for range 500 {
			caller.Send(m.kind.PID("a"), m.next("a"))
		}
		w.RunFor(50 * time.Millisecond)
		owner.Leave(20 * time.Second)
		for number := range int64(500) {
			answer := testkit.ExpectMsg[*wrapperspb.Int64Value](caller, 5*time.Second)
			w.Require("handover: requests are answered", answer.GetValue() == number+2, "%v for %d", answer, number+2)
		}
	})
}

// The mailbox is nearly full, and as many messages again arrive while the actor saves for 15 s.
func TestScenarioHandoverWaitsForTheStopTimeout(t *testing.T) {
	options := []ringactor.KindOption{ringactor.StopTimeout(20 * time.Second), ringactor.MailboxLimit(400)}
	eachMeterKind(t, 3, options, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		from := w.NodesWithout(owner)[0]
		m.toStop = 15 * time.Second
		m.tell(from, "a", 399)
		w.RunFor(50 * time.Millisecond)
		owner.Leave(time.Minute)
		w.RunFor(time.Second)
		m.tell(from, "a", 400)
		patient, hasty := w.ProbeOn(from, "patient"), w.ProbeOn(from, "hasty")
		patient.Send(m.kind.PID("a"), m.next("a"))
		hasty.Send(m.kind.PID("a"), &ringactor.Call{Message: wrapperspb.String("a 0"), Timeout: 5 * time.Second})
		failure := testkit.ExpectMsg[*ringactor.Failed](hasty, 5*time.Second)
		w.Require("a request that expires has had no effect", failure.GetCode() == partition.CodeUnavailable, "%v", failure)
		testkit.ExpectMsg[*wrapperspb.Int64Value](patient, 30*time.Second)
		m.requireAll(time.Minute)
		m.toStop = 0
	})
}

func TestScenarioHandoverLeavesABlockedActorBehind(t *testing.T) {
	eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		from := w.NodesWithout(owner)[0]
		m.perMessage, m.mayOverlap = time.Hour, true
		from.System().Root.Send(m.kind.PID("a"), wrapperspb.String("blocks 0"))
		w.RunFor(time.Second)
		m.perMessage = time.Millisecond
		m.tell(from, "a", 100)
		w.RunFor(time.Second)
		owner.Leave(time.Minute)
		w.RunUntil(func() bool { return len(m.letters) > 0 }, 5*time.Second)
		isReported := len(m.letters) == 1 && errors.Is(m.letters[0].Err, ringactor.ErrUnknownOutcome)
		w.Require("the message that blocks is reported", isReported, "%v", m.letters)
		m.letters = nil
		m.requireAll(3 * time.Second)
		w.Require("the node stops", w.RunUntil(func() bool { return !owner.Up() }, 3*time.Second), "it still runs")
	})
}

func TestScenarioHandoverWithoutMessagesIsQuick(t *testing.T) {
	eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		owner.Leave(time.Minute)
		w.Require("the node stops within a second", w.RunUntil(func() bool { return !owner.Up() }, time.Second), "it still runs")
	})
}

// requireAccounted requires that each message to a key is handled or a dead letter, and that some are dead letters.
func (m *meters) requireAccounted(key string, why error) {
	seen := map[string]int{}
	for _, number := range m.handled[key] {
		seen[fmt.Sprint(key, " ", number)]++
	}
	for _, letter := range m.letters {
		message, _ := letter.Message.(*wrapperspb.StringValue)
		seen[message.GetValue()]++
		m.w.Require("a dead letter has its reason", errors.Is(letter.Err, why) && letter.Kind == "meter" && letter.Key == key, "%+v", letter)
	}
	ok := int64(len(seen)) == m.sent[key] && len(seen) == len(m.handled[key])+len(m.letters) && len(m.letters) > 0
	m.w.Require("handover: what is dropped is a dead letter", ok, "%d sent, %d handled, %d dead", m.sent[key], len(m.handled[key]), len(m.letters))
	m.w.Require("protoactor's subscribers see them too", len(m.events) == len(m.letters), "%d of %d", len(m.events), len(m.letters))
}

func TestScenarioHandoverWithoutASuccessor(t *testing.T) {
	eachMeterKind(t, 1, nil, func(w *testkit.World, m *meters) {
		only := m.ownerOf("a")
		m.tell(only, "a", 500)
		w.RunFor(50 * time.Millisecond)
		only.Leave(20 * time.Second)
		w.Require("the node stops", w.RunUntil(func() bool { return !only.Up() }, 4*time.Second), "it still runs")
		w.Require("the actor has gone on for two seconds", len(m.handled["a"]) > 150, "%d handled", len(m.handled["a"]))
		m.requireAccounted("a", ringactor.ErrUnavailable)
		only.Restart()
	})
}

func TestScenarioHandoverIsImpossibleAfterACut(t *testing.T) {
	eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		first := m.owners["a"]
		m.tell(w.NodesWithout(owner)[0], "a", 3000)
		w.RunFor(time.Second)
		isolateFor(w, owner, 15*time.Second)
		w.RunFor(20 * time.Second)
		w.Require("the actor knows that it was replaced", first.reason == ringactor.StopReplaced, "%+v", first)
		m.requireAccounted("a", ringactor.ErrUnavailable)
	})
}

// Each new leader gets an old question of an earlier one while it waits for its token.
func TestScenarioHandoverSurvivesALateQuestion(t *testing.T) {
	playMeters(t, 3, meterKinds[0].make, func(w *testkit.World, m *meters) {
		first := m.ownerOf("a")
		var question proto.Message
		armed, late := false, 0
		w.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			switch name := fmt.Sprintf("%T", e.Message); {
			case name == "*protocol.Inherit" && question == nil:
				question, _ = e.Message.(proto.Message)
			case name == "*ordinary.tokenAttempt" && armed:
				armed = false
				late++
				w.Node(e.Node).Request(e.Actor, question, time.Second, func(any, error) {})
			}
		})
		m.tell(first, "a", 100)
		w.RunFor(50 * time.Millisecond)
		askPartition(w, "meter", 0, &consensus.TransferLeadership{})
		m.requireAll(10 * time.Second)
		for _, to := range append(w.NodesWithout(first, m.ownerOf("a")), first) { // only the last has heard it before
			armed = true
			m.moveTo(to)
			w.RunFor(time.Second)
			w.Require("the new leader serves", m.ownerOf("a") == to, "node %d doesn't", to.ID())
		}
		w.Require("both have got the question", question != nil && late == 2, "%d got %v", late, question)
	})
}

// The metadata's leader is killed just when the handover is to be noted.
func TestScenarioHandoverOutlastsAnElection(t *testing.T) {
	playMeters(t, 3, meterKinds[1].make, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		others := w.NodesWithout(owner)
		if leader := w.AwaitLeader(time.Minute); leader != others[0] {
			_, _ = leader.Ask(metaActor, &consensus.TransferLeadership{ToReplica: others[0].Replica()}, 5*time.Second)
			w.RunFor(time.Second)
		}
		m.tell(others[1], "a", 1000)
		w.RunFor(50 * time.Millisecond)
		killed := false
		w.On(testkit.Match{Message: (*consensus.Propose)(nil), Node: owner.ID(), Actor: metaActor}, func(testkit.Event) {
			if !killed {
				killed = true
				others[0].Crash(testkit.KeepPageCache)
			}
		})
		m.moveTo(others[1])
		m.requireAll(time.Minute)
		w.Require("the partition has moved", killed && m.owners["a"].system == others[1].System(), "killed: %v", killed)
		others[0].Restart()
	})
}

// moveTo transfers the only partition to a node.
func (m *meters) moveTo(to *testkit.Node) {
	for _, r := range m.w.View().Table().KindPartition("meter", 0).GetReplicas() {
		if r.GetNodeId() == to.NodeID() {
			askPartition(m.w, "meter", 0, &consensus.TransferLeadership{ToReplica: r.GetReplica()})
		}
	}
}

// The owner is frozen just before its note of the handover leaves, so the next leader doesn't hear of its backlog. After
// the note has arrived, that leader is replaced too: by the third node, or by the first owner.
func TestScenarioHandoverThatIsAnnouncedTooLate(t *testing.T) {
	for name, returns := range map[string]bool{"third node": false, "first owner": true} {
		t.Run(name, func(t *testing.T) {
			eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
				owner := m.ownerOf("a")
				others := w.NodesWithout(owner)
				lead(w, others[0])
				m.mayOverlap = true
				m.tell(others[0], "a", 3000)
				w.RunFor(time.Second)
				frozen, backlog := false, m.sent["a"]
				w.On(testkit.Match{Message: (*consensus.Propose)(nil), Node: owner.ID(), Actor: metaActor}, func(testkit.Event) {
					if !frozen {
						frozen = true
						owner.Pause(4500 * time.Millisecond)
					}
				})
				owner.Request(m.group(), &consensus.TransferLeadership{}, time.Second, func(any, error) {})
				w.RunFor(time.Second)
				m.tell(others[0], "a", 10)
				w.RunFor(6 * time.Second)
				isNewer := func(number int64) bool { return number > backlog }
				w.Require("newer messages are handled", frozen && slices.ContainsFunc(m.handled["a"], isNewer), "none is")

				m.handled["a"] = nil
				m.tell(others[0], "a", 1)
				w.RunFor(time.Second)
				second := m.owners["a"]
				next := others[slices.IndexFunc(others, func(n *testkit.Node) bool { return n.System() != second.system })]
				if returns {
					next = owner
				}
				m.moveTo(next)
				m.tell(others[0], "a", 1)
				w.RunFor(40 * time.Second)
				got := m.handled["a"]
				w.Require("handover: messages keep their order", slices.IsSorted(got), "%v", got[:min(len(got), 5)])
				w.Require("the partition has moved again", len(got) == 2 && m.owners["a"] != second, "%v", got)
				w.Require("handover: what is dropped is a dead letter", len(m.letters) > 2000, "%d are", len(m.letters))
			})
		})
	}
}

func (m *meters) group() string {
	table := m.w.View().Table()
	return actors.RaftName(table.Kind("meter").Group(table.KindPartition("meter", 0)).Name())
}

// An actor hangs in Stopping, but its partition stays where it is.
func TestScenarioStopTimeoutHoldsWithoutAMove(t *testing.T) {
	script := func(stop func(*testkit.World, *meterRun)) func(*testkit.World, *meters) {
		return func(w *testkit.World, m *meters) {
			owner := m.ownerOf("a")
			first := m.owners["a"]
			m.toStop, m.mayOverlap = time.Hour, true
			stop(w, first)
			w.Require("the actor begins to stop", w.RunUntil(func() bool { return first.isStopping }, time.Minute), "it doesn't")
			m.toStop = 0
			w.RunFor(10 * time.Millisecond)
			m.tell(owner, "a", 10)
			w.RunFor(time.Second)
			w.Require("the actor has its time to stop", m.owners["a"] == first, "%+v runs", m.owners["a"].id)
			m.requireAll(5 * time.Second)
			next := m.owners["a"]
			w.Require("the actor that is left behind is fenced", next.id.Token > first.id.Token, "%+v after %+v", next.id, first.id)
		}
	}
	t.Run("idle", func(t *testing.T) {
		kind := func(p *actor.Props) ringactor.Kind {
			return meterKinds[1].make(p).With(ringactor.IdleTimeout(10 * time.Second))
		}
		playMeters(t, 3, kind, script(func(*testkit.World, *meterRun) {}))
	})
	t.Run("stopped by the app", func(t *testing.T) {
		eachMeterKind(t, 3, nil, script(func(_ *testkit.World, run *meterRun) { run.system.Root.Stop(run.self) }))
	})
}

func TestScenarioFloodGivesDeadLetters(t *testing.T) {
	playMeters(t, 3, meterKinds[0].make, func(w *testkit.World, m *meters) {
		from := w.NodesWithout(m.ownerOf("a"))[0]
		m.perMessage = time.Millisecond
		m.tell(from, "a", 30_000)
		w.RunFor(30 * time.Second)
		m.requireAccounted("a", ringactor.ErrBusy)
	})
}

func TestScenarioMistakesGiveDeadLetters(t *testing.T) {
	playMeters(t, 3, meterKinds[0].make, func(w *testkit.World, m *meters) {
		large := &actor.MessageEnvelope{Message: wrapperspb.Int64(1)}
		large.SetHeader("tenant", string(make([]byte, 64<<10)))
		spawnOn(w, w.Node(1), "sender", func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); ok {
				ctx.Send(m.kind.PID("a"), "no protobuf")
				ctx.Watch(m.kind.PID("a"))
				ctx.Poison(m.kind.PID("a"))
				ctx.Stop(m.kind.PID("a"))
				ctx.Send(m.kind.PID(ringactor.PartitionKey(1)), wrapperspb.Int64(1))
				ctx.Send(m.kind.PID("a"), large)
				ctx.Send(ringactor.Kind{Name: "missing"}.PID("a"), wrapperspb.Int64(1))
			}
			_, isTerminated := ctx.Message().(*actor.Terminated)
			w.Require("a key never ends", !isTerminated, "it has")
		})
		w.RunFor(time.Second)
		want := append(slices.Repeat([]error{ringactor.ErrInvalid}, 5), ringactor.ErrTooLarge, ringactor.ErrNotFound)
		ok := slices.EqualFunc(m.letters, want, func(letter *ringactor.DeadLetter, err error) bool { return errors.Is(letter.Err, err) })
		w.Require("each mistake is a dead letter", ok, "%d of %d", len(m.letters), len(want))
	})
}

func TestScenarioResizeKeepsMessages(t *testing.T) {
	kinds := map[string]func(*actor.Props) ringactor.Kind{
		"per partition": func(p *actor.Props) ringactor.Kind {
			return ringactor.PerPartition("meter", 12, p, ringactor.Resizable())
		},
		"by key": func(p *actor.Props) ringactor.Kind {
			return ringactor.Actors("meter", p, ringactor.Partitions(12), ringactor.Resizable())
		},
	}
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			playMeters(t, 5, kind, func(w *testkit.World, m *meters) {
				m.perMessage = 100 * time.Millisecond
				tellAll := func(count int) {
					for i := range 24 {
						m.tell(w.Node(1+i%5), fmt.Sprint("device-", i), count)
					}
				}
				for _, partitions := range []uint32{24, 6, 7} {
					tellAll(40)
					w.RunFor(100 * time.Millisecond)
					err := ringactor.Resize(t.Context(), w.Node(2), m.kind, partitions)
					w.Require("a kind is resized", err == nil && w.View().Table().Kind("meter") != nil, "%v", err)
					for range 10 {
						tellAll(1)
						w.RunFor(200 * time.Millisecond)
					}
				}
				m.requireAll(5 * time.Minute)
				w.RunFor(time.Minute)
				w.Require("the kind has its new size", w.View().Table().Kind("meter").GetPartitions() == 7, "%v", w.View().Table().Kind("meter"))
				for _, run := range m.runs {
					w.Require("only actors of the new partitions run", run.stopped || run.id.Partition < 7, "%+v", run)
				}
				for _, n := range w.Nodes() { // a program's number never resizes a kind
					n.Leave(20 * time.Second)
					w.RunUntil(func() bool { return !n.Up() }, 20*time.Second)
					n.Restart()
					w.RunFor(3 * time.Second)
				}
				tellAll(1)
				m.requireAll(time.Minute)
				w.Require("the size stays", w.View().Table().Kind("meter").GetPartitions() == 7, "%v", w.View().Table().Kind("meter"))
			})
		})
	}
}

// The node that stops has replicas of the new groups, which may elect it.
func TestScenarioResizeWhileANodeStops(t *testing.T) {
	kind := func(p *actor.Props) ringactor.Kind {
		return ringactor.PerPartition("meter", 3, p, ringactor.Resizable())
	}
	playMeters(t, 3, kind, func(w *testkit.World, m *meters) {
		for i := range 48 {
			m.tell(w.Node(2), fmt.Sprint("device-", i), 30)
		}
		w.RunFor(100 * time.Millisecond)
		left := false
		w.On(testkit.Match{Message: (*consensus.HostGroups)(nil)}, func(testkit.Event) {
			if !left && w.View().Table().Kind("meter").GetResizedAt() != 0 {
				left = true
				w.Node(1).Leave(time.Minute)
			}
		})
		err := ringactor.Resize(t.Context(), w.Node(2), m.kind, 24)
		m.requireAll(time.Minute)
		w.Require("the kind is resized, and the node stops", err == nil && left, "%v", err)
	})
}

func TestScenarioResizeNeedsTheOption(t *testing.T) {
	eachMeterKind(t, 3, nil, func(w *testkit.World, m *meters) {
		err := ringactor.Resize(t.Context(), w.Node(1), m.kind, 2)
		w.Require("a kind without the option isn't resized", errors.Is(err, ringactor.ErrInvalid), "%v", err)
		err = ringactor.Resize(t.Context(), w.Node(1), ringactor.Kind{Name: "missing"}, 2)
		w.Require("a missing kind isn't resized", errors.Is(err, ringactor.ErrNotFound), "%v", err)
	})
}

// The nodes are killed, so no handover tells the metadata of the program without the option.
func TestScenarioResizeIsRefusedAfterARollback(t *testing.T) {
	plain := ringactor.Actors("meter", actor.PropsFromFunc(func(actor.Context) {}), ringactor.Partitions(2))
	kind := plain.With(ringactor.Resizable())
	s := testkit.Scenario{Nodes: 3, KindsOf: func(int) []ringactor.Kind { return []ringactor.Kind{kind} }}
	play(t, s, func(w *testkit.World) {
		defer func() { kind = plain.With(ringactor.Resizable()) }() // for the next seed
		w.RunFor(50 * time.Second)
		resizable := w.View().Table().KindPartition("meter", 0).GetResizable()
		w.Require("the first program is resizable", resizable, "it isn't")
		kind = plain
		for _, n := range w.Nodes() {
			n.Crash(testkit.KeepPageCache)
		}
		for _, n := range w.Nodes() {
			n.Restart()
		}
		w.RunFor(10 * time.Second)
		err := ringactor.Resize(t.Context(), w.Node(1), plain, 4)
		w.Require("a kind without the option isn't resized", errors.Is(err, ringactor.ErrInvalid), "%v", err)
	})
}
