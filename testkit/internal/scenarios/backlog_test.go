//go:build long

package scenarios_test

import (
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// backlogsHunt writes to a partition whose followers apply far more slowly than its leader. First both
// do. Then only one does, and the leader crashes.
func backlogsHunt() testkit.Scenario {
	kind := blobKind(1)
	return testkit.Scenario{
		For: time.Second, Kinds: []ringactor.Kind{kind},
		Setup: func(world *testkit.World) {
			w := budgetWorld{world, kind}
			w.RunFor(10 * time.Second)
			w.Await("the kind is placed", time.Minute, testkit.Placed)
			w.RunFor(30 * time.Second) // the preferred replica leads by then
			leader := w.Node(max(int(w.statusOn(1).GetLeader().GetNodeId()), 1))
			followers, r := w.NodesWithout(leader), w.Rand("backlogs")
			r.Shuffle(2, func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
			fast, slow := followers[0], followers[1]
			write := func() time.Duration {
				began, reply := w.Now(), send(w.World, fast, kind, "k", wrapperspb.Int64(1+r.Int64N(100)))
				answered(w.World, reply)
				w.expect("a key is set", reply.err, nil)
				return w.Now() - began
			}
			backlog := func(n *testkit.Node) time.Duration { // here each entry is one message
				s := w.statusOn(n.ID())
				return time.Duration(s.GetCommit()-s.GetApplied()) * slowApply
			}

			inside.Of(world).SetApplyTimes(map[int]time.Duration{fast.ID(): slowApply, slow.ID(): slowApply})
			write() // the followers learn how slow they are
			w.RunFor(time.Second)
			for range 100 {
				write()
				w.RunFor(5 * time.Millisecond)
				least := min(backlog(fast), backlog(slow))
				w.Require("backlog: a majority keeps up", least <= 5*slowApply, "both followers need %v or more", least)
			}

			inside.Of(world).SetApplyTimes(map[int]time.Duration{slow.ID(): slowApply})
			w.RunFor(2 * time.Second)
			var took time.Duration
			for range 100 {
				took += write()
				w.RunFor(30 * time.Millisecond)
			}
			w.Require("backlog: a minority delays nothing", took < 10*slowApply, "100 writes took %v", took)
			shown, left := time.Duration(w.statusOn(slow.ID()).GetApplyLagMs())*time.Millisecond, backlog(slow)
			w.Require("backlog: the status shows it", left > 10*time.Second && shown > left/4 && shown < 4*left, "it shows %v of %v", shown, left)

			cut := r.IntN(2) == 0
			if cut { // only the slow follower gets the last entry, so no other can win
				w.Net().Cut(leader.ID(), fast.ID())
				answered(w.World, send(w.World, leader, kind, "k", wrapperspb.Int64(101)))
			}
			leader.Crash(testkit.KeepPageCache)
			first := send(w.World, fast, kind, "k", wrapperspb.Int64(102))
			w.RunFor(6 * time.Second)
			w.Require("backlog: a failover doesn't wait for it", first.done && first.err == nil, "after 6 s the first request is %+v", first)
			if cut {
				w.Net().EndCut(leader.ID(), fast.ID())
			}
			inside.Of(world).SetApplyTimes(nil)
			leader.Restart()
			w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
		},
	}
}

const slowApply = 200 * time.Millisecond
