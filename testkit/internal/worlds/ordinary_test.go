package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestOrdinary sends numbered messages to ordinary actors and to a subject, under all faults.
func TestOrdinary(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varyOrdinary, Parallel: true}) }

func varyOrdinary(r *rand.Rand, s *testkit.Scenario) {
	testkit.VaryCluster(r, s)
	s.Nodes, s.For = 3+r.IntN(2), 10*time.Second
	s.Disk.File, s.Workload, s.Limits.MetadataReplicas = false, testkit.Workload{}, 0
	if r.IntN(2) == 0 {
		s.Chaos = testkit.Plan{Transfer: time.Second, Pause: 3 * time.Second, Cut: 2 * time.Second, Partition: 5 * time.Second}
	}
	o := &ordinaryLoad{handled: map[int64]bool{}, refused: map[int64]bool{}, lastServed: map[*node.Node]time.Duration{}}
	o.kind = ringactor.Actors("numbers", actor.PropsFromProducer(func() actor.Actor { return &numberTaker{load: o, last: map[int64]int64{}} }),
		ringactor.Partitions(uint32(1+r.IntN(2))), ringactor.IdleTimeout(time.Second), ringactor.MailboxLimit(2+r.IntN(20)))
	s.Kinds, s.Setup, s.Serve = []ringactor.Kind{o.kind}, o.setup, o.serve
}

// ordinaryLoad has a sender in each process. A number is that of its sender times senderStep, plus a
// count.
type ordinaryLoad struct {
	*testkit.World
	kind             ringactor.Kind
	rand             *rand.Rand
	senders          int64
	handled, refused map[int64]bool
	lastServed       map[*node.Node]time.Duration // when a request began that was answered
	over             bool
}

const senderStep = 1_000_000

// numberTaker answers with the number, at once, later, or before it stops.
type numberTaker struct {
	load *ordinaryLoad
	last map[int64]int64 // by sender; negative ones are those of the subject
}

func (a *numberTaker) Receive(ctx actor.Context) {
	o := a.load
	if _, started := ctx.Message().(*actor.Started); started {
		_ = ringactor.Subscribe(ctx, "all") // the node may be stopping
	}
	m, ok := ctx.Message().(*wrapperspb.Int64Value)
	if !ok {
		return
	}
	number, sender := m.GetValue(), m.GetValue()/senderStep
	if ringactor.SubjectOf(ctx) != "" {
		o.Require("pubsub: at most once, in order", number > a.last[-sender], "%d after %d", number, a.last[-sender])
		a.last[-sender] = number
		return
	}
	o.Require("ordinary: a request is delivered at most once", !o.handled[number], "%d comes again", number)
	o.Require("ordinary: a failure means no effect", !o.refused[number], "%d is handled after it has failed", number)
	o.Require("ordinary: messages keep their order", number > a.last[sender], "%d after %d", number, a.last[sender])
	o.handled[number], a.last[sender] = true, number
	switch system, to := ctx.ActorSystem(), ctx.Sender(); {
	case to == nil:
	case o.rand.IntN(10) == 0:
		o.After(time.Duration(o.rand.IntN(300))*time.Millisecond, func() { system.Root.Send(to, m) })
	default:
		ctx.Respond(m)
	}
	if o.rand.IntN(20) == 0 {
		ctx.Stop(ctx.Self())
	}
}

func (o *ordinaryLoad) setup(w *testkit.World) {
	o.World, o.rand = w, w.Rand("ordinary")
	var healed time.Duration
	w.Eventually("ordinary: every node is served again", 2*time.Minute, func(v testkit.View) error {
		if healed == 0 {
			healed = w.Now()
		}
		for _, n := range v.Nodes() {
			if n.Up() && o.lastServed[n.Running()] < healed {
				return fmt.Errorf("node %d is not", n.ID())
			}
		}
		o.over = true
		return nil
	})
}

func (o *ordinaryLoad) serve(ctx context.Context, n *node.Node) error {
	o.senders++
	number := o.senders * senderStep
	next := func() *wrapperspb.Int64Value {
		number++
		return wrapperspb.Int64(number)
	}
	for !o.over && testkit.Sleep(ctx, time.Duration(o.rand.IntN(40))*time.Millisecond) == nil {
		key := fmt.Sprint(o.rand.IntN(1 + o.rand.IntN(30)))
		for range o.rand.IntN(4) {
			n.System().Root.Send(o.kind.PID(key), next())
		}
		_ = ringactor.Publish(n.System(), "all", next()) // the node may be stopping
		m, began := next(), o.Now()
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, o.kind, key, m)
		o.Sometimes("an ordinary request has an unknown outcome", errors.Is(err, ringactor.ErrUnknownOutcome))
		switch {
		case err == nil:
			o.Require("ordinary: the answer is the actor's", answer.GetValue() == m.Value, "%d got %v", m.Value, answer)
			o.lastServed[n] = began
		case !errors.Is(err, ringactor.ErrUnknownOutcome):
			o.Require("ordinary: a failure means no effect", !o.handled[m.Value], "%d was handled: %v", m.Value, err)
			o.refused[m.Value] = true
		}
	}
	return nil
}
