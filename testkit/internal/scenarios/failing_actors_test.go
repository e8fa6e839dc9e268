//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// fragile is app code that fails on some nodes.
type fragile struct {
	broken map[int]bool // by node
	starts []int        // the nodes on which it has tried to start, without direct repetitions
}

func (f *fragile) start(id int) error {
	f.starts = slices.Compact(append(f.starts, id))
	if f.broken[id] {
		return errors.New("a file is missing")
	}
	return nil
}

func (f *fragile) last() int { return f.starts[len(f.starts)-1] }

func (f *fragile) mustStart(id int) {
	if err := f.start(id); err != nil {
		panic(err)
	}
}

// props returns an actor that answers with its node. It fails in its producer, or when it has started.
func (f *fragile) props(id int, inProducer bool) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		if inProducer {
			f.mustStart(id)
		}
		return actor.ReceiveFunc(func(ctx actor.Context) {
			switch ctx.Message().(type) {
			case *actor.Started:
				if ringactor.IdentityOf(ctx).Key == "bad" {
					panic("a bad key")
				}
				f.mustStart(id)
			case *wrapperspb.Int64Value:
				ctx.Respond(wrapperspb.Int64(int64(id)))
			}
		})
	})
}

func (f *fragile) function(id int) ringactor.Kind {
	return ringactor.SingletonFunc("fragile", func(ctx context.Context, _ ringactor.Node, _ uint64) error {
		if err := f.start(id); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// playFragile runs a script once the kind's leader is the one that the balancer wants.
func playFragile(t *testing.T, kindOn func(f *fragile, id int) ringactor.Kind, script func(w *testkit.World, f *fragile, leader *testkit.Node)) {
	t.Helper()
	f := &fragile{}
	s := testkit.Scenario{AllowPanics: true, KindsOf: func(id int) []ringactor.Kind { return []ringactor.Kind{kindOn(f, id)} }}
	once(t, s, func(w *testkit.World) {
		w.Await("the kind is placed", 30*time.Second, placed(kindOn(f, 0), w.Nodes()...))
		w.RunFor(time.Minute)
		script(w, f, leaderOf(w, "fragile", 0))
	})
}

// failingNodes returns those that the status reports.
func failingNodes(w *testkit.World) (ids []int) {
	answer, _ := w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	diagnosis, ok := answer.(*client.Diagnosis)
	if w.Require("the node has a diagnosis", ok, "%v", answer); !ok {
		return nil
	}
	for _, f := range diagnosis.Findings {
		if f.Cause == client.CauseActorsFailing {
			ids = append(ids, int(f.Nodes[0]))
		}
	}
	slices.Sort(ids)
	return ids
}

// restartSingleton makes a node start the singleton again, by taking the leadership away and back.
func restartSingleton(w *testkit.World, on *testkit.Node) {
	for _, to := range []*testkit.Node{w.NodesWithout(on)[0], on} {
		until(w, "the leadership moves", 10*time.Second, func() error {
			_, err := consensus.Reply[*consensus.LeadershipTransferred](askPartition(w, "fragile", 0, &consensus.TransferLeadership{ToReplica: to.Replica()}), nil)
			return err
		})
		w.RunFor(500 * time.Millisecond)
	}
}

func TestScenarioSingletonLeavesTheNodeOnWhichItFails(t *testing.T) {
	t.Parallel()
	for name, kindOn := range map[string]func(*fragile, int) ringactor.Kind{
		"function": (*fragile).function,
		"producer": func(f *fragile, id int) ringactor.Kind { return ringactor.Singleton("fragile", f.props(id, true)) },
		"started":  func(f *fragile, id int) ringactor.Kind { return ringactor.Singleton("fragile", f.props(id, false)) },
	} {
		t.Run(name, func(t *testing.T) {
			playFragile(t, kindOn, func(w *testkit.World, f *fragile, first *testkit.Node) {
				f.broken = map[int]bool{first.ID(): true}
				restartSingleton(w, first)
				f.starts = []int{first.ID()}
				w.RunFor(4 * time.Second)
				w.Require("it has moved", len(f.starts) == 2, "%v", f.starts)
				got := failingNodes(w)
				w.Require("the status reports the node", slices.Equal(got, []int{first.ID()}), "%v", got)
				w.RunFor(55 * time.Second)
				w.Require("the finding stays for a minute", len(failingNodes(w)) == 1, "it is gone")
				w.RunFor(15 * time.Second)
				w.Require("the finding ends", len(failingNodes(w)) == 0, "it is there")
				w.RunFor(2 * time.Minute)
				w.Require("the balancer doesn't bring it back", len(f.starts) == 2, "%v", f.starts)
			})
		})
	}
}

func TestScenarioSingletonThatFailsEverywhereSettles(t *testing.T) {
	t.Parallel()
	playFragile(t, (*fragile).function, func(w *testkit.World, f *fragile, first *testkit.Node) {
		f.broken = map[int]bool{first.ID(): true}
		restartSingleton(w, first)
		f.broken, f.starts = map[int]bool{1: true, 2: true, 3: true}, []int{first.ID()}
		w.RunFor(20 * time.Second)
		got := failingNodes(w)
		w.Require("the status reports all nodes", slices.Equal(got, []int{1, 2, 3}), "%v", got)
		f.broken[first.ID()] = false
		w.RunFor(9*time.Minute + 30*time.Second)
		w.Require("each node is tried once", slices.Equal(slices.Sorted(slices.Values(f.starts)), []int{1, 2, 3}), "%v", f.starts)
		w.Require("the status reports where it still fails", slices.Equal(failingNodes(w), []int{f.last()}), "%v", f.starts)
		w.RunFor(time.Minute)
		w.Require("the others are tried again after ten minutes", f.last() == first.ID(), "%v", f.starts)
	})
}

// The balancer avoids the first node for an hour. After that, a move would still have no reason.
func TestScenarioSingletonStaysWhereItWorks(t *testing.T) {
	t.Parallel()
	playFragile(t, (*fragile).function, func(w *testkit.World, f *fragile, first *testkit.Node) {
		f.broken = map[int]bool{first.ID(): true}
		restartSingleton(w, first)
		f.starts = []int{first.ID()}
		w.RunFor(10 * time.Second)
		f.broken = nil
		w.RunFor(61 * time.Minute)
		w.Require("it stays away", len(f.starts) == 2, "%v", f.starts)
	})
}

func TestScenarioSingletonThatReturnsStays(t *testing.T) {
	t.Parallel()
	calls := 0
	playFragile(t, func(f *fragile, id int) ringactor.Kind {
		return ringactor.SingletonFunc("fragile", func(context.Context, ringactor.Node, uint64) error {
			if calls++; f.start(id) == nil && calls%3 != 0 {
				return errors.New("twice in a row")
			}
			return nil
		})
	}, func(w *testkit.World, f *fragile, leader *testkit.Node) {
		f.starts = nil
		w.RunFor(2 * time.Minute)
		w.Require("it stays", slices.Equal(f.starts, []int{leader.ID()}) && len(failingNodes(w)) == 0, "%v", f.starts)
	})
}

func TestScenarioActorsLeaveTheNodeOnWhichTheyCannotStart(t *testing.T) {
	t.Parallel()
	for _, inProducer := range []bool{false, true} {
		kindOn := func(f *fragile, id int) ringactor.Kind {
			return ringactor.Actors("fragile", f.props(id, inProducer), ringactor.Partitions(1))
		}
		t.Run(fmt.Sprint("in the producer ", inProducer), func(t *testing.T) {
			playFragile(t, kindOn, func(w *testkit.World, f *fragile, first *testkit.Node) {
				// askOften returns the node that answers last, or 0.
				askOften := func(key string) int {
					var last *reply
					for range 10 {
						last = send(w, first, kindOn(f, 0), key, wrapperspb.Int64(0))
						w.RunFor(time.Second)
					}
					return int(last.sum)
				}
				f.broken = map[int]bool{first.ID(): true}
				second := askOften("a")
				w.Require("the partition has moved", second != 0 && second != first.ID(), "node %d answers", second)
				w.Require("the status reports the node", slices.Equal(failingNodes(w), []int{first.ID()}), "it doesn't")

				f.starts = nil
				askOften("bad")
				w.Require("the status reports the bad key", slices.Contains(failingNodes(w), second), "it doesn't")
				w.Require("one bad key doesn't cost other actors their states", askOften("a") == second && !slices.ContainsFunc(f.starts, func(id int) bool { return id != second }), "%v", f.starts)
			})
		})
	}
}

func TestScenarioCallerHearsThatAnActorCannotStart(t *testing.T) {
	t.Parallel()
	// As that of a generated grain, this middleware panics after the actor has started, and before it has stopped.
	middleware := func(f *fragile, id int) *actor.Props {
		return new(fragile).props(id, false).Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
				switch envelope.Message.(type) {
				case *actor.Started:
					defer f.mustStart(id)
				case *actor.Stopped:
					f.mustStart(id)
				}
				next(ctx, envelope)
			}
		}))
	}
	for name, kindOn := range map[string]func(*fragile, int) ringactor.Kind{
		"middleware": func(f *fragile, id int) ringactor.Kind {
			return ringactor.Actors("fragile", middleware(f, id), ringactor.Partitions(1))
		},
		"started": func(f *fragile, id int) ringactor.Kind {
			return ringactor.Actors("fragile", f.props(id, false), ringactor.Partitions(1))
		},
		"producer": func(f *fragile, id int) ringactor.Kind {
			return ringactor.Actors("fragile", f.props(id, true), ringactor.Partitions(1))
		},
		"singleton, middleware": func(f *fragile, id int) ringactor.Kind { return ringactor.Singleton("fragile", middleware(f, id)) },
		"singleton, producer":   func(f *fragile, id int) ringactor.Kind { return ringactor.Singleton("fragile", f.props(id, true)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := &fragile{broken: map[int]bool{1: true, 2: true, 3: true}}
			s := testkit.Scenario{AllowPanics: true, KindsOf: func(id int) []ringactor.Kind { return []ringactor.Kind{kindOn(f, id)} }}
			once(t, s, func(w *testkit.World) {
				w.Await("the kind is placed", 30*time.Second, placed(kindOn(f, 0), w.Nodes()...))
				request := func(patience time.Duration) (err error) {
					err = errors.New("no answer")
					w.Node(1).Go("request", func(ctx context.Context, n *node.Node) error {
						call := &router.Call{Message: wrapperspb.Int64(1), Timeout: patience}
						_, err = partition.Reply[*wrapperspb.Int64Value](live.Ask(ctx, n.System(), kindOn(f, 0).PID("a"), call))
						return nil
					})
					w.RunFor(patience + time.Second)
					return err
				}
				for _, patience := range []time.Duration{30 * time.Second, 5 * time.Second, time.Second} {
					err := request(patience)
					w.Require("the caller hears it", errors.Is(err, ringactor.ErrUnavailable) && strings.Contains(err.Error(), "can't start"), "within %v: %v", patience, err)
				}
				f.broken = nil
				w.RunFor(30 * time.Second)
				err := request(5 * time.Second)
				w.Require("the repaired actor answers", err == nil, "%v", err)
			})
		})
	}
}

// If no replica can lead, the preferred one is still the best. The leader must pause before it asks that one again.
func TestScenarioLeaderThatNobodyRelievesStaysCalm(t *testing.T) {
	t.Parallel()
	playFragile(t, (*fragile).function, func(w *testkit.World, f *fragile, first *testkit.Node) {
		turnsIn := func(d time.Duration) uint64 {
			before := w.Steps()
			w.RunFor(d)
			return w.Steps() - before
		}
		healthy := turnsIn(20 * time.Second)
		f.broken = map[int]bool{first.ID(): true}
		restartSingleton(w, first)
		f.broken = map[int]bool{1: true, 2: true, 3: true}
		w.RunFor(time.Minute)
		failing := turnsIn(20 * time.Second)
		t.Logf("%d turns, and %d while it was healthy", failing, healthy)
		w.Require("the nodes are hardly busier", failing < 2*healthy, "%d turns", failing)
	})
}
