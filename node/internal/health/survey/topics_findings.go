package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

var copyTexts = [...]string{
	copyDown:       "is down",
	copyUndeclared: "doesn't declare the topic",
	copyFailing:    "has a replica that keeps failing",
	copySilent:     "does not answer",
	copyHeld:       "has a copy from before the restore that may have writes which the leader lacks",
	copyUnopened:   "has not opened its replica",
	copyLagging:    "doesn't confirm what the leader writes",
	copyBehind:     "is catching up",
	copyLeaving:    "is about to stop",
	copyInSync:     "is in sync",
}

func (p *trackedPartition) title() string {
	return fmt.Sprintf("topic %s/%d", p.Topic, p.GetPartition())
}

func (p *trackedPartition) example() string { return fmt.Sprintf("%s (%s)", p.title(), p.detail()) }

// describe says what each of the nodes is doing with its copy.
func (p *trackedPartition) describe(nodes []uint64) string {
	texts := make([]string, len(nodes))
	for i, id := range nodes {
		state := p.copyState(id)
		texts[i] = fmt.Sprintf("node %d %s", id, copyTexts[state])
		if progress := p.CopyOn(id).GetProgress(); progress != nil && state == copyBehind {
			texts[i] = fmt.Sprintf("node %d has reached offset %d of %d", id, progress.Offset, progress.Goal)
		}
		if state == copyBehind && p.topic.view.hasSlowLogs(id) {
			texts[i] += " on a slow disk"
		}
		if state == copyUnreachable {
			texts[i] = fmt.Sprintf("the link between the leader, node %d, and node %d is down", p.Leader, id)
		}
	}
	return strings.Join(texts, ", ")
}

// because joins a statement and its reason, which may be empty.
func because(statement, reason string) string { return strings.TrimSuffix(statement+": "+reason, ": ") }

// detail says why the partition is not healthy.
func (p *trackedPartition) detail() string {
	t, lacking := p.topic, p.describe(p.lacking(p.Replicas))
	switch {
	case p.state == client.PartitionUnknown:
		return cmp.Or(t.view.doubt(), lacking)
	case p.state == client.PartitionOffline:
		reason, _ := p.outage()
		return reason
	case p.state == client.PartitionBelowMinimum:
		return because(fmt.Sprintf("%s in sync, and writes need %d", plural.Of(len(p.serving()), "replica"), t.minimum()), lacking)
	case !p.canAcknowledge():
		return because("writes wait for a member of the in-sync set", lacking)
	case p.Move == nil:
		return cmp.Or(lacking, fmt.Sprintf("it has %s, and should have %d", plural.Of(len(p.Replicas), "replica"), t.factor()))
	}
	move := "its move to " + plural.Nodes(p.Move.Target)
	switch stuck := p.state == client.PartitionMoveStuck; {
	case len(p.among(p.awaited(), copyHeld)) > 0:
		return because(move+" waits", lacking)
	case p.awaitsMending():
		return because(move+" waits until the gaps on "+plural.Nodes(p.awaited())+" are filled", lacking)
	case p.awaitsRollCall():
		return because(move+" waits for a check of the disk on "+plural.Nodes(p.awaited()), lacking)
	case stuck && p.Move.StartedMs == 0:
		return because(move+" can't start", p.describe(p.awaited()))
	case stuck:
		return because(fmt.Sprintf("%s has stood still for %v", move, p.stalled().Round(time.Second)), lacking)
	case p.Move.StartedMs == 0:
		return because(move+" is queued", lacking)
	}
	return because(move+" is under way", lacking)
}

// outage says why a partition is offline, and what ends that.
func (p *trackedPartition) outage() (reason, step string) {
	const patience = "wait ten seconds, then look at the log of the metadata's leader"
	orLose := fmt.Sprintf(`; if the data is gone for good, run "rivven-node topics elect %s %d --accept-loss"`, p.Topic, p.GetPartition())
	unanswered, source := p.unanswered(), []uint64{p.Source.GetNodeId()}
	switch {
	case p.topic.isUndeclared():
		return "no node declares the topic", fmt.Sprintf(`deploy a program that declares it, or give up its data with "rivven-node topics delete %s"`, p.Topic)
	case p.topic.isRestored():
		return "the metadata was restored, and the search for the newest copy has not begun", patience
	case len(unanswered) > 0:
		return "the search for the newest copy waits for " + plural.Nodes(unanswered), cmp.Or(p.remedy(unanswered), patience) + orLose
	case p.Recovery.GetAdopted() && p.topic.config.StoredPartitions == 0:
		return fmt.Sprintf("no node stores data with the id %x that it was to adopt", p.topic.config.Id),
			fmt.Sprintf(`run "rivven-node topics delete %s", and adopt the id that the status gives for the data`, p.Topic)
	case len(p.Copies) < int(p.Recovery.GetNeeded()):
		return fmt.Sprintf("the search for the newest copy has found %d of the %d that it needs", len(p.Copies), p.Recovery.Needed),
			"start the nodes that have the data, also those that joined after the backup; if the topic was deleted since, delete it again" + orLose
	case p.Search.GetAcceptLoss():
		return "a loss is accepted, and the replicas are saying where their logs end", cmp.Or(p.remedy(p.Replicas), patience) +
			"; if a disk hangs for good, stop its node"
	case len(p.serving()) == 0 && len(p.among(p.Unconfirmed, copyBehind)) > 0:
		missing := slices.DeleteFunc(slices.Clone(p.Isr), func(id uint64) bool { return p.copyState(id) == copyBehind })
		return because("its replicas have restarted, and their logs must be compared", p.describe(missing)), cmp.Or(p.remedy(missing), patience) + orLose
	case p.Recovery != nil, len(p.serving()) > 0:
		return because("a leader is being elected", p.describe(p.lacking(p.Isr))), patience
	case p.Unused:
		return because("it is being created", p.describe(p.Replicas)), cmp.Or(p.remedy(p.Replicas), patience)
	case p.Source.GetId() != 0:
		return fmt.Sprintf("node %d has lost the last copy that was in sync", source[0]), fmt.Sprintf("restart node %d with the disk that it had", source[0]) + orLose
	case p.Source != nil:
		return because("it waits for the copy that was chosen", p.describe(source)), cmp.Or(p.remedy(source), patience) + orLose
	}
	return because("no replica that is in sync can lead", p.describe(p.Isr)), cmp.Or(p.remedy(p.Isr), patience) + orLose
}

// remedy says what brings the copies on some nodes back. It returns "" if they are all in sync.
func (p *trackedPartition) remedy(nodes []uint64) string {
	var steps []string
	add := func(format string, states ...copyState) {
		if ids := p.among(nodes, states...); len(ids) > 0 {
			steps = append(steps, fmt.Sprintf(format, plural.Nodes(ids)))
		}
	}
	add("start %s", copyDown, copyLeaving)
	add("deploy a program that declares the topic on %s", copyUndeclared)
	add(`check the connections to %s with "rivven-node peers"`, copySilent)
	add(`repair the network between the leader and %s; "rivven-node peers" shows the connections`, copyUnreachable)
	add("if this lasts for more than 30 seconds, look at the app's disk on %s", copyLagging)
	if held := p.among(nodes, copyHeld); len(held) > 0 {
		steps = append(steps, fmt.Sprintf(`save the files of the partition on node %d; then either stop that node and delete them, or give up the writes since the restore `+
			`with "rivven-node topics elect %s %d --node %[1]d --accept-loss"`, held[0], p.Topic, p.GetPartition()))
	}
	add("if this lasts, look at the log of %s", copyFailing, copyUnopened, copyBehind)
	return strings.Join(steps, "; ")
}

// nextStep says what an operator can do for a partition that is not healthy.
func (p *trackedPartition) nextStep() string {
	switch p.state {
	case client.PartitionOffline:
		_, step := p.outage()
		return step
	case client.PartitionBelowMinimum:
		return fmt.Sprintf(`%s; to write with less redundancy meanwhile, run "rivven-node topics update %s --min-in-sync %d", `+
			`and then "--min-in-sync 0", so that the minimum rises again by itself`,
			cmp.Or(p.remedy(p.Replicas), "add nodes that declare the topic"), p.Topic, max(1, len(p.serving())))
	case client.PartitionMoveStuck:
		if p.awaitsMending() {
			return cmp.Or(p.remedy(p.Replicas), "look at the app's disk on "+plural.Nodes(p.awaited())) + "; the old copies stay until the gaps are filled, trimmed or accepted"
		}
		return cmp.Or(p.remedy(p.awaited()), "look at the app's disk on "+plural.Nodes(p.awaited())) + `; "rivven-node topics reassign --help" says how to choose other nodes`
	case client.PartitionUnknown:
		return askAgain
	default:
		return strings.TrimPrefix(p.remedy(p.Replicas)+`; ask "rivven-node members can-stop NODE" before you stop another node`, "; ")
	}
}

// topicFindings returns one finding for all partitions with the same problem. That the metadata may be
// outdated is a finding already.
func (v *View) topicFindings() []client.Finding {
	if !v.current {
		return nil
	}
	in := func(state client.PartitionState) []*trackedPartition {
		return v.trackedWhere(func(p *trackedPartition) bool { return p.state == state && !p.topic.isUndeclared() })
	}
	return slices.Concat(
		summarizePartitions(client.CauseTopicOffline, in(client.PartitionOffline), "there is no leader"),
		summarizePartitions(client.CauseTopicBelowMinimum, in(client.PartitionBelowMinimum), "no write can be acknowledged"),
		summarizePartitions(client.CauseMoveStuck, in(client.PartitionMoveStuck), "a move makes no progress"),
		summarizePartitions(client.CauseTopicReplicaBehind, in(client.PartitionUnderReplicated), "redundancy is reduced"),
		summarizePartitions(client.CauseUnknown, in(client.PartitionUnknown), "the state is unknown"),
		summarizePartitions(client.CauseTopicUndeclared, v.trackedWhere(func(p *trackedPartition) bool { return p.topic.isUndeclared() }), "no replica runs"),
		v.retentionFindings(),
		v.minimumFindings(),
	)
}

func summarizePartitions(cause client.Cause, partitions []*trackedPartition, problem string) []client.Finding {
	if len(partitions) == 0 {
		return nil
	}
	var nodes []uint64
	var topics []string
	for _, p := range partitions {
		nodes, topics = append(nodes, p.culprits()...), append(topics, p.Topic)
	}
	slices.Sort(nodes)
	return []client.Finding{{
		Cause: cause, Nodes: slices.Compact(nodes), Topics: slices.Compact(topics), NextStep: partitions[0].nextStep(),
		Message: fmt.Sprintf("%s in %s, such as %s", problem, plural.Of(len(partitions), "partition"), partitions[0].example()),
	}}
}

// culprits returns the nodes for which the partition waits.
func (p *trackedPartition) culprits() []uint64 {
	if p.recovers() {
		return p.unanswered()
	}
	return p.lacking(p.nodes())
}
