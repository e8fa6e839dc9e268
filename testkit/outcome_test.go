package testkit_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestOutcomeOfEachFailure(t *testing.T) {
	mayTakeEffect := []consensus.Code{consensus.CodeUnknownOutcome, consensus.CodeTimeout, consensus.CodeSessionExpired}
	for code := consensus.CodeNotLeader; code <= consensus.CodeSessionExpired; code++ {
		want := testkit.Failed
		if slices.Contains(mayTakeEffect, code) {
			want = testkit.Unknown
		}
		err := consensus.NewFailed(code, "", nil).AsError()
		if got := testkit.OutcomeOf(err); got != want {
			t.Errorf("%v: got %v, want %v", code, got, want)
		}
		if got := testkit.OutcomeOf(errors.Join(consensus.ErrUnknownOutcome, err)); got != testkit.Unknown {
			t.Errorf("%v after an unknown outcome: got %v", code, got)
		}
	}
	_, err := consensus.Reply[proto.Message](&consensus.Proposed{Result: &anypb.Any{TypeUrl: "not/linked"}}, nil)
	if got := testkit.OutcomeOf(err); got != testkit.Unknown {
		t.Errorf("a result that can't be decoded: got %v", got)
	}
}

// The leader stops or halts while some proposals are in the followers' logs, and others have not entered its own.
func TestStoppedLeaderRefusesOnlyWhatHasNoEffect(t *testing.T) {
	stops := map[string]func(*testkit.World, *testkit.Node){
		"shutting down": func(_ *testkit.World, n *testkit.Node) { n.Leave(200 * time.Millisecond) },
		"failed sync": func(w *testkit.World, n *testkit.Node) {
			n.Disk().FailSync()
			w.After(100*time.Millisecond, func() { n.Disk().Stall(false) })
		},
		"stopped actor": func(_ *testkit.World, n *testkit.Node) { n.System().Root.Stop(n.System().NewLocalPID(machineActor)) },
	}
	s := testkit.MachineScenario(storeMachine(func() consensus.Machine { return newStore() }))
	s.Chaos, s.For = testkit.Plan{}, time.Second
	s.Setup = func(w *testkit.World) {
		sent, refused := 0, 0
		propose := func(n *testkit.Node) {
			sent++
			command := wrapperspb.String(fmt.Sprint("put once ", sent))
			w.Client(sent).Do(n, machineActor, consensus.NewPropose(command), command, func(answer any, err error) (any, testkit.Outcome) {
				_, err = consensus.Reply[proto.Message](answer, err)
				if errors.Is(err, consensus.ErrShuttingDown) || errors.Is(err, consensus.ErrHalted) {
					refused++
				}
				return nil, testkit.OutcomeOf(err)
			}, nil)
		}
		for _, name := range slices.Sorted(maps.Keys(stops)) {
			w.RunFor(5 * time.Second)
			leader, before := w.AwaitLeader(10*time.Second), refused
			leader.Disk().Stall(true)
			for range 3 {
				propose(leader)
				w.RunFor(20 * time.Millisecond)
			}
			stops[name](w, leader)
			for range 3 {
				w.RunFor(20 * time.Millisecond)
				propose(leader)
			}
			w.RunFor(2 * time.Second)
			w.Require("proposals are refused", refused > before, "%s: none is", name)
			leader.Disk().Stall(false)
			leader.Restart()
		}
	}
	testkit.Run(t, s)
}

func TestResultOfTheWrongTypeFailsTheSeed(t *testing.T) {
	if _, err := partition.Reply[*partition.Topics](&partition.TopicCreated{}, nil); testkit.OutcomeOf(err) != testkit.WrongType {
		t.Errorf("%v has the outcome %v", err, testkit.OutcomeOf(err))
	}
	err := testkit.Find(testkit.Scenario{For: 5 * time.Second, Setup: func(w *testkit.World) {
		w.Drive(1, 10, func(c *testkit.Client, n *testkit.Node, done func(testkit.Outcome)) {
			c.Do(n, actors.RaftName(actors.GroupMeta), consensus.NewQuery(&metadata.GetDigest{}), nil, func(answer any, err error) (any, testkit.Outcome) {
				_, err = consensus.Reply[*metadata.ConfigEntry](answer, err)
				return nil, testkit.OutcomeOf(err)
			}, done)
		})
	}}, 1)
	if err == nil || !strings.Contains(err.Error(), "answers have the right type") {
		t.Errorf("got %v", err)
	}
}
