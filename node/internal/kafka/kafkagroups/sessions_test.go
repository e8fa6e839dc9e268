//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const session = 6 * time.Second // the least that Kafka allows by default

// play runs a script in a cluster whose groups are served.
func play(t *testing.T, script func(*testkit.World), others ...ringactor.Kind) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{
		Kinds: append(kafkagroups.CheckedKinds(t), others...), For: time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			script(w)
		},
	})
}

func via(w *testkit.World, id int) *kafkagroups.Client {
	return kafkagroups.NewClient(w.Node(id).System())
}

func joining(client string) kafkagroups.Join {
	return kafkagroups.Join{
		Client: client, Session: session, Rebalance: time.Minute, ProtocolType: "consumer",
		Protocols: []kafkagroups.Protocol{{Name: "range", Metadata: []byte("topics")}},
	}
}

// settleAlone makes a client the only member of a stable group.
func settleAlone(w *testkit.World, group string, j kafkagroups.Join) *groupspb.Caller {
	ctx := context.Background()
	a, err := via(w, 1).Join(ctx, group, j)
	w.Require("the member joins", err == nil, "%v", err)
	who := &groupspb.Caller{Member: a.GetMember(), Instance: j.Instance, Generation: a.GetGeneration()}
	_, err = via(w, 2).Sync(ctx, group, &groupspb.Sync{Caller: who, Assignments: []*groupspb.Assignment{{Member: who.Member, Data: []byte("all")}}})
	w.Require("the member syncs", err == nil, "%v", err)
	return who
}

// beat sends a heartbeat and the same commit every two seconds, through one node after the other, until stop is called.
func beat(w *testkit.World, group string, who *groupspb.Caller) (stop func()) {
	isStopped := false
	w.Go("member", func(ctx context.Context) {
		for i := 0; !isStopped; i++ {
			pause := 100 * time.Millisecond
			if id := 1 + i%3; w.Node(id).Up() && w.Node(id).Running() != nil {
				err := via(w, id).Heartbeat(ctx, group, who)
				_, isRefused := errors.AsType[kafkagroups.Code](err)
				w.Require("a live member stays in its generation", !isRefused, "%s: %v", group, err)
				if err == nil && via(w, id).Commit(ctx, group, who, offsetsAt(0, 1)) == nil {
					pause = session / 3
				}
			}
			if testkit.Sleep(ctx, pause) != nil {
				return
			}
		}
	})
	return func() { isStopped = true }
}

// beatWithSeat is beat for a member of the consumer protocol, which it joins first.
func beatWithSeat(w *testkit.World, group string) (stop func()) {
	isStopped := false
	w.Go("member", func(ctx context.Context) {
		h := (&seated{id: "ann"}).joinRequest()
		for i := 0; !isStopped && testkit.Sleep(ctx, 5*time.Second) == nil; i++ {
			a, err := via(w, 1+i%3).ConsumerHeartbeat(ctx, group, h, ordersWith(3).resolve)
			w.Require("a live member keeps its partitions", isStopped || len(a.GetAssigned()) == 1, "%v: %v", a, err)
			h = &groupspb.ConsumerHeartbeat{Caller: &groupspb.Caller{Member: "ann", Generation: a.GetGeneration()}}
		}
	})
	return func() { isStopped = true }
}

func membersOf(w *testkit.World, group string) int {
	a, err := via(w, 1).Describe(context.Background(), group)
	w.Require("the group is described", err == nil, "%v", err)
	return len(a.GetMembers())
}

func TestHeartbeatsWriteNothing(t *testing.T) {
	play(t, func(w *testkit.World) {
		entries := func() (count uint64) {
			for _, n := range w.Nodes() {
				for _, group := range n.Disk().Groups() {
					count += n.Disk().State(group).LastIndex
				}
			}
			return count
		}
		for i := range 10 {
			group := fmt.Sprint("group-", i)
			defer beat(w, group, settleAlone(w, group, joining("ann")))()
		}
		defer beatWithSeat(w, "seated")()
		w.RunFor(2 * time.Minute) // the ids of the joins have expired
		before := entries()
		w.RunFor(time.Minute)
		w.Require("heartbeats write nothing", entries() == before, "%d entries in a minute", entries()-before)
	})
}

func TestDeadMemberIsRemovedAfterItsSession(t *testing.T) {
	play(t, func(w *testkit.World) {
		who := settleAlone(w, "billing", joining("ann"))
		w.RunFor(session / 2)
		err := via(w, 3).Heartbeat(context.Background(), "billing", who)
		w.Require("the heartbeat succeeds", err == nil, "%v", err)
		w.RunFor(session - 100*time.Millisecond)
		w.Require("a member stays for its session", membersOf(w, "billing") == 1, "it is gone")
		w.RunFor(time.Second)
		w.Require("a dead member is removed", membersOf(w, "billing") == 0, "it is still there")
	})
}

// kafkajs sends no heartbeats while its app works through a batch, but the app commits.
func TestOnlyAcceptedCommitsRenewTheSession(t *testing.T) {
	play(t, func(w *testkit.World) {
		busy, stale := settleAlone(w, "busy", joining("ann")), settleAlone(w, "stale", joining("bob"))
		stale.Generation++
		for offset := range int64(10) {
			w.RunFor(session / 2)
			err := via(w, 3).Commit(context.Background(), "busy", busy, offsetsAt(0, offset))
			w.Require("a member that commits stays", err == nil, "%v", err)
			_ = via(w, 3).Commit(context.Background(), "stale", stale, offsetsAt(0, offset))
		}
		w.Require("a refused commit renews nothing", membersOf(w, "stale") == 0, "the member is still there")
		w.RunFor(session + time.Second)
		w.Require("a dead member is removed", membersOf(w, "busy") == 0, "it is still there")
	})
}

// Each node is lost in turn, so the keeper and the leader of the groups are among them.
func TestFailoversRemoveOnlyDeadMembers(t *testing.T) {
	for name, lose := range map[string]func(*testkit.World, *testkit.Node){
		"crash": func(w *testkit.World, n *testkit.Node) {
			n.Crash(testkit.LoseUnsynced)
			w.After(4*session, n.Restart)
		},
		"pause": func(_ *testkit.World, n *testkit.Node) { n.Pause(session) },
		"outage": func(w *testkit.World, _ *testkit.Node) {
			for _, n := range w.Nodes() {
				n.Crash(testkit.LoseUnsynced)
				w.After(2*session, n.Restart)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *testkit.World) {
				defer beat(w, "live", settleAlone(w, "live", joining("ann")))()
				for _, n := range w.Nodes() {
					settleAlone(w, "dead", joining("bob"))
					lose(w, n)
					w.RunFor(6 * session)
					w.Require("a dead member is removed", membersOf(w, "dead") == 0, "after the loss of node %d", n.ID())
				}
			})
		})
	}
}

func TestMemberWaitsForARebalanceBeyondItsSession(t *testing.T) {
	play(t, func(w *testkit.World) {
		slow := settleAlone(w, "billing", joining("slow"))
		began, joined := w.Now(), time.Duration(0)
		w.Go("newcomer", func(ctx context.Context) {
			a, err := via(w, 2).Join(ctx, "billing", joining("newcomer"))
			w.Require("the newcomer leads alone", err == nil && len(a.Members) == 1 && a.Leader == a.Member, "%v, %v", a, err)
			joined = w.Now() - began
		})
		for range 29 { // it sends heartbeats, but never joins
			w.RunFor(2 * time.Second)
			err := via(w, 3).Heartbeat(context.Background(), "billing", slow)
			w.Require("the slow member is told to join", errors.Is(err, kafkagroups.Rebalancing), "%v", err)
		}
		w.RunFor(5 * time.Second)
		w.Require("the rebalance ends at its timeout", joined >= time.Minute, "after %v", joined)
	})
}

func TestLimitsHaveTheirCodes(t *testing.T) {
	play(t, func(w *testkit.World) {
		ctx := context.Background()
		refuses := func(group string, want kafkagroups.Code, change func(*kafkagroups.Join)) {
			j := joining("ann")
			change(&j)
			_, err := via(w, 1).Join(ctx, group, j)
			w.Require("the limit has its code", errors.Is(err, want), "%v, want %d", err, want)
		}
		for _, name := range []string{"", "\xff", strings.Repeat("x", 256)} {
			refuses(name, kafkagroups.InvalidGroup, func(*kafkagroups.Join) {})
		}
		refuses("g", kafkagroups.InvalidSession, func(j *kafkagroups.Join) { j.Session = time.Hour })
		refuses("g", kafkagroups.UnknownMember, func(j *kafkagroups.Join) { j.Member = "\xff" })
		refuses("g", kafkagroups.TooLarge, func(j *kafkagroups.Join) { j.Protocols[0].Metadata = make([]byte, 1<<20) })
		longest := joining("\xff" + strings.Repeat("é", 200))
		longest.Instance = "x" + strings.Repeat("é", kafkagroups.MaxName/2)
		settleAlone(w, "g", longest)

		open := kafkagroups.MaxGroups - 1
		for i := range open {
			w.Go("commit", func(ctx context.Context) {
				_ = testkit.Sleep(ctx, time.Duration(i)*time.Millisecond)
				err := via(w, 1+i%3).Commit(ctx, fmt.Sprint(i), outsider, offsetsAt(0, 1))
				w.Require("there is room for the group", err == nil, "%d: %v", i, err)
				open--
			})
		}
		w.RunUntil(func() bool { return open == 0 }, time.Minute)
		refuses("further", kafkagroups.TooManyGroups, func(*kafkagroups.Join) {})
		err := via(w, 2).Commit(ctx, "further", outsider, offsetsAt(0, 1))
		w.Require("the limit has its code", errors.Is(err, kafkagroups.TooManyGroups), "%v", err)
	})
}

// The largest group still fits into the answers for its leader and for operators.
func TestGroupTakesAThousandMembers(t *testing.T) {
	play(t, func(w *testkit.World) {
		ctx := context.Background()
		large := joining("consumer-billing-1")
		large.Session, large.Protocols[0].Metadata = time.Minute, make([]byte, 450)
		first, waiting := settleAlone(w, "billing", large), kafkagroups.MaxMembers-1
		for i := range waiting {
			w.Go("member", func(ctx context.Context) {
				_, err := via(w, 1+i%3).Join(ctx, "billing", large)
				w.Require("the member joins", err == nil, "%v", err)
				waiting--
			})
		}
		w.RunFor(12 * time.Second)
		_, err := via(w, 1).Join(ctx, "billing", large)
		w.Require("the group is full", errors.Is(err, kafkagroups.GroupFull), "%v", err)
		large.Member = first.Member
		a, err := via(w, 1).Join(ctx, "billing", large)
		w.Require("the leader gets all members", err == nil && len(a.Members) == kafkagroups.MaxMembers, "%d: %v", len(a.GetMembers()), err)
		sync := &groupspb.Sync{Caller: &groupspb.Caller{Member: first.Member, Generation: a.GetGeneration()}}
		for _, m := range a.GetMembers() {
			sync.Assignments = append(sync.Assignments, &groupspb.Assignment{Member: m.Id, Data: make([]byte, 393)})
		}
		_, err = via(w, 1).Sync(ctx, "billing", sync)
		w.Require("the leader assigns", err == nil && membersOf(w, "billing") == kafkagroups.MaxMembers, "%v", err)
		w.Require("all members are answered", w.RunUntil(func() bool { return waiting == 0 }, time.Second), "%d wait", waiting)
	})
}
