package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// stuckAfter is how long a move may make no progress. While the node of its leader sends a snapshot,
	// whose progress is only known in percent and which may wait for others, that is stuckCopyAfter.
	stuckAfter     = time.Minute
	stuckCopyAfter = 30 * time.Minute
)

const askAgain = "ask again in ten seconds, or ask another node"

// findings returns the problems of groups, and those that nodes have reported. Groups with the same
// problem share a finding, which names one of them.
func (v *View) findings() []client.Finding {
	if !v.local.Joined || v.local.Stopping {
		return nil
	}
	return slices.Concat(v.replicaFindings(), v.lostFindings(), v.stateFindings(), v.leaderFindings(), v.splitFindings(), v.topicFindings(),
		v.tokenFindings(), v.ledgerFindings(), v.reportedFindings())
}

func groupCount(n int) string { return plural.Of(n, "group") }

func nodesOf(groups []*Group, matches func(member) bool) []uint64 {
	var all []member
	for _, g := range groups {
		all = append(all, g.members()...)
	}
	return nodeIDs(all, matches)
}

// kindsOf returns the kinds of groups, each once and in ascending order.
func kindsOf(groups []*Group) (kinds []string) {
	for _, g := range groups {
		if g.Kind != nil {
			kinds = append(kinds, g.Kind.GetName())
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// kindsWith is kindsOf for the groups that have reported a cause.
func kindsWith(cause string, problems []*Problem) (kinds []string) {
	for _, p := range problems {
		if kind := KindOf(p.Group); kind != "" && p.Cause == cause {
			kinds = append(kinds, clip(kind))
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// inspection returns the command that shows the group.
func (g *Group) inspection() string {
	if g.Kind != nil {
		return fmt.Sprintf("%q", "rivven-node kinds describe "+g.Kind.GetName())
	}
	return fmt.Sprintf("%q", "rivven-node raft status "+g.Name)
}

// inState returns the groups in a state, without the metadata, which has findings of its own.
func (v *View) inState(state client.GroupState) []*Group {
	return v.filter(func(g *Group) bool { return g.State == state && g.Name != v.ownGroup() })
}

// summarize returns one finding for the groups, or none if there are none.
func summarize(cause client.Cause, groups []*Group, affected func(member) bool, problem, step string) []client.Finding {
	if len(groups) == 0 {
		return nil
	}
	return []client.Finding{{
		Cause:    cause,
		Nodes:    nodesOf(groups, affected),
		Kinds:    kindsOf(groups),
		Message:  fmt.Sprintf("%s in %s, such as %s", problem, groupCount(len(groups)), groups[0].example()),
		NextStep: fmt.Sprintf("%s; %s shows the replicas", step, groups[0].inspection()),
	}}
}

func (v *View) lostFindings() []client.Finding {
	lost := v.inState(client.GroupLost)
	var steps []string
	if ids := nodesOf(lost, func(m member) bool { return m.standing == nodeDown && m.node.blocked }); len(ids) > 0 {
		steps = append(steps, "unblock "+plural.Nodes(ids))
	}
	if ids := nodesOf(lost, func(m member) bool { return m.standing == nodeDown }); len(ids) > 0 {
		steps = append(steps, "start "+plural.Nodes(ids))
	}
	if ids := nodesOf(lost, func(m member) bool { return m.standing == halted }); len(ids) > 0 {
		steps = append(steps, "find out from the log of "+plural.Nodes(ids)+" why replicas have halted")
	}
	gone := nodesOf(lost, below(halted))
	empty := slices.ContainsFunc(lost, (*Group).isEmpty)
	if empty || len(gone) > 0 && lost[0].Kind == nil {
		steps = append(steps, "start the nodes that have its data")
	}
	if empty || len(gone) > 0 && lost[0].Kind != nil {
		steps = append(steps, fmt.Sprintf("if the data is gone for good, run %q", v.repairCommand()))
	}
	return summarize(client.CausePartitionDown, lost, below(unobserved), "the quorum is lost", strings.Join(steps, "; "))
}

// repairCommand returns the command that plans a repair. It must name every node that doesn't
// answer, also one that the lost groups are not known to have a replica on.
func (v *View) repairCommand() string {
	var silent []uint64
	for _, n := range v.nodes {
		if n.record != nil && n.meta == nil && !n.reported {
			silent = append(silent, n.id)
		}
	}
	if len(silent) == 0 {
		return "rivven-node repair plan"
	}
	return "rivven-node repair plan --lost " + plural.IDs(silent)
}

func (v *View) stateFindings() []client.Finding {
	weak := v.inState(client.GroupUnderReplicated)
	step := `stop no further node until "rivven-node wait" returns`
	if meta := v.Groups[0]; meta.State == client.GroupUnderReplicated && !meta.lacksOnlyAbsentNodes() {
		weak = append(weak, meta)
		if v.local.TargetVoters == 0 {
			step += `; without the autopilot, replace lost voters of ` + meta.title() + ` as "rivven-node raft --help" says`
		}
	}
	out := slices.Concat(
		summarize(client.CausePartitionDown, slices.DeleteFunc(v.inState(client.GroupLeaderless), (*Group).works), below(leaving), "no leader is elected",
			`wait some seconds for an election, then look at the connections with "rivven-node peers"`),
		summarize(client.CauseUnderReplicated, weak, below(caughtUp), "redundancy is reduced", step),
		summarize(client.CauseUnknown, v.inState(client.GroupUnknown), below(detached), "the state is unknown", askAgain),
	)
	// That the node knows no leader is a finding already.
	if doubt := cmp.Or(v.doubt(), v.unreported()); doubt != "" && v.Meta(v.self).GetLeader() != nil {
		out = append(out, client.Finding{Cause: client.CauseUnknown, Message: doubt, NextStep: askAgain})
	}
	if kind := v.uncreated(); kind != "" && v.current {
		out = append(out, client.Finding{
			Cause: client.CauseKindUnserved, Message: kind, NextStep: "wait ten seconds, then look at the log of the metadata's leader",
		})
	}
	return out
}

// leaderFindings finds the moves that are stuck, and the leaders that can't handle requests.
func (v *View) leaderFindings() []client.Finding {
	var out []client.Finding
	if stuck := v.filter((*Group).isStuck); len(stuck) > 0 {
		g := stuck[0]
		out = append(out, client.Finding{
			Cause: client.CauseMoveStuck,
			Nodes: nodesOf(stuck, below(caughtUp)),
			Kinds: kindsOf(stuck),
			Message: fmt.Sprintf("a move makes no progress in %s, such as %s, for %v: %s",
				groupCount(len(stuck)), g.title(), g.waited().Round(time.Second), clip(g.leader.Waits)),
			NextStep: fmt.Sprintf("look at the log of node %d; %s shows the replicas", g.leader.node.id, g.inspection()),
		})
	}
	unserved := v.filter(func(g *Group) bool { return g.Kind != nil && g.works() && !g.leader.node.serves(g.Kind) })
	if len(unserved) > 0 {
		g := unserved[0]
		step := fmt.Sprintf("start nodes with a program that has the kind %s, or delete the kind if it is no longer needed", g.Kind.GetName())
		if g.Kind.GetName() == ledger.KindName {
			step = "start nodes that store topics, because only those run the ledger of transactions"
		} else if g.leader.node.program != nil && schema.Find(g.leader.node.program.kinds, g.Kind.GetName()) != nil {
			step = cmp.Or(v.conflicted(), step) // deleting the kind would be bad advice
		}
		out = append(out, client.Finding{
			Cause:    client.CauseKindUnserved,
			Kinds:    kindsOf(unserved),
			Message:  fmt.Sprintf("the leader doesn't run the kind in %s, such as %s on node %d", groupCount(len(unserved)), g.title(), g.leader.node.id),
			NextStep: step,
		})
	}
	idle := v.filter(func(g *Group) bool { return g.obstacle() != "" && g.leader.node.serves(g.Kind) })
	if len(idle) > 0 {
		g := idle[0]
		out = append(out, client.Finding{
			Cause:    client.CausePartitionDown,
			Nodes:    []uint64{g.leader.node.id},
			Kinds:    kindsOf(idle),
			Message:  fmt.Sprintf("the leader serves no requests in %s, such as %s", groupCount(len(idle)), g.example()),
			NextStep: fmt.Sprintf(`look at the log of node %d, and at its connections with "rivven-node peers"`, g.leader.node.id),
		})
	}
	return out
}

func (g *Group) waited() time.Duration {
	return time.Duration(g.leader.GetWaitedMs()) * time.Millisecond
}

func (g *Group) isStuck() bool {
	return g.works() && g.moves() && g.waited() >= stuckAfter && (!g.leader.node.copying || g.waited() >= stuckCopyAfter)
}

// replicaChecks are the problems that a replica names in its status.
var replicaChecks = []struct {
	cause   client.Cause
	text    func(*Replica) string
	problem string
	step    string
}{
	{client.CauseReplicaHalted, (*Replica).GetHalted, "a replica has halted", "and follow the reason; reset no node before, because it may have the only copy of some writes"},
	{client.CauseSnapshotFailing, (*Replica).GetSnapshotError, "a copy is falling behind, because snapshots fail", "check its disk; the Raft log grows until a snapshot succeeds"},
	{client.CauseReplicaProblem, (*Replica).GetProblem, "a replica reports a problem", `compare the replicas with "rivven-node raft status"`},
}

func (v *View) replicaFindings() []client.Finding {
	var out []client.Finding
	for _, check := range replicaChecks {
		var example string
		var nodes []uint64
		groups := v.filter(func(g *Group) bool {
			if g.Name == v.ownGroup() && check.cause == client.CauseReplicaHalted {
				return false // package diagnose reports it
			}
			before := len(nodes)
			for _, s := range g.seen {
				if text := v.text(s, check.text); text != "" {
					if nodes = append(nodes, s.node.id); example == "" {
						example = fmt.Sprintf("%s on node %d: %s", g.title(), s.node.id, clip(text))
					}
				}
			}
			return len(nodes) > before
		})
		if len(groups) > 0 {
			out = append(out, client.Finding{
				Cause:    check.cause,
				Nodes:    slices.Compact(slices.Sorted(slices.Values(nodes))),
				Kinds:    kindsOf(groups),
				Message:  fmt.Sprintf("%s in %s, such as %s", check.problem, groupCount(len(groups)), example),
				NextStep: fmt.Sprintf("look at the log of node %d, %s", nodes[0], check.step),
			})
		}
	}
	return out
}

// Reports says whether any node reports a problem with a cause.
func (v *View) Reports(cause client.Cause) bool {
	return slices.ContainsFunc(v.reportedFindings(), func(f client.Finding) bool { return f.Cause == cause })
}

// reportedFindings returns a finding for each node and cause of [actors.ReportProblem], and only one for
// a cause that is about the whole cluster.
func (v *View) reportedFindings() []client.Finding {
	var out []client.Finding
	shown := map[string]bool{}
	for _, n := range v.nodes {
		left := map[string]int{}
		for _, p := range n.problems {
			left[p.Cause]++
		}
		for _, p := range n.problems {
			if left[p.Cause] == 0 || shown[p.Cause] {
				continue
			}
			if finding.Of(p.Cause).Shared {
				shown[p.Cause] = true
				out = append(out, client.Finding{Cause: client.Cause(p.Cause), Message: v.message(n, p), NextStep: clip(p.NextStep)})
				continue
			}
			where := fmt.Sprintf("node %d", n.id)
			if p.Group != "" {
				where += ", group " + clip(p.Group)
			}
			if more := left[p.Cause] - 1; more > 0 {
				where += fmt.Sprintf(" and %d more", more)
			}
			kinds := kindsWith(p.Cause, n.problems)
			if len(kinds) > 1 { // the message and its advice speak only of the first
				where += ", of the kinds " + clip(strings.Join(kinds, ", "))
			}
			delete(left, p.Cause)
			out = append(out, client.Finding{
				Cause: client.Cause(clip(p.Cause)), Nodes: []uint64{n.id}, Kinds: kinds,
				Message: where + ": " + v.message(n, p), NextStep: clip(p.NextStep),
			})
		}
	}
	return out
}
