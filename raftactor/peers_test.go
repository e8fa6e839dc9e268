package raftactor

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Replicas that don't belong to the group don't fill the table of peers.
func TestStrangersDoNotDisplaceMembers(t *testing.T) {
	w := cluster(t, 56, 3)
	n := w.followers()[0]
	learner := w.newNode()
	learner.start(nil)
	w.run(time.Second)
	stranger := w.newNode()
	for range peers.Max + 10 {
		stranger.wipe()
		n.arrive(stranger, actors.Control, actors.RaftName("kv"), &wire.Step{Instance: 1}, nil)
		learner.arrive(stranger, actors.Control, actors.RaftName("kv"), &wire.Step{Instance: 1}, nil)
	}
	w.run(0)
	if got := n.metrics.of("messages_refused_total/unknown_sender"); got != peers.Max+10 || n.metrics.of("routes_full_total") != 0 {
		t.Fatalf("%d refused, %d took a place", got, n.metrics.of("routes_full_total"))
	}
	// A replica that waits to be added can't tell yet who belongs to the group.
	if got := learner.metrics.of("routes_full_total"); got == 0 {
		t.Fatalf("%d counted", got)
	}
	add := &consensus.Change{Kind: consensus.ChangeAddLearner, Peer: learner.peer().Proto()}
	if _, ok := w.leader().insist(&consensus.ChangeMembership{Changes: []*consensus.Change{add}}).(*consensus.MembershipChanged); !ok {
		t.Fatal("the learner was not added")
	}
	w.leader().set("a", "1")
	w.agree(learner)
	if _, err := consensus.Reply[*consensus.LeadershipTransferred](w.leader().await(&consensus.TransferLeadership{ToReplica: n.replica()}), nil); err != nil {
		t.Fatal(err)
	}
	n.set("a", "2") // the crowded replica has to reach it now
	w.agree(learner)
	if got := learner.get("a"); got != "2" {
		t.Fatalf("the learner reads %q", got)
	}
}
