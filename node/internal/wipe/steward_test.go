package wipe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// inMemory returns a cluster whose metadata are a bare state machine.
func inMemory() Cluster {
	machine, index := metadata.New(), uint64(0)
	asOfGroup := func(err error) error {
		if refusal, ok := errors.AsType[*consensus.Refusal](err); ok {
			return &consensus.Error{Code: consensus.CodeRefused, Reason: refusal.Reason, Message: refusal.Message}
		}
		return err
	}
	return Cluster{
		ID: "c",
		Read: func(_ context.Context, q *consensus.Query) (*consensus.Answer, error) {
			request, _ := consensus.Unpack(q.GetRequest())
			result, err := machine.Query(request)
			if err != nil {
				return nil, asOfGroup(err)
			}
			return &consensus.Answer{Result: consensus.Pack(result)}, nil
		},
		Propose: func(_ context.Context, command proto.Message) error {
			index++
			_, err := machine.Apply(consensus.Entry{Index: index, Command: command})
			return asOfGroup(err)
		},
	}
}

func TestRoundEndsAfterAPassWithoutWork(t *testing.T) {
	ctx, cluster, system := t.Context(), inMemory(), live.NewSystem()
	s := newSteward(&local{Config: Config{Within: time.Hour}, system: system, log: system.Log(), cluster: cluster})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	register := func(id uint64) {
		must(cluster.Propose(ctx, &metadata.RegisterNode{Node: &metadata.Node{
			NodeId: id, Replica: id, Address: fmt.Sprintf("node%d:9093", id), Weight: 1, Generation: 1, FeatureLevel: featurelevel.Latest,
		}}))
	}
	// finish reports the end of the present pass for a node, and lets the leader take all steps that it can.
	finish := func(id uint64, rewrote bool) *client.WipeStatus {
		n, _, _ := cluster.note(ctx)
		(&worker{local: &local{Config: Config{NodeID: id}, cluster: cluster}}).send(ctx, report{pass: n.pass(), Rewrote: rewrote})
		for before := (note{}); n.isOpen() && n != before; n, _, _ = cluster.note(ctx) {
			before = n
			s.observe(n)
			must(s.advance(ctx))
		}
		status, err := cluster.Status(ctx)
		must(err)
		return status
	}

	register(1)
	register(2)
	marks := map[string]string{"deleted.7.0": wiping.Mark(1, 1)}
	must(s.noteErasures(ctx, marks))
	_, err := cluster.Begin(ctx, time.Now())
	must(err)
	must(s.noteErasures(ctx, marks)) // the same news again
	for pass := range 3 {
		finish(1, false)
		if status := finish(2, true); len(status.Nodes) != 2 {
			t.Fatalf("after a rewrite in pass %d the status is %+v, want another pass of both nodes", pass+1, status)
		}
	}
	finish(1, false)
	register(3)
	if status := finish(2, false); len(status.Nodes) != 1 || status.Nodes[0].ID != 3 {
		t.Fatalf("the status is %+v, want it to wait for the node that has joined", status)
	}
	if !s.letsRoundFinish(ctx) {
		t.Error("the next round would interrupt a node at work")
	}
	(&worker{local: &local{Config: Config{NodeID: 3}, cluster: cluster}}).send(ctx, report{pass: s.note.pass(), Waits: "no leader", Stalled: true})
	if s.letsRoundFinish(ctx) {
		t.Error("a stalled node would hold up the next round")
	}
	if status := finish(3, false); status.Finished != 1 || !status.OwedSince.IsZero() {
		t.Errorf("the status is %+v, want the end of the wipe", status)
	}
	if left, err := cluster.list(ctx, wiping.MarkPrefix); len(left) > 0 || err != nil {
		t.Errorf("the marks %v of a deleted kind are left: %v", left, err)
	}
}

// A node that returns may get its news through another node's replica of the metadata, while its own still catches up.
func TestReviewFindsAWipeThatTheLocalCopyLacks(t *testing.T) {
	current, lagging, system := inMemory(), inMemory(), live.NewSystem()
	if _, err := current.Begin(t.Context(), time.Now()); err != nil {
		t.Fatal(err)
	}
	cluster := current
	cluster.Read = func(ctx context.Context, q *consensus.Query) (*consensus.Answer, error) {
		if q.GetStale() {
			return lagging.Read(ctx, q)
		}
		return current.Read(ctx, q)
	}
	s := newSteward(&local{Config: Config{Within: time.Hour}, system: system, log: system.Log(), cluster: cluster})
	if err := s.review(t.Context(), nil); err != nil || !s.note.isOpen() {
		t.Errorf("the review finds %+v, want the open round: %v", s.note, err)
	}
}

// An operator may ask for a wipe before the leader of a partition has reported an erasure.
func TestANodeWidensTheScopeByWhatItsReplicasKnow(t *testing.T) {
	ctx, cluster := t.Context(), inMemory()
	_, err := cluster.Begin(ctx, time.Now())
	err = errors.Join(err, cluster.write(ctx, []*metadata.SetConfig{{Key: wiping.MarkPrefix + "wiped.4.0", Value: []byte(wiping.Mark(1, 2))}}))
	n, _, _ := cluster.note(ctx)
	rs := replicas{local: &local{cluster: cluster}, pass: n.pass(), scope: n.Open.Scope, byGroup: map[string]*replica{
		"cart.1.0":  {family: "cart/0/1", peers: []string{"shop"}},
		"shop.2.0":  {family: "shop/0/1", peers: []string{"user"}},
		"user.3.1":  {family: "user/1/2", uncheckedErasures: 1},
		"user.3.0":  {family: "user/0/2"},
		"wiped.4.0": {family: "wiped/0/1", uncheckedErasures: 2},
	}}
	waits := rs.widen(ctx, slices.Sorted(maps.Keys(rs.byGroup)))
	if n, _, _ = cluster.note(ctx); err != nil || waits == "" || n.Open.Pass != 2 || n.Open.Scope != "cart/0/1 shop/0/1 user/1/2" {
		t.Errorf("the round is %+v, and the node waits because %q: %v", n.Open, waits, err)
	}
}

func TestAPeerThatWasDeletedWidensTheScope(t *testing.T) {
	rs := replicas{scope: "a/0/1", byGroup: map[string]*replica{
		"c.3.0": {family: "c/0/1", peers: []string{"deleted"}},
		"b.2.0": {family: "b/0/1", peers: []string{"c"}},
		"d.4.0": {family: "d/0/1", peers: []string{"e"}},
	}}
	kinds := map[string]*metadata.KindView{"a": {}, "b": {}, "c": {}, "d": {}, "e": {}}
	if got := rs.widened(slices.Sorted(maps.Keys(rs.byGroup)), kinds); got != "a/0/1 b/0/1 c/0/1" {
		t.Errorf("the scope is %q", got)
	}
}
