package survey

import (
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const cart = "cart.1.0"

// healthyView has three nodes, whose replica ids are ten times their ids. Node 1 leads all groups.
func healthyView(partitions uint32) *View {
	v := newView(1, Local{Joined: true, TargetVoters: 3})
	kind := &metadata.KindView{Kind: &metadata.Kind{Name: "cart", Id: 1, Type: metadata.KindDurable, ReplicationFactor: 3}}
	v.Kinds, v.index = []*metadata.KindView{kind}, 9
	groups := []string{actors.GroupMeta}
	for i := range partitions {
		p := &metadata.KindPartition{Kind: "cart", Partition: i, Version: 1, SettledVersion: 1}
		p.Replicas = []*metadata.KindReplica{{NodeId: 1, Replica: 10}, {NodeId: 2, Replica: 20}, {NodeId: 3, Replica: 30}}
		kind.Partitions = append(kind.Partitions, p)
		groups = append(groups, kind.Kind.Group(p).Name())
	}
	for id := uint64(1); id <= 3; id++ {
		n := v.addNode(id)
		n.member = &membership.Member{NodeId: id, State: membership.StateAlive}
		n.record = &metadata.Node{NodeId: id, Replica: 10 * id, Weight: 1, Kinds: []string{"cart"}}
		n.meta = &consensus.Status{Self: &consensus.Peer{NodeId: id, Replica: 10 * id}, Leader: &consensus.Peer{NodeId: 1}, Commit: 9}
		n.reported = true
		for _, group := range groups {
			v.addReplica(n, &Replica{
				Group: group, Id: 10 * id, Term: 2, Leader: 10, Commit: 9, Applied: 9, LastIndex: 9, Quiesced: true,
				Voters: []uint64{10, 20, 30}, VoterNodes: []uint64{1, 2, 3},
			})
		}
	}
	return v
}

// fixture is a view with its only partition, and the replicas of that.
type fixture struct {
	*View
	p *metadata.KindPartition
	r []sighting
}

func (f fixture) keepVoters(group string, n int) {
	for _, s := range f.replicas[group] {
		s.Voters, s.VoterNodes = s.Voters[:n], s.VoterNodes[:n]
	}
}

func TestJudgement(t *testing.T) {
	const (
		healthy, moving, weak = client.GroupHealthy, client.GroupMoving, client.GroupUnderReplicated
		safe, unsafe, unknown = client.StopSafe, client.StopUnsafe, client.StopUnknown
		reduced, down         = client.CauseUnderReplicated, client.CausePartitionDown
	)
	passing := []string{
		"one voter of three", "too few are wanted", "too many are wanted", "moves to the node", "joint", "change not durable",
		"metadata lacks a voter", "only new replicas", "only new replicas have answered",
		"no leader", "deposed leader", "lag", "backlog", "loading", "short log", "redundancy comes before versions",
	}
	for name, c := range map[string]struct {
		change  func(fixture)
		state   client.GroupState
		stop    client.StopAnswer // for node 1
		missing string
		cause   client.Cause // the most urgent
	}{
		"healthy":            {func(fixture) {}, healthy, safe, "", ""},
		"no leader":          {func(f fixture) { f.r[0].Leader = 0 }, client.GroupLeaderless, unsafe, "follows no leader", down},
		"deposed leader":     {func(f fixture) { f.r[1].Term, f.r[2].Term = 3, 3 }, client.GroupLeaderless, unsafe, "follows no leader", down},
		"one voter of three": {func(f fixture) { f.keepVoters(cart, 1) }, weak, unsafe, "1 of 3 voters", reduced},
		"too few are wanted": {func(f fixture) {
			f.keepVoters(cart, 1)
			f.p.Replicas = f.p.Replicas[:1]
		}, weak, unsafe, "1 of 3 voters", reduced},
		"too many are wanted": {func(f fixture) { f.Kinds[0].Kind.ReplicationFactor = 1 }, moving, unsafe, "should have 1", ""},
		"too few nodes":       {func(f fixture) { f.Kinds[0].Kind.ReplicationFactor = 5 }, healthy, safe, "", client.CauseMoveBlocked},
		"moves to the node":   {func(f fixture) { f.p.Replicas, f.p.Version = f.p.Replicas[:1], 2 }, moving, unsafe, "move", ""},
		"joint":               {func(f fixture) { f.r[0].Incoming, f.r[0].Outgoing = f.r[0].Voters, []uint64{10} }, moving, unsafe, "move", ""},
		"change not durable":  {func(f fixture) { f.r[0].ChangePending = true }, moving, unsafe, "move", ""},
		"lag":                 {func(f fixture) { f.r[0].Behind = []uint64{30} }, weak, unsafe, "node 3 catches up", reduced},
		"loading":             {func(f fixture) { f.r[2].Loading = true }, weak, unsafe, "node 3 catches up", reduced},
		"backlog":             {func(f fixture) { f.r[2].ApplyLagMs = 5001 }, weak, unsafe, "node 3 catches up", reduced},
		"short log":           {func(f fixture) { f.r[2].LastIndex = 8 }, weak, unsafe, "node 3 catches up", reduced},
		"another node stops":  {func(f fixture) { f.node(3).stopping = true }, weak, unsafe, "about to stop", reduced},
		"unregistered directory": {func(f fixture) {
			f.node(3).meta.Self.Replica = 31
			f.replicas[cart] = f.r[:2]
		}, weak, unsafe, "node 3 has lost its data", reduced},
		"unregistered restart":   {func(f fixture) { f.node(3).member.Generation++ }, healthy, safe, "not registered", ""},
		"old metadata":           {func(f fixture) { f.index-- }, healthy, unknown, "not caught up with the metadata", client.CauseUnknown},
		"metadata lacks a voter": {func(f fixture) { f.keepVoters(actors.GroupMeta, 2) }, healthy, unsafe, "the metadata (it has 2 of 3", reduced},
		"a draining node needs no vote": {func(f fixture) {
			f.keepVoters(actors.GroupMeta, 2)
			f.node(3).record.Drain = true
		}, healthy, unsafe, "", client.CauseMoveBlocked},
		"silent replicas":           {func(f fixture) { f.replicas[cart] = f.r[:1] }, client.GroupUnknown, unknown, "does not answer", client.CauseUnknown},
		"leader without the kind":   {func(f fixture) { f.node(1).record.Kinds = nil }, client.GroupLeaderless, safe, "", client.CauseKindUnserved},
		"leader that doesn't serve": {func(f fixture) { f.r[0].Obstacle = "it waits" }, client.GroupLeaderless, safe, "node 1 leads, but it waits", down},
		"only new replicas": {func(f fixture) {
			f.keepVoters(cart, 0)
			f.p.Version, f.r[0].Leader = 2, 0
		}, client.GroupLost, unsafe, "no replica with its data", down},
		"only new replicas have answered": {func(f fixture) {
			f.keepVoters(cart, 0)
			f.p.Version, f.r[0].Leader = 2, 0
			f.addNode(4).member = &membership.Member{State: membership.StateSuspect}
		}, client.GroupUnknown, unknown, "no replica with its data", client.CauseUnknown},
		"group of the app": {func(f fixture) {
			f.addReplica(f.node(1), &Replica{Group: "locks", Id: 10, Leader: 10, Voters: []uint64{10}, VoterNodes: []uint64{1}})
		}, healthy, unsafe, "", ""},
		"redundancy comes before versions": {func(f fixture) {
			f.node(1).member.Tags = map[string]string{membership.TagVersion: "a"}
			f.node(2).member.Tags = map[string]string{membership.TagVersion: "b"}
			f.r[0].Behind = []uint64{30}
		}, weak, unsafe, "catches up", reduced},
	} {
		t.Run(name, func(t *testing.T) {
			v := healthyView(1)
			c.change(fixture{v, v.Kinds[0].Partitions[0], v.replicas[cart]})
			v.judge()
			if state := v.Partitions("cart")[0].State; state != c.state {
				t.Errorf("state %s, want %s", state, c.state)
			}
			if check := v.CanStop(1); check.Answer != c.stop {
				t.Errorf("%+v, want %s", check, c.stop)
			}
			if soon := v.MayStopSoon(1); soon != slices.Contains(passing, name) {
				t.Errorf("may stop soon: %v", soon)
			}
			r := v.Redundancy()
			if !strings.Contains(r.Missing, c.missing) || (r.Missing == "") != (c.missing == "") || r.MissingOnRunningNodes != r.Missing {
				t.Errorf("%+v, want %q", r, c.missing)
			}
			if found := slices.Concat(v.Diagnosis("").Findings, []client.Finding{{}}); found[0].Cause != c.cause {
				t.Errorf("%+v, want %q", found, c.cause)
			}
		})
	}
}

func TestCanStopIgnoresOnlyTheHaltedReplicasOfANode(t *testing.T) {
	v := healthyView(2)
	for _, r := range v.replicas[cart][1:] {
		r.Halted = "this program doesn't know field 2"
	}
	v.judge()
	for node, want := range map[uint64]client.StopAnswer{1: client.StopUnsafe, 2: client.StopSafe, 3: client.StopSafe} {
		if check := v.CanStop(node); check.Answer != want {
			t.Errorf("%+v, want %s", check, want)
		}
	}

	v = healthyView(2)
	v.replicas[cart][1].Halted = "this program doesn't know field 2"
	v.replicas["cart.1.1"][2].Loading = true
	v.judge()
	if check := v.CanStop(2); check.Answer != client.StopUnsafe {
		t.Errorf("its other replica is needed, but the answer is %+v", check)
	}
}

// A recovery or a restore gives a node's replicas new ids, and the metadata learns them later.
func TestRecoveredReplicaHasNotLostItsData(t *testing.T) {
	for leader, want := range map[uint64]string{0: "node 1 follows no leader", 11: "node 2 is down"} {
		v := healthyView(1)
		v.node(1).meta.Self.Replica = 11
		v.node(2).member.State, v.node(3).member.State = membership.StateDead, membership.StateDead
		for _, group := range []string{actors.GroupMeta, cart} {
			v.replicas[group] = nil
			v.addReplica(v.node(1), &Replica{Group: group, Id: 11, Leader: 11, Voters: []uint64{11}, VoterNodes: []uint64{1}})
		}
		v.replicas[cart][0].Leader = leader
		v.judge()
		if got := v.Partitions("cart")[0].detail(); got != want {
			t.Errorf("with leader %d: got %q, want %q", leader, got, want)
		}
	}
}

// cutOff returns the view of node 3, which can't reach node 1. Node 2 reaches both.
func cutOff() *View {
	v := healthyView(1)
	v.self = 3
	v.node(1).meta, v.node(1).reported = nil, false
	v.node(3).meta.Leader = nil
	v.replicas[actors.GroupMeta], v.replicas[cart] = v.replicas[actors.GroupMeta][1:], v.replicas[cart][1:]
	v.replicas[actors.GroupMeta][1].Leader, v.replicas[cart][1].Leader = 0, 0
	return v
}

func TestNodeThatCantReachTheLeaderReportsNoOutage(t *testing.T) {
	v := cutOff()
	v.judge()
	if d := v.Diagnosis(""); d.Verdict != client.VerdictDegraded || !strings.Contains(d.Findings[0].Message, "node 3 can't reach node 1") {
		t.Errorf("%+v", d)
	}
	for name, change := range map[string]func(*View){
		"the leader is dead":     func(v *View) { v.node(1).member.State = membership.StateDead },
		"nobody else follows it": func(v *View) { v.replicas[actors.GroupMeta][0].Leader = 0 },
		"a later term has begun": func(v *View) { v.replicas[actors.GroupMeta][1].Term++ },
	} {
		v := cutOff()
		change(v)
		v.judge()
		if d := v.Diagnosis(""); d.Verdict != client.VerdictUnavailable {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestPartitionWhoseLeaderIsOutOfReachIsNotDown(t *testing.T) {
	v := healthyView(1)
	v.replicas[cart] = v.replicas[cart][:2]
	v.replicas[cart][0].Leader, v.replicas[cart][1].Leader = 30, 30
	v.node(3).meta, v.node(3).reported = nil, false
	v.judge()
	if state, d := v.Partitions("cart")[0].State, v.Diagnosis(""); state != client.GroupUnknown || d.Verdict != client.VerdictDegraded {
		t.Errorf("%s, %+v", state, d)
	}
}

func TestQuorumOfUnseenVotersIsNotLost(t *testing.T) {
	voters := []*consensus.Peer{{NodeId: 1}}
	if q := QuorumOf(voters, membership.View{4: {State: membership.StateAlive}}); q.Lost() {
		t.Error(q)
	}
	if !QuorumOf(voters, membership.View{1: {State: membership.StateDead}}).Lost() {
		t.Error("the only voter is dead, and the quorum is not lost")
	}
}

func TestAnswersAreBounded(t *testing.T) {
	v := healthyView(100)
	v.node(3).stopping = true
	v.judge()
	if check, d := v.CanStop(1), v.Diagnosis(""); len(check.Reasons) != maxRisks || check.More != 101-maxRisks || len(d.Findings) != 1 {
		t.Errorf("%+v\n%+v", check, d)
	}
}

// BenchmarkJudge judges 10,000 groups of three replicas.
func BenchmarkJudge(b *testing.B) {
	v := healthyView(10_000)
	for b.Loop() {
		v.judge()
		if v.Redundancy().Missing != "" || v.Diagnosis("").Verdict != client.VerdictHealthy {
			b.Fatal(v.Diagnosis(""))
		}
	}
}
