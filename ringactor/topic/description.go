package topic

import (
	"encoding/hex"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Description is a topic with its settings and the assignment of its partitions. Nodes are given by their ids.
type Description struct {
	Name string
	ID   string // 32 hexadecimal digits
	// Tracked is true if the app's replicas report who has the data. The cluster knows nothing about the data of other topics.
	Tracked           bool
	ReplicationFactor int
	MinInSync         int
	UncleanElection   bool
	// MinInSyncFollows is true if the minimum follows the factor. MinInSync is below a majority while replicas catch up.
	MinInSyncFollows bool
	// Settings is nil if the topic has no [Settings].
	Settings map[string]string
	// Partitions is indexed by the number of the partition.
	Partitions []Partition
	// MayBeStale is true if the description comes from this node's copy of the metadata, and the node hears nothing
	// from a majority. The partitions may have other leaders by now.
	MayBeStale bool
	// UnknownID is true if the topic was created with [Config.Adopt], but all nodes have said that they store nothing
	// under that id. Its partitions stay [Recovering]. Delete it, and adopt the right id.
	UnknownID bool
	// Warnings has a sentence for each setting that probably doesn't do what was meant, such as retention.ms. Only
	// [Client.Describe] and [Client.List] set it.
	Warnings []string
	// RestoreEpoch is 0 unless the topic was restored, recovered or adopted. Only the leaders since then have higher epochs.
	// It is the highest possible number for the moment until a restored cluster has begun to recover the topic.
	RestoreEpoch uint64
}

// Partition says where a partition is, and whether it can serve.
type Partition struct {
	Key   Key
	State State
	// Leader is 0 while a tracked partition has none. An untracked partition keeps its last leader when it is offline.
	Leader uint64
	Epoch  uint64
	// PID is the leader's replica actor. It is nil if there is no leader, or the topic is untracked.
	PID      *actor.PID
	Replicas []uint64
	// InSync lists the replicas that have every acknowledged write. It is empty for an untracked topic.
	InSync []uint64
	// Eligible lists the replicas that may be elected without accepting a loss. For a tracked topic it equals
	// InSync. For an untracked topic it only says that their nodes were alive.
	Eligible []uint64
	// CatchingUp lists the replicas outside InSync whose progress the leader has reported.
	CatchingUp []Progress
	// Move is nil unless the replicas are changing.
	Move *Move
	// Pinned is true if the replicas were chosen with [Client.Reassign] or [Client.CancelMove].
	Pinned bool
	// PreferredLeader is the node that was chosen with [Client.Elect], or 0.
	PreferredLeader uint64
	// Failing lists the replicas whose actors keep failing.
	Failing []uint64
	// Unanswered lists the nodes that have not told a recovering partition what they store.
	Unanswered []uint64
	// Lagging lists the members of InSync that writes have to wait for: they lag, or have restarted and not caught up.
	Lagging []uint64
	// Unreachable lists the replicas on running nodes to which the leader has no connection.
	Unreachable []uint64
	// Copies lists the replicas that have said where their logs end. All running replicas do that while the partition
	// is offline. Otherwise only held copies are listed.
	Copies []Copy
	// BestCopy is the node with which an offline partition would go on if you accepted a loss now, or 0 if that is unknown.
	BestCopy uint64
	// LossEpoch is 0 unless a loss of writes was accepted. Only the leaders since the last one have higher epochs.
	LossEpoch uint64
}

// Copy says where the log of one replica ends.
type Copy struct {
	Node uint64
	End  Position
	// Held is true if the copy has turned up after the recovery from a restore, and may have writes that the leader
	// lacks. It is neither overwritten nor deleted. See [Election] for how to go on with it.
	Held bool
}

// State sums up a partition. Later versions may add states.
type State string

// The states of a partition. An untracked partition is either Online or Offline.
const (
	Online          State = "online"           // it has a leader and, if tracked, as many in-sync replicas as the factor
	UnderReplicated State = "under_replicated" // it takes writes, but fewer replicas than the factor are in sync and running
	BelowMinimum    State = "below_minimum"    // it has a leader, but too few working replicas to acknowledge a write
	Starting        State = "starting"         // it is new, and waits for its replicas to open
	Recovering      State = "recovering"       // it looks for its best copy after the metadata was restored
	Offline         State = "offline"          // it has no leader
)

// Move is a change of a partition's replicas that has not ended.
type Move struct {
	From, To []uint64
	Reason   string
	// Started is zero while the move waits for its turn.
	Started time.Time
}

// Progress is what the leader has last reported with [Replica.CatchingUp].
type Progress struct {
	Node         uint64
	Offset, Goal uint64
	// Advanced is when Offset last rose.
	Advanced time.Time
}

func describe(a *nodeview.TopicsAnswer[metadata.State], view *metadata.TopicView) Description {
	t := view.GetTopic()
	d := describeTopic(a, t, false)
	d.Partitions = make([]Partition, 0, len(view.GetPartitions()))
	for _, p := range view.GetPartitions() {
		d.Partitions = append(d.Partitions, describePartition(a, t, p, Key{d.Name, d.ID, p.Partition}))
		d.UnknownID = d.UnknownID || hasUnknownID(a, t, p)
	}
	return d
}

func describeWithWarnings(a *nodeview.TopicsAnswer[metadata.State], view *metadata.TopicView) Description {
	d, storage := describe(a, view), logsettings.Log
	switch partitions := view.GetPartitions(); {
	case !d.Tracked:
		storage = logsettings.Untracked
	case len(partitions) > 0 && slices.ContainsFunc(partitions[0].Copies, (*metadata.Copy).GetOwnProtocol):
		storage = logsettings.OwnProtocol
	}
	d.Warnings = logsettings.Warnings(d.Settings, storage)
	return d
}

// describeTopic leaves out the partitions.
func describeTopic(a *nodeview.TopicsAnswer[metadata.State], t *metadata.Topic, unknownID bool) Description {
	restoreEpoch := t.GetRestoredFloor()
	if t != nil && isRestored(a, t) {
		restoreEpoch = math.MaxUint64
	}
	return Description{
		Name: t.GetName(), ID: hex.EncodeToString(t.GetId()), Tracked: t.GetTracked(), ReplicationFactor: int(t.GetReplicationFactor()),
		MinInSync: int(t.GetMinIsr()), UncleanElection: t.GetUncleanElection(), Settings: t.SettingsMap(), MayBeStale: a.MayBeStale, UnknownID: unknownID,
		RestoreEpoch: restoreEpoch, MinInSyncFollows: t.GetMinimumRule() == metadata.MinimumRule_MINIMUM_RULE_FOLLOWS,
	}
}

// isRestored reports whether a topic's records are from before a restore, so that its recovery is about to begin.
func isRestored(a *nodeview.TopicsAnswer[metadata.State], t *metadata.Topic) bool {
	return t.Tracked && t.Cluster != a.Cluster
}

// awaitsCopy reports whether a running node is still opening its copy. An accepted loss waits for that, so nobody can
// tell yet which copy is the best.
func awaitsCopy(s *metadata.State, t *metadata.Topic, p *metadata.Partition) bool {
	unanswered := s.Unanswered(p)
	return t.RanksCopies && slices.ContainsFunc(p.Replicas, func(node uint64) bool {
		if n := s.Node(node); n.GetState() != metadata.NodeAlive || !n.Declares(p.Topic) || slices.Contains(p.Failing, node) {
			return false
		}
		if p.Recovery != nil {
			return slices.Contains(unanswered, node)
		}
		return p.CopyOn(node) != nil && !s.HasToldEnd(p.CopyOn(node))
	})
}

func hasUnknownID(a *nodeview.TopicsAnswer[metadata.State], t *metadata.Topic, p *metadata.Partition) bool {
	return p.Recovery.GetAdopted() && !isRestored(a, t) && t.StoredPartitions == 0 && len(a.State.Unanswered(p)) == 0
}

// dependsOn reports whether describePartition reads the record of one of the given nodes. For a partition that recovers
// or has no leader, it reads them all.
func dependsOn(p *metadata.Partition, nodes map[uint64]bool) bool {
	return p.Leader == 0 || p.Recovery != nil || nodes[p.Leader] || slices.ContainsFunc(p.Copies, func(c *metadata.Copy) bool { return nodes[c.NodeId] })
}

// describePartition copies all lists, because the records belong to the replicated state.
func describePartition(a *nodeview.TopicsAnswer[metadata.State], t *metadata.Topic, p *metadata.Partition, key Key) Partition {
	s := a.State
	if isRestored(a, t) {
		p = &metadata.Partition{Topic: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, Recovery: &metadata.Recovery{},
			LossEpoch: p.LossEpoch}
	}
	out := Partition{
		Key: key, State: stateOf(s, t, p), Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: cloned(p.Replicas), Eligible: cloned(p.Isr),
		Pinned: p.Pinned, PreferredLeader: p.PreferredLeader, Failing: cloned(p.Failing), Unanswered: cloned(s.Unanswered(p)),
	}
	if m := p.Move; m != nil {
		out.Move = &Move{From: cloned(m.Origin), To: cloned(m.Target), Reason: m.Reason, Started: timeOf(m.StartedMs)}
	}
	if !t.Tracked {
		return out
	}
	out.InSync = cloned(p.Isr)
	out.LossEpoch = p.LossEpoch
	if leader := s.Node(p.Leader); leader != nil {
		out.PID = key.PID(leader.Address)
	}
	out.Lagging, out.Unreachable = cloned(slices.Concat(p.Lagging, p.Unconfirmed)), cloned(p.Unreachable)
	if p.Leader == 0 && !p.Unused && (t.RanksCopies || p.Recovery != nil) && !awaitsCopy(s, t, p) {
		out.BestCopy = s.BestLeft(p, func(node uint64) bool { return s.Node(node).GetState() == metadata.NodeAlive })
	}
	for _, c := range p.Copies {
		if s.HasToldEnd(c) && (!p.Unused || c.Held) {
			out.Copies = append(out.Copies, Copy{Node: c.NodeId, End: Position{Epoch: c.End.Epoch, Offset: c.End.Offset}, Held: c.Held})
		}
		if at := c.Progress; at != nil && !slices.Contains(p.Isr, c.NodeId) {
			out.CatchingUp = append(out.CatchingUp, Progress{Node: c.NodeId, Offset: at.Offset, Goal: at.Goal, Advanced: timeOf(at.AtMs)})
		}
	}
	return out
}

func stateOf(s *metadata.State, t *metadata.Topic, p *metadata.Partition) State {
	var running uint32 // the in-sync set keeps stopped replicas rather than shrink below the minimum
	for _, node := range p.Isr {
		if s.IsOpen(p.CopyOn(node)) && !slices.Contains(p.Lagging, node) && !slices.Contains(p.Unconfirmed, node) && !slices.Contains(p.Unreachable, node) {
			running++
		}
	}
	switch {
	case p.Recovery != nil:
		return Recovering
	case p.Unused:
		return Starting
	case s.Node(p.Leader).GetState() != metadata.NodeAlive:
		return Offline
	case !t.Tracked, running >= t.ReplicationFactor:
		return Online
	case running < t.MinIsr:
		return BelowMinimum
	}
	return UnderReplicated
}

// cloned returns nil for an empty list, so that equal descriptions are deeply equal.
func cloned(nodes []uint64) []uint64 { return append([]uint64(nil), nodes...) }

func timeOf(unixMs int64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMs).UTC()
}
