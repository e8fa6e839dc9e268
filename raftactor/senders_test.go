package raftactor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/guard"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func heartbeat(from, to *node, term uint64) *wire.Step {
	return &wire.Step{Instance: 1, Messages: []*raftpb.Message{
		{Type: raftpb.MsgHeartbeat.Enum(), From: u(from.replica()), To: u(to.replica()), Term: u(term)}}}
}

// A node with a certificate of the cluster that is not a member of the group must not become its leader, with any message.
func TestStrangerDoesNotLead(t *testing.T) {
	w := cluster(t, 91, 3)
	w.leader().set("a", "1")
	w.agree(w.nodes...)
	members := append([]*node(nil), w.nodes...)
	stranger := w.newNode()
	before := w.leader().status()
	term, last := before.GetTerm(), before.GetLastIndex()
	for _, n := range members {
		n.Deliver(n.group, &membership.Joined{Member: memberOf(stranger)})
		entry := &raftpb.Entry{Index: u(last + 1), Term: u(term + 1), Type: raftpb.EntryNormal.Enum()}
		for _, m := range []*raftpb.Message{
			{Type: raftpb.MsgHeartbeat.Enum(), Term: u(1 << 61)},
			{Type: raftpb.MsgApp.Enum(), Term: u(term + 1), Index: u(last), LogTerm: u(term), Commit: u(last + 1), Entries: []*raftpb.Entry{entry}},
			{Type: raftpb.MsgVote.Enum(), Term: u(term + 1), Index: u(last + 9), LogTerm: u(term + 1), Context: guard.TransferContext},
			{Type: raftpb.MsgPreVote.Enum(), Term: u(term + 1), Index: u(last + 9), LogTerm: u(term + 1), Context: guard.TransferContext},
			{Type: raftpb.MsgAppResp.Enum(), Term: u(term + 1), Index: u(last)},
			{Type: raftpb.MsgHeartbeatResp.Enum(), Term: u(term + 1)},
		} {
			m.From, m.To = u(stranger.replica()), u(n.replica())
			n.inbound(stranger, 0, &wire.Step{Instance: 1, ToInstance: n.instance(), Messages: []*raftpb.Message{m}})
		}
		// Another node that says it has a member's disk is no member either.
		forged := *stranger
		forged.dir = members[0].dir
		if n != members[0] {
			n.inbound(&forged, 0, heartbeat(members[0], n, term+5))
		}
	}
	w.run(2 * time.Second)
	for _, n := range members {
		s := n.status()
		if s.GetTerm() != term || s.GetLastIndex() != last || n.metrics.of("messages_refused_total/unknown_sender") == 0 {
			t.Errorf("node %d: term %d, last %d, before %d and %d; %d refused", n.id, s.GetTerm(), s.GetLastIndex(), term, last,
				n.metrics.of("messages_refused_total/unknown_sender"))
		}
	}
	w.leader().set("a", "2")
	w.agree(members...)
}

func TestTermJumpIsRefused(t *testing.T) {
	w := cluster(t, 92, 3)
	leader, victim := w.leader(), w.followers()[0]
	term := victim.status().GetTerm()
	victim.inbound(leader, 0, heartbeat(leader, victim, term+1<<20+1))
	w.run(time.Second)
	if got := victim.status().GetTerm(); got != term || victim.metrics.of("messages_refused_total/term_jump") == 0 {
		t.Fatalf("term %d, was %d", got, term)
	}
}

// away cuts off replica 1 of {1, 2, 3} while the group becomes {1, 4, 5}.
func away(t *testing.T, seed uint64) (w *world, lagging *node) {
	t.Helper()
	w = cluster(t, seed, 3)
	w.leader().set("a", "1")
	w.agree(w.nodes...)
	lagging = w.followers()[0]
	w.isolate(lagging)
	old := []*node{}
	for _, n := range w.nodes {
		if n != lagging {
			old = append(old, n)
		}
	}
	kind := func(k consensus.ChangeKind, n *node) *consensus.Change {
		return &consensus.Change{Kind: k, Peer: n.peer().Proto()}
	}
	change := func(changes ...*consensus.Change) {
		t.Helper()
		w.until("the change", 20*time.Second, func() bool {
			_, ok := w.leader().insist(&consensus.ChangeMembership{Changes: changes}).(*consensus.MembershipChanged)
			return ok
		})
	}
	for range 2 {
		n := w.newNode()
		w.cut[[2]int{n.id, lagging.id}], w.cut[[2]int{lagging.id, n.id}] = true, true
		n.start(nil)
		change(kind(consensus.ChangeAddLearner, n))
	}
	w.until("the new ones to catch up", 10*time.Second, func() bool {
		return w.nodes[3].status().GetApplied() > 0 && w.nodes[4].status().GetApplied() == w.leader().status().GetApplied()
	})
	change(kind(consensus.ChangePromote, w.nodes[3]), kind(consensus.ChangePromote, w.nodes[4]),
		kind(consensus.ChangeRemove, old[0]), kind(consensus.ChangeRemove, old[1]))
	w.until("a new one to lead", 10*time.Second, func() bool { return w.leader().id > 3 })
	w.leader().set("a", "2")
	return w, lagging
}

func TestReturnedReplicaFollowsALeaderThatAMemberConfirms(t *testing.T) {
	w, lagging := away(t, 93)
	w.heal()
	w.agree(lagging, w.nodes[3], w.nodes[4])
	if lagging.status().GetProblems() != nil {
		t.Fatal(lagging.status().GetProblems())
	}
}

func TestReturnedReplicaWithoutKnownMembersMustRejoin(t *testing.T) {
	w, lagging := away(t, 94)
	for _, n := range w.nodes[:3] {
		if n != lagging {
			n.crash()
		}
	}
	w.heal()
	w.until("the replica to say so", 30*time.Second, func() bool {
		return strings.Contains(strings.Join(lagging.status().GetProblems(), " "), "rejoin")
	})
}

func TestReturnedReplicaCompletesAMajority(t *testing.T) {
	w, lagging := away(t, 95)
	survivor := w.leader()
	for _, n := range w.nodes {
		if n != lagging && n != survivor {
			n.crash()
		}
	}
	w.heal()
	w.until("an election", time.Minute, func() bool { return lagging.status().GetLeader() != nil })
	w.leader().set("a", "3")
	w.agree(lagging, survivor)
}

// The status of a replica that can't follow its leader recommends this.
func TestReturnedReplicaFollowsTheWinnerOfATransfer(t *testing.T) {
	w, lagging := away(t, 94)
	w.reconnect(lagging, w.nodes[3], w.nodes[4])
	w.run(2 * rejoinAfter)
	if leader := lagging.status().GetLeader(); leader != nil {
		t.Fatalf("it follows %v, whom nobody has confirmed", leader)
	}
	w.leader().await(&consensus.TransferLeadership{})
	w.agree(lagging, w.nodes[3], w.nodes[4])
}

// An unknown candidate is heard only with a newer log, only for its term, and only while there is no other leader.
func TestUnknownCandidateGetsNoMoreThanItsElection(t *testing.T) {
	w := cluster(t, 98, 3)
	w.leader().set("a", "1")
	w.agree(w.nodes...)
	members, lonely := slices.Clone(w.nodes), w.followers()[0]
	stranger, before := w.newNode(), lonely.status()
	term, last := before.GetTerm(), before.GetLastIndex()
	ask := func(kind raftpb.MessageType, index uint64) {
		m := &raftpb.Message{Type: kind.Enum(), From: u(stranger.replica()), To: u(lonely.replica()), Term: u(term + 1), LogTerm: u(term), Index: u(index)}
		lonely.inbound(stranger, 0, &wire.Step{Instance: 1, Messages: []*raftpb.Message{m}})
	}
	expectTerm := func(when string, want uint64) {
		t.Helper()
		w.run(time.Millisecond)
		if got := lonely.status().GetTerm(); got != want {
			t.Fatalf("%s: term %d, want %d", when, got, want)
		}
	}
	w.isolate(lonely)
	lonely.crash()
	lonely.start(nil)
	w.run(electionMin / 2)
	ask(raftpb.MsgVote, last+1)
	expectTerm("right after a start", term)

	w.run(3 * electionMin)
	ask(raftpb.MsgVote, last)
	lonely.inbound(stranger, 0, heartbeat(stranger, lonely, term+1))
	expectTerm("without a newer log", term)

	ask(raftpb.MsgPreVote, last+1)
	lonely.inbound(stranger, 0, heartbeat(stranger, lonely, term+2))
	expectTerm("in another term", term)

	w.heal()
	w.until("it follows its leader again", 10*time.Second, func() bool { return lonely.status().GetLeader() != nil })
	lonely.inbound(stranger, 0, heartbeat(stranger, lonely, term+1))
	expectTerm("beside a leader", term)
	w.leader().set("a", "2")
	w.agree(members...)
}
