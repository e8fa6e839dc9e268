package worlds_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The invariants of errands.
const (
	errandsOnce = "errands: a call has one answer or one failure"
	errandsEnd  = "errands: all calls end"
)

const errandKeys = 6

// errands is a workload in which the keys of one kind call those of another, while the first one
// splits and an operator deletes the second one and creates it again.
//
// The state of a caller lists what it has committed: "c7" for its call 7, "a7" for the answer and
// "f7" for a Failure.
type errands struct {
	w      *testkit.World
	rand   *rand.Rand
	caller ringactor.Kind
	callee ringactor.Kind

	calls     int64
	withdrawn bool           // nodes that start don't run the callee
	deletedID uint64         // of the callee, once the operator has begun to delete it
	failed    bool           // a caller has had a turn for a Failure
	returned  bool           // nodes get the callee again
	taken     map[int64]bool // calls that have reached the callee before it was deleted
}

// addErrands adds the workload to a scenario.
func addErrands(s *testkit.Scenario) {
	e := &errands{taken: map[int64]bool{}}
	e.caller = ringactor.Durable("errand", e.call, ringactor.Partitions(1))
	e.callee = ringactor.Durable("runner", e.answer, ringactor.Partitions(1))
	kindsOf, setup := s.KindsOf, s.Setup
	s.KindsOf = func(id int) (kinds []ringactor.Kind) {
		if kindsOf != nil {
			kinds = kindsOf(id)
		}
		if e.withdrawn {
			return append(kinds, e.caller)
		}
		return append(kinds, e.caller, e.callee)
	}
	length := s.For
	s.Setup = func(w *testkit.World) {
		e.w, e.rand = w, w.SeededRand("errands")
		e.orderLater(length)
		w.After(e.within(length/2), func() { e.withdraw(length) })
		w.Eventually(errandsEnd, 5*time.Minute, e.settled())
		if setup != nil {
			setup(w)
		}
	}
}

func (e *errands) call(t *ringactor.Turn, log *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
	note := func(what string, number int64) { log.Value += fmt.Sprint(what, number, " ") }
	switch m := message.(type) {
	case *wrapperspb.UInt64Value:
		number := int64(m.GetValue())
		t.Call(e.callee.Name, strconv.FormatInt(number%errandKeys, 10), wrapperspb.Int64(number))
		note("c", number)
	case *wrapperspb.Int64Value:
		note("a", m.GetValue())
	case *ringactor.Failure:
		note("f", m.Message.(*wrapperspb.Int64Value).GetValue())
		e.failed = true
	}
	return log, nil
}

func (e *errands) answer(t *ringactor.Turn, count *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	call, isCall := message.(*wrapperspb.Int64Value)
	if !isCall { // the check of a broken link asks every kind
		return count, nil
	}
	count.Value++
	if number := call.GetValue(); !e.returned {
		e.taken[number] = true
		if number%2 == 1 {
			t.Defer() // only the deletion ends it
		}
	}
	return message, nil
}

func (e *errands) within(d time.Duration) time.Duration {
	return time.Duration(e.rand.Int64N(int64(d)))
}

func (e *errands) anyNode() *testkit.Node { return e.w.Nodes()[e.rand.IntN(len(e.w.Nodes()))] }

// ask sends a message to a caller through any node. then gets the caller's state.
func (e *errands) ask(key int, message proto.Message, then func(log string)) {
	n := e.anyNode()
	if !n.Up() || n.Paused() {
		return
	}
	_, _ = n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) { // it fails only on a node that stops
		if _, started := ctx.Message().(*actor.Started); !started {
			return
		}
		actors.Ask(ctx, e.caller.PID(strconv.Itoa(key)), message, time.Minute, func(res any, err error) {
			if log, err := partition.Reply[*wrapperspb.StringValue](res, err); err == nil {
				then(log.GetValue())
			}
			ctx.Stop(ctx.Self())
		})
	}), "errand"+n.System().ProcessRegistry.NextId())
}

func (e *errands) order() {
	e.calls++
	e.ask(e.rand.IntN(errandKeys), wrapperspb.UInt64(uint64(e.calls)), func(string) {})
}

func (e *errands) orderLater(until time.Duration) {
	if e.w.Now() < until {
		e.w.After(e.within(time.Second), func() {
			e.order()
			e.orderLater(until)
		})
	}
}

func (e *errands) propose(command proto.Message) {
	e.anyNode().Request(metaActor, consensus.NewPropose(command), time.Second, func(any, error) {})
}

// repeat calls step twice a second until it returns true.
func (e *errands) repeat(step func() bool) {
	if !step() {
		e.w.After(500*time.Millisecond, func() { e.repeat(step) })
	}
}

// restartAll restarts one node after the other, unless a fault does so first.
func (e *errands) restartAll() {
	for i, n := range e.w.Nodes() {
		system := n.System()
		e.w.After(time.Duration(i)*400*time.Millisecond, func() {
			if n.Up() && n.System() == system {
				n.Restart()
			}
		})
	}
}

// withdraw takes the callee from all nodes, and deletes it. Calls go on meanwhile.
func (e *errands) withdraw(length time.Duration) {
	e.repeat(func() bool {
		table := e.w.View().Table()
		kind := table.Kind(e.callee.Name)
		switch {
		case e.deletedID == 0 && kind != nil:
			e.deletedID, e.withdrawn = kind.GetId(), true
			e.restartAll()
		case e.deletedID == 0:
		case kind == nil:
			e.awaitReturn(length)
			return true
		case !slices.ContainsFunc(slices.Collect(table.Nodes()), func(n *metadata.Node) bool { return slices.Contains(n.GetKinds(), kind.GetName()) }):
			e.order()
			e.propose(&metadata.DeleteKind{Name: kind.GetName(), Id: kind.GetId()})
		}
		return false
	})
}

// awaitReturn splits the callers while their calls wait. Then the nodes get the callee again: soon,
// or when the first partition has given up its calls and the others may still wait.
func (e *errands) awaitReturn(length time.Duration) {
	for range 2 + e.rand.IntN(2) {
		e.w.After(e.within(length), e.split)
	}
	latest := e.w.Now() + 2*time.Minute
	if e.rand.IntN(4) == 0 {
		latest = e.w.Now() + e.within(length)
	}
	e.repeat(func() bool {
		if !e.failed && e.w.Now() < latest {
			return false
		}
		e.withdrawn, e.returned = false, true
		e.restartAll()
		e.orderLater(e.w.Now() + 3*time.Second)
		return true
	})
}

func (e *errands) split() {
	table := e.w.View().Table()
	ready := slices.DeleteFunc(slices.Collect(table.KindPartitionsOf(e.caller.Name)), func(p *metadata.KindPartition) bool { return table.CanSplit(p) != nil })
	if len(ready) > 0 {
		p, kind := ready[e.rand.IntN(len(ready))], table.Kind(e.caller.Name)
		e.propose(&metadata.BeginSplit{Kind: kind.GetName(), Id: kind.GetId(), Partition: p.GetPartition(), Child: kind.Child(p), Reason: "errands"})
	}
}

// settled returns a check that holds once the callee is back, and all callers have been without open
// calls for long enough that a second outcome would have come.
func (e *errands) settled() func(testkit.View) error {
	const quietRounds = 16
	waits, began := errors.New("the callee is not back"), false
	var quiet [errandKeys]int // by key: the last reads that have shown no open call
	poll := func() bool {
		if kind := e.w.View().Table().Kind(e.callee.Name); !e.returned || kind.GetId() <= e.deletedID {
			return false
		}
		if slices.Min(quiet[:]) >= quietRounds {
			waits = nil
			return true
		}
		for key := range errandKeys {
			e.ask(key, &emptypb.Empty{}, func(log string) {
				quiet[key]++
				if open := e.check(key, log); open != "" && waits != nil {
					quiet[key], waits = 0, fmt.Errorf("call %s of key %d is open: %s", open, key, log)
				}
			})
		}
		return false
	}
	return func(testkit.View) error {
		if !began {
			began = true
			e.repeat(poll)
		}
		return waits
	}
}

// check looks at the state of a caller, and returns a call that is open. The Failure of one that the
// deleted kind has taken lacks its number, so those can only be counted.
func (e *errands) check(key int, log string) (open string) {
	entries := strings.Fields(log)
	var taken []string // and without an outcome that names them
	for _, entry := range entries {
		call, ok := strings.CutPrefix(entry, "c")
		if !ok {
			continue
		}
		number, _ := strconv.ParseInt(call, 10, 64) // the handler has written it
		outcomes := slices.DeleteFunc(slices.Clone(entries), func(o string) bool { return o != "a"+call && o != "f"+call })
		switch {
		case len(outcomes) > 1:
			e.w.Fail(errandsOnce, "call %s of key %d has ended with %v: %s", call, key, outcomes, log)
		case len(outcomes) == 0 && !e.taken[number]:
			open = call
		case len(outcomes) == 0:
			taken = append(taken, call)
		}
	}
	switch unnamed := strings.Count(log, "f0 "); {
	case unnamed > len(taken):
		e.w.Fail(errandsOnce, "key %d has %d Failures for the calls %v: %s", key, unnamed, taken, log)
	case unnamed < len(taken):
		open = cmp.Or(open, taken[unnamed])
	}
	return open
}
