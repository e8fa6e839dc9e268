//go:build long

package scenarios_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// listener is an actor that subscribes to subjects.
type listener struct {
	pid        *actor.PID
	subscribed int
	numbers    map[string][]int64 // by subject
	others     int
}

// unsubscribe is the message that makes a listener end a subscription.
type unsubscribe string

func listen(w *testkit.World, n *testkit.Node, subjects ...string) *listener {
	l := &listener{numbers: map[string][]int64{}}
	l.pid, _ = n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			for _, subject := range subjects {
				err := ringactor.Subscribe(ctx, subject)
				w.Require("the subscription is accepted", err == nil, "%v", err)
			}
		case unsubscribe:
			ringactor.Unsubscribe(ctx, string(m))
		case *ringactor.Subscribed:
			l.subscribed++
		case *wrapperspb.Int64Value:
			l.numbers[ringactor.SubjectOf(ctx)] = append(l.numbers[ringactor.SubjectOf(ctx)], m.Value)
		case *wrapperspb.BytesValue:
			l.others++
		}
	}), "listener"+n.System().ProcessRegistry.NextId())
	w.Await("the subscriptions are confirmed", 3*time.Second, func(testkit.View) error {
		if l.subscribed < len(subjects) {
			return fmt.Errorf("%d of %d are", l.subscribed, len(subjects))
		}
		return nil
	})
	return l
}

func publish(w *testkit.World, n *testkit.Node, subject string, number int64) {
	err := ringactor.Publish(n.System(), subject, wrapperspb.Int64(number))
	w.Require("the message is published", err == nil, "%v", err)
}

// countCopies counts, by node, the published messages that arrive from other nodes.
func countCopies(w *testkit.World) map[int]int {
	copies := map[int]int{}
	w.On(testkit.Match{Kind: "turn", Actor: actors.NameRouter}, func(e testkit.Event) {
		if m, ok := e.Message.(proto.Message); ok {
			if field := m.ProtoReflect().Descriptor().Fields().ByName("publications"); field != nil {
				copies[e.Node] += m.ProtoReflect().Get(field).List().Len()
			}
		}
	})
	return copies
}

func TestScenarioPublishSendsOneCopyToANode(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		copies := countCopies(w)
		local, first, second := listen(w, w.Node(1), "a"), listen(w, w.Node(2), "a", "b", "a"), listen(w, w.Node(2), "a")
		var want []int64
		for i := range int64(100) {
			publish(w, w.Node(1), "a", i)
			publish(w, w.Node(1), "nobody", i)
			want = append(want, i)
		}
		publish(w, w.Node(3), "b", 7)
		w.RunFor(time.Second)
		for _, l := range []*listener{local, first, second} {
			w.Require("pubsub: all arrive, in order", slices.Equal(l.numbers["a"], want), "%v", l.numbers)
		}
		w.Require("subjects are apart", len(first.numbers["b"]) == 1 && len(second.numbers) == 1, "%v, %v", first.numbers, second.numbers)
		w.Require("pubsub: one copy for each node that wants it", copies[2] == 101 && len(copies) == 1, "%v", copies)

		w.Node(2).System().Root.Send(first.pid, unsubscribe("a"))
		w.Node(2).System().Root.Stop(second.pid)
		w.RunFor(time.Second)
		publish(w, w.Node(1), "a", 100)
		w.RunFor(time.Second)
		w.Require("pubsub: subscriptions end", copies[2] == 101 && len(local.numbers["a"]) == 101, "%v, %v", copies, local.numbers)

		system := w.Node(1).System()
		for want, err := range map[error]error{
			ringactor.ErrInvalid:  ringactor.Publish(system, strings.Repeat("a", 257), wrapperspb.Int64(1)),
			ringactor.ErrTooLarge: ringactor.Publish(system, "a", wrapperspb.Bytes(make([]byte, 1<<20))),
		} {
			w.Require("bad input is refused", errors.Is(err, want), "%v, want %v", err, want)
		}
	})
}

// Links fail and a publisher starts again, while subscriptions change.
func TestScenarioPublishKeepsOrderUnderFaults(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		l := listen(w, w.Node(3), "1", "2")
		number := int64(0)
		publishFor := func(d time.Duration) {
			for end := w.Now() + d; w.Now() < end && w.Failure() == nil; w.RunFor(20 * time.Millisecond) {
				number++
				publish(w, w.Node(1), "1", number)
				publish(w, w.Node(2), "2", number)
			}
		}
		w.Net().Flap(1, 3, 700*time.Millisecond, 5*time.Second)
		publishFor(6 * time.Second)
		w.Net().Isolate(3)
		late := listen(w, w.Node(3), "2")
		publishFor(20 * time.Second) // it is declared dead
		w.Net().ClearFaults()
		w.Node(1).Restart()
		w.RunFor(time.Second)
		publishFor(20 * time.Second)
		w.RunFor(time.Second)
		for _, got := range [][]int64{l.numbers["1"], l.numbers["2"], late.numbers["2"]} {
			once := len(slices.Compact(slices.Clone(got))) == len(got)
			w.Require("pubsub: at most once, in order", once && slices.IsSorted(got), "%v", got)
			w.Require("pubsub: it goes on after the faults", slices.Contains(got, number), "%v lacks %d", got, number)
		}
	})
}

func TestScenarioPublishIsBounded(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		from := w.Node(1)
		letters := lettersOn(from)
		slow, quick := listen(w, from, "small"), listen(w, from, "small")
		process, _ := from.System().ProcessRegistry.Get(slow.pid)
		process.SendSystemMessage(slow.pid, &actor.SuspendMailbox{})
		for i := range int64(10_500) {
			if publish(w, from, "small", i); i%1000 == 0 {
				w.RunFor(time.Millisecond)
			}
		}
		w.RunFor(time.Second)
		process.SendSystemMessage(slow.pid, &actor.ResumeMailbox{})
		w.RunFor(time.Second)
		w.Require("pubsub: a slow subscriber loses only its own", len(slow.numbers["small"]) == 10_000 && len(quick.numbers["small"]) == 10_500,
			"%d and %d", len(slow.numbers["small"]), len(quick.numbers["small"]))
		letters.require(w, "small", ringactor.ErrBusy, 500)

		far, large := listen(w, w.Node(2), "large"), wrapperspb.Bytes(make([]byte, 1<<20-200))
		release := w.Net().Hold(2, 1)
		var accepted []int
		for range 2 {
			count := 0
			for ringactor.Publish(from.System(), "large", large) == nil {
				count++
			}
			accepted = append(accepted, count)
			w.RunFor(10 * time.Millisecond)
		}
		release()
		w.RunFor(3 * time.Second)
		w.Require("pubsub: buffers are bounded", slices.Equal(accepted, []int{16, 16}) && far.others > 16 && far.others <= 18, "%v were accepted, %d arrived", accepted, far.others)
		letters.require(w, "large", ringactor.ErrBusy, 32-far.others)
	})
}

// deadLetters has what a node has published on its event stream.
type deadLetters struct {
	all    []*ringactor.DeadLetter
	events int
}

func lettersOn(n *testkit.Node) *deadLetters {
	letters := &deadLetters{}
	n.System().EventStream.Subscribe(func(event any) {
		switch event := event.(type) {
		case *ringactor.DeadLetter:
			letters.all = append(letters.all, event)
		case *actor.DeadLetterEvent:
			letters.events++
		}
	})
	return letters
}

func (d *deadLetters) require(w *testkit.World, subject string, why error, want int) {
	count := 0
	for _, letter := range d.all {
		if letter.Subject == subject && errors.Is(letter.Err, why) && letter.Message != nil {
			count++
		}
	}
	w.Require("pubsub: what is dropped is a dead letter", count == want, "%d of %d to %s with %v", count, want, subject, why)
	w.Require("protoactor's subscribers see them too", d.events == len(d.all), "%d of %d", d.events, len(d.all))
}

// The first message is on its way to a node that has failed, and nine wait behind it when one of the two nodes is gone.
func TestScenarioPublishReportsWhatWaitsForANode(t *testing.T) {
	for name, stops := range map[string]bool{"the subscriber's node dies": false, "the publisher's node stops": true} {
		t.Run(name, func(t *testing.T) {
			play(t, testkit.Scenario{}, func(w *testkit.World) {
				formed(w)
				from, to := w.Node(1), w.Node(2)
				lead(w, w.Node(3))
				listen(w, to, "a")
				letters := lettersOn(from)
				to.Pause(30 * time.Second)
				for i := range int64(10) {
					publish(w, from, "a", i)
				}
				if stops {
					w.RunFor(10 * time.Millisecond)
					from.System().Root.Stop(from.System().NewLocalPID(actors.NameNode))
				}
				w.RunFor(20 * time.Second)
				w.Require("pubsub: what is dropped is a dead letter", len(letters.all) == 10, "%d of 10 are", len(letters.all))
				isUnknown := func(l *ringactor.DeadLetter) bool { return errors.Is(l.Err, ringactor.ErrUnknownOutcome) }
				w.Require("the first may have arrived", slices.ContainsFunc(letters.all, isUnknown), "%+v", letters.all)
				from.Restart()
			})
		})
	}
}
