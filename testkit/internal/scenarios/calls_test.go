//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const latin1 = "caf\xe9"

// callSums adds numbers. Any other message adds 1, and is its own answer.
var callSums = ringactor.Durable("sums", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
	if n, ok := m.(*wrapperspb.Int64Value); ok {
		sum.Value += n.GetValue()
		return sum, nil
	}
	sum.Value++
	return m, nil
}, ringactor.Partitions(1))

// oddMachine is a counter that answers texts with values that are hard to send.
type oddMachine struct{ consensus.Machine }

var oddMachines = ringactor.Machine("odd", func() consensus.Machine { return oddMachine{&stage.Counter{}} })

func (m oddMachine) Apply(e consensus.Entry) (proto.Message, error) {
	if _, ok := e.Command.(*wrapperspb.StringValue); ok {
		return m.Query(e.Command)
	}
	return m.Machine.Apply(e)
}

func (m oddMachine) Query(q proto.Message) (proto.Message, error) {
	text, _ := q.(*wrapperspb.StringValue)
	switch text.GetValue() {
	case "error":
		return nil, ringactor.Refuse(latin1, "no %s", latin1)
	case "long error":
		return nil, errors.New(strings.Repeat("x", 5<<20))
	case "result":
		return wrapperspb.String(latin1), nil
	case "long result":
		return wrapperspb.Bytes(make([]byte, 5<<20)), nil
	}
	return m.Machine.Query(q)
}

// beginCall runs a call that waits. The returned function runs the world until it has ended.
func beginCall[T proto.Message](w *testkit.World, call func() (T, error)) func() (T, error) {
	var answer T
	done := make(chan error, 1)
	go func() {
		var err error
		answer, err = call()
		done <- err
	}()
	w.RunFor(time.Microsecond)
	return func() (T, error) {
		for len(done) == 0 && w.Failure() == nil {
			w.RunFor(10 * time.Millisecond)
		}
		if len(done) == 0 {
			var none T
			return none, errors.New("the world has failed")
		}
		err := <-done
		return answer, err
	}
}

func beginSum(ctx context.Context, w *testkit.World, from *testkit.Node, key string, m proto.Message) func() (*wrapperspb.Int64Value, error) {
	n := from.Running()
	return beginCall(w, func() (*wrapperspb.Int64Value, error) {
		return ringactor.Request[*wrapperspb.Int64Value](ctx, n, callSums, key, m)
	})
}

func TestScenarioErrorsOfRequests(t *testing.T) {
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{callSums}, Bubble: true}, func(w *testkit.World) {
		first := formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(callSums, w.Nodes()...))
		leader := leaderOf(w, callSums.Name, 0)
		from := w.NodesWithout(leader, first)[0]
		ctx, one := context.Background(), wrapperspb.Int64(1)
		// expect checks the errors of a call, and the sum of the key "a" after it.
		expect := func(name string, end func() (*wrapperspb.Int64Value, error), wantSum int64, want ...error) {
			_, err := end()
			for _, want := range want {
				w.Require("the error is right", errors.Is(err, want), "%s: got %v, want %v", name, err, want)
			}
			sum, err := beginSum(ctx, w, leader, "a", wrapperspb.Int64(0))()
			w.Require("the effect is as told", err == nil && sum.GetValue() == wantSum, "%s: got %v, %v, want %d", name, sum, err, wantSum)
		}

		w.Net().Isolate(from.ID())
		w.RunFor(time.Second)
		short, stop := context.WithTimeout(ctx, time.Second)
		defer stop()
		expect("timeout", beginSum(short, w, from, "a", one), 0, partition.ErrUnavailable, context.DeadlineExceeded)
		cancelled, cancel := context.WithCancel(ctx)
		end := beginSum(cancelled, w, from, "a", one)
		cancel()
		expect("cancelled while it waits", end, 0, context.Canceled)
		w.Net().ClearFaults()
		expect("after the cancelled one", beginSum(ctx, w, from, "a", one), 1, nil)
		expect("cancelled before", beginSum(cancelled, w, from, "a", one), 1, partition.ErrUnavailable, context.Canceled)

		expect("key not UTF-8", beginSum(ctx, w, from, latin1, one), 1, partition.ErrInvalid)
		expect("longest key", beginSum(ctx, w, from, strings.Repeat("\x00", 1024), one), 1, nil)
		expect("key too long", beginSum(ctx, w, from, strings.Repeat("x", 1025), one), 1, partition.ErrInvalid)
		expect("no message", beginSum(ctx, w, from, "a", nil), 1, partition.ErrInvalid)
		expect("other type", beginSum(ctx, w, from, "a", wrapperspb.Bool(true)), 2, partition.ErrUnknownOutcome)
		expect("failure as answer", beginSum(ctx, w, from, "a", &partition.Failed{Code: partition.CodeBusy}), 3, partition.ErrUnknownOutcome)
		for range 2 {
			expect("longest binary id", beginCall(w, func() (*wrapperspb.Int64Value, error) {
				return ringactor.Request[*wrapperspb.Int64Value](ctx, from.Running(), callSums, "a", one, ringactor.WithRequestID(strings.Repeat(latin1, 16)))
			}), 4, nil)
		}

		leader.Pause(140 * time.Millisecond)
		end = beginSum(ctx, w, from, "a", one)
		from.Leave(time.Minute)
		expect("shutdown", end, 5, nil)
	})
}

// Whatever a state machine returns, its caller is told in time, and the group goes on.
func TestScenarioOddValuesOfAMachine(t *testing.T) {
	for text, want := range map[string]struct{ apply, read error }{
		"error":       {partition.ErrRefused, partition.ErrRefused},
		"long error":  {partition.ErrRefused, partition.ErrRefused},
		"result":      {partition.ErrUnknownOutcome, partition.ErrRefused},
		"long result": {partition.ErrUnknownOutcome, partition.ErrTooLarge},
	} {
		t.Run(text, func(t *testing.T) {
			play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{oddMachines}, Bubble: true}, func(w *testkit.World) {
				formed(w)
				w.Await("the kind is placed", 30*time.Second, placed(oddMachines, w.Nodes()...))
				from := withoutReplica(w, oddMachines).Running()
				_, err := beginCall(w, func() (proto.Message, error) {
					return ringactor.Apply[proto.Message](context.Background(), from, oddMachines, latin1, wrapperspb.String(text))
				})()
				w.Require("Apply tells", errors.Is(err, want.apply) && !errors.Is(err, context.DeadlineExceeded), "%.200s", fmt.Sprint(err))
				_, err = beginCall(w, func() (proto.Message, error) {
					return ringactor.Read[proto.Message](context.Background(), from, oddMachines, "", wrapperspb.String(text))
				})()
				w.Require("Read tells", errors.Is(err, want.read), "%.200s", fmt.Sprint(err))
				_, err = beginCall(w, func() (*wrapperspb.BoolValue, error) {
					return ringactor.Apply[*wrapperspb.BoolValue](context.Background(), from, oddMachines, "", wrapperspb.Int64(1))
				})()
				w.Require("a wrong type denies no effect", errors.Is(err, partition.ErrUnknownOutcome) && !errors.Is(err, consensus.ErrInvalid), "%v", err)
				_, err = consensus.Reply[proto.Message](askPartition(w, oddMachines.Name, 0, &consensus.TakeSnapshot{}), nil)
				w.Require("a snapshot is taken", err == nil, "%v", err)
			})
		})
	}
}

// withoutReplica returns a node that has no replica of a kind's first partition.
func withoutReplica(w *testkit.World, kind ringactor.Kind) *testkit.Node {
	status, _ := consensus.Reply[*consensus.Status](askPartition(w, kind.Name, 0, &consensus.GetStatus{}), nil)
	var replicas []*testkit.Node
	for _, voter := range status.GetVoters() {
		replicas = append(replicas, w.NodeOf(voter.GetReplica()))
	}
	return w.NodesWithout(replicas...)[0]
}

// A kind that too few nodes run is created after a delay. Its first requests wait for that.
func TestScenarioFirstRequestToANewKind(t *testing.T) {
	onlyFirst := func(node int) []ringactor.Kind { return map[int][]ringactor.Kind{1: {callSums}}[node] }
	play(t, testkit.Scenario{KindsOf: onlyFirst, Bubble: true}, func(w *testkit.World) {
		formed(w)
		sum, err := beginSum(context.Background(), w, w.Node(1), "a", wrapperspb.Int64(1))()
		w.Require("the request is served", err == nil && sum.GetValue() == 1, "%v, %v", sum, err)
	})
}
