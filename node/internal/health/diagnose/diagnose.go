package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// The limits of the checks.
const (
	// MinDiskFree is the free space below which a disk counts as full. It is the room that a segment of the log and a snapshot need.
	MinDiskFree = 64 << 20
	// MaxWriteAge is the time after which a write that is not on the disk yet counts as slow.
	MaxWriteAge = time.Second
	// MaxClockOffset is the tolerated difference between two clocks.
	MaxClockOffset = time.Second
)

var checks = []func(Facts) []client.Finding{
	checkQuorum, checkReplicas, checkJoined, checkStopping, checkDisks, checkPartitions, checkNodes, checkMoves, checkCertificate, checkClocks, checkVersions,
}

// Diagnose returns the problems that the facts show, the most urgent first.
func Diagnose(f Facts) client.Diagnosis {
	if f.Blocked != "" { // it reaches no other node, so all else that it sees would mislead
		step := fmt.Sprintf(`stop it; or, to let it join again, run "rivven-node members unblock %d" on a member`, f.Self)
		found := one(client.CauseNotJoined, []uint64{f.Self}, step, "the cluster has blocked node %d: %s", f.Self, f.Blocked)
		return client.Diagnosis{Verdict: client.VerdictUnavailable, Findings: found}
	}
	if found := checkLeftBehind(f); found != nil { // the same holds here
		return client.Diagnosis{Verdict: client.VerdictUnavailable, Findings: found}
	}
	d := client.Diagnosis{Verdict: client.VerdictHealthy, Findings: []client.Finding{}}
	for _, check := range checks {
		d.Findings = append(d.Findings, check(f)...)
	}
	for _, found := range d.Findings {
		if found.Cause == client.CauseNoLeader && f.SilentLeader != 0 {
			continue // requests reach the leader through another node
		}
		if finding.Of(found.Cause).Impact == finding.Unavailable || found.Cause == client.CauseReplicaHalted && slices.Contains(found.Nodes, f.Self) {
			d.Verdict = client.VerdictUnavailable
		}
	}
	d.Findings = append(d.Findings, f.Findings...)
	if len(d.Findings) > 0 && d.Verdict == client.VerdictHealthy {
		d.Verdict = client.VerdictDegraded
	}
	slices.SortStableFunc(d.Findings, func(a, b client.Finding) int { return finding.Of(a.Cause).Rank() - finding.Of(b.Cause).Rank() })
	return d
}

func one(cause client.Cause, nodes []uint64, nextStep, format string, args ...any) []client.Finding {
	return []client.Finding{{Cause: cause, Nodes: nodes, Message: fmt.Sprintf(format, args...), NextStep: nextStep}}
}

func checkQuorum(f Facts) []client.Finding {
	switch {
	case !f.Joined || f.Stopping || f.Leader != 0:
		return nil
	case f.LostQuorum != "":
		return one(client.CauseLostQuorum, nil, `start the missing nodes; if their disks are lost for good, see "rivven-node recover plan --help"`, "%s", f.LostQuorum)
	case f.SilentLeader != 0:
		return one(client.CauseNoLeader, nil, `ask another node, which can observe more; if this lasts, find the broken link with "rivven-node peers"`,
			"node %d can't reach node %d, which the others follow as the leader of %s", f.Self, f.SilentLeader, f.groupTitle())
	}
	return one(client.CauseNoLeader, nil, `wait some seconds for an election; if there is still no leader, look at the connections with "rivven-node peers"`,
		"node %d knows no leader of %s", f.Self, f.groupTitle())
}

func checkReplicas(f Facts) []client.Finding {
	var out []client.Finding
	for _, n := range f.Nodes {
		if n.Replica != nil && n.Replica.Halted != "" {
			out = append(out, one(client.CauseReplicaHalted, []uint64{n.ID}, fmt.Sprintf(`look at the log of node %d; "rivven-node recover --help" lists the ways to repair a replica`, n.ID),
				"%s's replica on node %d has stopped: %s", f.groupTitle(), n.ID, n.Replica.Halted)...)
		}
	}
	return out
}

func checkStopping(f Facts) []client.Finding {
	if !f.Stopping {
		return nil
	}
	return one(client.CauseStopping, []uint64{f.Self}, "ask another node", "node %d is about to stop", f.Self)
}

func checkDisks(f Facts) []client.Finding {
	var out []client.Finding
	for _, n := range f.Nodes {
		switch r := n.Replica; {
		case r == nil:
		case r.DiskFree >= 0 && r.DiskFree < MinDiskFree:
			out = append(out, one(client.CauseDiskFull, []uint64{n.ID}, fmt.Sprintf("free space on the disk of node %d, or make it larger", n.ID),
				"the disk of node %d has %d MiB of free space, less than %d MiB: its writes fail when the log needs more", n.ID, r.DiskFree>>20, MinDiskFree>>20)...)
		case r.WriteAge >= MaxWriteAge:
			out = append(out, one(client.CauseDiskSlow, []uint64{n.ID}, fmt.Sprintf(`check the disk of node %d with "rivven-node check perf"`, n.ID),
				"node %d has waited for its disk for %v", n.ID, r.WriteAge.Round(100*time.Millisecond))...)
		}
	}
	return out
}

func checkNodes(f Facts) []client.Finding {
	holds := map[uint64]bool{}
	for _, p := range f.Partitions {
		for _, id := range p.Replicas {
			holds[id] = true
		}
	}
	var out []client.Finding
	for _, n := range f.Nodes {
		if n.isTooOld() {
			out = append(out, tooOld(&n, holds[n.ID])...)
			continue
		}
		if n.State == client.StateAlive && n.Replica == nil && (n.Registered || n.Voter) { // the membership notices a killed process after some seconds
			out = append(out, one(client.CauseNodeDown, []uint64{n.ID},
				`ask again in ten seconds; if it is still listed as alive, other nodes can reach it, so find the broken link with "rivven-node peers"`,
				"node %d at %s does not answer at the moment", n.ID, n.Address)...)
			continue
		}
		if f.Group != "" && n.State == client.StateDead {
			step := fmt.Sprintf(`start it, or remove it for good with "rivven-node raft remove %s --node %d"`, f.Group, n.ID)
			out = append(out, one(client.CauseNodeDown, []uint64{n.ID}, step, "node %d at %s does not answer", n.ID, n.Address)...)
			continue
		}
		if n.up() && n.State != client.StateSuspect || !n.Registered && !n.Voter || n.State == client.StateLeft && !n.Voter && !holds[n.ID] {
			continue // a node that was stopped and has nothing is only listed
		}
		if n.Blocked {
			step := fmt.Sprintf(`run %s, or let it back with "rivven-node members unblock %d"`, removal(n.ID, holds[n.ID]), n.ID)
			out = append(out, one(client.CauseNodeDown, []uint64{n.ID}, step, "node %d at %s is blocked", n.ID, n.Address)...)
			continue
		}
		if n.OtherCluster {
			out = append(out, inOtherCluster(&n)...)
			continue
		}
		what := map[client.State]string{client.StateDead: "does not answer any more", client.StateSuspect: "does not answer at the moment", client.StateLeft: "was stopped"}[n.State]
		if what == "" {
			what = "has not been seen"
		}
		out = append(out, one(client.CauseNodeDown, []uint64{n.ID}, "start it, or remove it for good with "+removal(n.ID, holds[n.ID]),
			"node %d at %s %s", n.ID, n.Address, what)...)
	}
	return out
}

// removal returns the commands that remove a node that doesn't run.
func removal(node uint64, hasReplicas bool) string {
	if hasReplicas {
		return fmt.Sprintf(`"rivven-node members drain %d" and then "rivven-node members remove %[1]d"`, node)
	}
	return fmt.Sprintf(`"rivven-node members remove %d"`, node)
}

// checkCertificate splits a warning into the problem and the command that solves it.
func checkCertificate(f Facts) []client.Finding {
	if f.Certificate == "" {
		return nil
	}
	message, remedy, found := strings.Cut(f.Certificate, ": ")
	if !found {
		remedy = `make a new one with "rivven-node tls cert create --renew"`
	}
	return one(client.CauseCertificateExpires, []uint64{f.Self}, remedy, "%s", message)
}

// checkClocks compares the clocks with the median, so that the node whose clock is wrong is named, even if it is the one that compares.
func checkClocks(f Facts) []client.Finding {
	var offsets []time.Duration
	for _, n := range f.Nodes {
		if n.Replica != nil {
			offsets = append(offsets, n.Replica.ClockOffset)
		}
	}
	if len(offsets) < 2 {
		return nil
	}
	slices.Sort(offsets)
	median := offsets[(len(offsets)-1)/2]
	var out []client.Finding
	for _, n := range f.Nodes {
		if n.Replica == nil {
			continue
		}
		difference, direction := n.Replica.ClockOffset-median, "ahead of"
		if difference < 0 {
			difference, direction = -difference, "behind"
		}
		if difference-n.Replica.ClockError > MaxClockOffset {
			out = append(out, one(client.CauseClockSkew, []uint64{n.ID}, "synchronise the clocks, for example with chrony: certificates and reminders depend on them",
				"the clock of node %d is %v %s the others", n.ID, difference.Round(time.Second/10), direction)...)
		}
	}
	return out
}

func checkVersions(f Facts) []client.Finding {
	versions, levels := map[string][]uint64{}, map[uint32][]uint64{}
	newest := uint32(0)
	for _, n := range f.Nodes {
		if n.up() && n.Version != "" {
			versions[n.Version] = append(versions[n.Version], n.ID)
		}
		if n.up() && n.Version != "" || n.Registered && n.FeatureLevel > 0 { // a stopped node holds back the level too
			levels[n.FeatureLevel] = append(levels[n.FeatureLevel], n.ID)
			newest = max(newest, n.FeatureLevel)
		}
	}
	if len(levels) > 1 {
		var behind []uint64
		oldest := newest
		for level, ids := range levels {
			if level < newest {
				behind, oldest = append(behind, ids...), min(oldest, level)
			}
		}
		slices.Sort(behind)
		return one(client.CauseVersionSkew, behind, fmt.Sprintf("upgrade %s", plural.Nodes(behind)),
			"%s can't apply the commands of feature level %d yet, so the cluster uses level %d", plural.Nodes(behind), newest, max(oldest, featurelevel.Floor))
	}
	if len(versions) < 2 {
		return nil
	}
	parts := make([]string, 0, len(versions))
	for version, ids := range versions {
		verb := "run"
		if len(ids) == 1 {
			verb = "runs"
		}
		parts = append(parts, fmt.Sprintf("%s %s %s", plural.Nodes(ids), verb, version))
	}
	slices.Sort(parts)
	return one(client.CauseVersionSkew, nil, "finish the upgrade, so that all nodes run the same version", "the nodes run different versions: %s", strings.Join(parts, ", "))
}

func partitionCount(n int) string { return plural.Of(n, "partition") }
