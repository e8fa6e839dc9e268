package joining

import (
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// startFirstThree lets the first three nodes form a cluster, which others can join.
func (w *world) startFirstThree() {
	for _, n := range w.nodes {
		n.peers = nil
		for _, first := range w.nodes[:3] {
			n.peers = append(n.peers, first.address)
		}
	}
	for _, n := range w.nodes[:3] {
		n.start()
	}
	w.runUntil("three ready", time.Minute, func() bool { return len(w.nodes[0].ready)+len(w.nodes[1].ready)+len(w.nodes[2].ready) == 3 })
}

// A node accepts messages from the members that its replica knows, and from no other node.
func TestOnlyMembersAreAdmitted(t *testing.T) {
	w := newWorld(t, 4)
	w.startFirstThree()
	last := w.nodes[3]
	for _, n := range w.nodes[:3] {
		if !n.members.Has(1) || !n.members.Has(2) || !n.members.Has(3) || n.members.Admit(last.info()) {
			t.Fatalf("%s: wrong members", n.address)
		}
	}
	w.runFor(2 * unknownSenderPause)
	if w.nodes[0].members.Has(4) {
		t.Fatal("a node that was never admitted is a member")
	}
	last.start()
	w.runUntil("node 4 joined", time.Minute, w.allReady)
	w.runFor(2 * memberListInterval)
	for _, n := range w.nodes {
		for id := range uint64(4) {
			if !n.members.Has(id + 1) {
				t.Errorf("%s doesn't know member %d", n.address, id+1)
			}
		}
	}
}

// A replica that was down while another node was admitted accepts its messages once a known member or a configured peer confirms it.
func TestUnknownMemberIsConfirmedByOthers(t *testing.T) {
	w := newWorld(t, 4)
	w.startFirstThree()
	w.nodes[3].start()
	w.runUntil("all ready", time.Minute, w.allReady)
	away, unknown := w.nodes[0], w.nodes[3]
	w.meta.Applied = 9
	away.stale = &consensus.Status{Voters: w.meta.GetVoters()[:3], Applied: 5}
	w.runFor(2 * memberListInterval)
	if away.members.Admit(unknown.info()) {
		t.Fatal("the test proves nothing: the replica knows node 4")
	}
	w.runUntil("another member confirms node 4", 5*time.Second, func() bool { return away.members.Has(4) })

	// Once its own replica is more current, that decides.
	away.stale.Applied = 10
	w.runFor(2 * memberListInterval)
	if away.members.Has(4) {
		t.Fatal("a node that was removed is still a member")
	}
}

// Only the log names a node that joined later, and after a blackout its messages arrive before anybody has read that far.
func TestLaterMemberIsAdmittedAsSoonAsTheLogIsRead(t *testing.T) {
	w := newWorld(t, 4)
	w.startFirstThree()
	first, later := w.nodes[0], w.nodes[3]
	later.start()
	w.runUntil("all ready", time.Minute, w.allReady)
	for _, n := range w.nodes {
		n.crash()
	}
	for _, n := range w.nodes[:3] {
		n.start()
		n.stale = &consensus.Status{Voters: w.meta.GetVoters()[:3], Applied: 1}
	}
	w.runFor(50 * time.Millisecond)
	if first.members.Admit(later.info()) {
		t.Fatal("the test proves nothing: the replica knows node 4")
	}
	w.runFor(50 * time.Millisecond)
	first.stale = nil
	w.runFor(150 * time.Millisecond)
	if !first.members.Has(4) {
		t.Fatal("node 4 is still turned away")
	}
}

// A node above the limit is refused, and both sides log the reason. A node that lost its disk replaces its own replica, so it may join.
func TestJoinIsRefusedAtTheNodeLimit(t *testing.T) {
	w := newWorld(t, 2)
	first, late := w.nodes[0], w.nodes[1]
	first.peers = nil
	first.start()
	w.runUntil("the first is ready", time.Minute, func() bool { return len(first.ready) == 1 })
	for id := range uint64(MaxReplicas - 1) {
		w.meta.Learners = append(w.meta.Learners, &consensus.Peer{NodeId: 100 + id, Replica: 100 + id, Address: "gone:1"})
	}
	late.start()
	w.runFor(time.Minute)
	if len(late.ready) != 0 || !strings.Contains(late.waiting, "64 nodes have a replica of the group, which is the limit") {
		t.Fatalf("ready %v, waiting for %q", late.ready, late.waiting)
	}
	w.meta.Learners[0].NodeId = 2 // an earlier disk of the same node
	w.runUntil("the node replaces its own replica", time.Minute, w.allReady)
}

// A node that formed the cluster stays a member without a replica and a registration: it may have left before it was registered, and be replaced since.
func TestInitialMemberStaysAMember(t *testing.T) {
	w := newWorld(t, 3)
	for _, n := range w.nodes {
		n.start()
	}
	w.runUntil("all ready", time.Minute, w.allReady)
	w.meta.Applied = 9
	w.nodes[0].stale = &consensus.Status{Voters: w.meta.GetVoters()[:2], Applied: 9}
	w.runFor(2 * memberListInterval)
	if !w.nodes[0].members.Has(3) {
		t.Error("a node that formed the cluster is not a member any more")
	}
}

// A node without a leader takes the word of an unknown node that nobody confirms, but only as far as an election needs it.
func TestUnknownNodeWithANewerLogIsHeardWithoutALeader(t *testing.T) {
	w := newWorld(t, 4)
	w.startFirstThree()
	w.nodes[3].start()
	w.runUntil("all ready", time.Minute, w.allReady)
	away, unknown := w.nodes[0], w.nodes[3]
	w.nodes[1].crash()
	w.nodes[2].crash()
	voters := w.meta.GetVoters()
	away.stale = &consensus.Status{Voters: voters, Applied: 5}
	expect := func(when string, want bool) {
		t.Helper()
		for range 30 {
			w.runFor(time.Second)
			away.members.Admit(unknown.info())
		}
		if away.members.Has(4) != want {
			t.Fatalf("%s: node 4 is accepted: %v", when, !want)
		}
	}
	w.meta.Applied = 5
	expect("without a newer log", false)
	unknown.stale = &consensus.Status{Voters: w.meta.GetLearners(), Applied: 9}
	expect("in a group without this node", false)
	unknown.stale, w.meta.Applied, away.stale.Leader = nil, 9, voters[1]
	expect("beside a leader", false)
	away.stale.Leader = nil
	expect("without a leader", true)

	var answer *MemberConfirmed
	away.spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			ctx.Request(away.system.NewLocalPID(actors.NameBootstrap), &actors.Inbound{Peer: unknown.info(), Message: &ConfirmMember{NodeId: 4}})
		case *MemberConfirmed:
			answer = m
		}
	}))
	if w.runFor(time.Second); answer == nil || answer.GetMember() {
		t.Fatalf("others who ask about it get %v", answer)
	}

	away.stale.Leader = w.meta.GetLearners()[0]
	expect("when it has won", true)
	away.stale.Leader = voters[1]
	expect("when another has won", false)
}
