package survey

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Diagnosis returns the problems of the cluster. certificate is a warning about this node's
// certificate, or "": reading it may block, so the caller does it.
func (v *View) Diagnosis(certificate string) client.Diagnosis {
	f := v.Facts()
	f.Certificate = certificate
	d := diagnose.Diagnose(f)
	if v.allPartitionsDown() {
		d.Verdict = client.VerdictUnavailable
	}
	return d
}

// Unobserved returns the diagnosis of a node that has got no view.
func Unobserved(node uint64, err error) client.Diagnosis {
	return client.Diagnosis{Verdict: client.VerdictUnavailable, Findings: []client.Finding{{
		Cause: client.CauseUnknown, Nodes: []uint64{node}, Message: fmt.Sprintf("node %d can't observe the cluster: %v", node, err), NextStep: "ask another node",
	}}}
}

// Facts converts the view to the input of package diagnose.
func (v *View) Facts() diagnose.Facts {
	own := v.Meta(v.self)
	f := diagnose.Facts{
		Self:       v.self,
		Group:      v.singleGroup,
		Joined:     v.local.Joined,
		Stopping:   v.local.Stopping,
		Waits:      v.local.Waits,
		Leader:     own.GetLeader().GetNodeId(),
		Partitions: v.partitionFacts(),
		Findings:   v.findings(),
	}
	if !v.current {
		f.Blocked = v.refusal
	}
	if len(v.Groups) > 0 {
		f.SilentLeader = v.Groups[0].silentLeader()
	}
	members := make(membership.View)
	for _, n := range v.nodes {
		members[n.id] = n.member
		f.Nodes = append(f.Nodes, n.facts(own.GetVoters()))
	}
	if q := QuorumOf(own.GetVoters(), members); q.Lost() {
		f.LostQuorum = q.String()
	}
	return f
}

func (n *node) facts(voters []*consensus.Peer) diagnose.Node {
	out := diagnose.Node{
		ID:           n.id,
		Name:         cmp.Or(n.member.GetName(), n.record.GetName()),
		Address:      cmp.Or(n.member.GetAddress(), n.record.GetAddress()),
		State:        StateName(n.member.GetState()),
		OtherCluster: n.foreign,
		TooOld:       n.tooOld,
		Registered:   n.record != nil,
		Voter:        slices.ContainsFunc(voters, func(p *consensus.Peer) bool { return p.GetNodeId() == n.id }),
		Blocked:      n.blocked,
		Drains:       n.record.GetDrain(),
		Zone:         n.record.GetZone(),
		Weight:       n.record.GetWeight(),
		Kinds:        n.record.GetKinds(),
		Version:      n.member.GetTags()[membership.TagVersion],
		FeatureLevel: cmp.Or(n.featureLevel(), n.record.GetFeatureLevel()),
	}
	if st := n.meta; st != nil {
		out.Replica = &diagnose.Replica{
			Halted:      PublicReason(cmp.Or(st.GetGroup(), actors.GroupMeta), clip(st.GetHalted())),
			ClockOffset: n.clockOffset,
			ClockError:  n.clockError,
			WriteAge:    time.Duration(st.GetWriteMs()) * time.Millisecond,
			DiskFree:    -1,
		}
		if st.DiskFreeBytes != nil {
			out.Replica.DiskFree = int64(min(st.GetDiskFreeBytes(), 1<<62))
		}
	}
	return out
}

func (v *View) partitionFacts() []diagnose.Partition {
	out := make([]diagnose.Partition, 0, v.topicPartitions()+len(v.Groups))
	for _, t := range v.Topics {
		hosts := v.hostsOf(t.GetTopic())
		for _, p := range t.GetPartitions() {
			out = append(out, diagnose.Partition{
				Name: p.GetTopic(), Index: p.GetPartition(), Factor: int(t.GetTopic().GetReplicationFactor()), Replicas: p.GetReplicas(), Leader: p.GetLeader(),
				Hosts: hosts, Observed: t.GetTopic().GetTracked(), Moving: p.GetMove() != nil, Moved: p.GetMove().GetReason(),
			})
		}
	}
	for _, k := range v.Kinds {
		for _, p := range k.GetPartitions() {
			kind := diagnose.Partition{
				Name: k.GetKind().GetName(), Kind: true, Observed: true, Runners: k.GetKind().GetType() == metadata.KindMachine, Index: p.GetPartition(),
				Factor: int(k.GetKind().GetReplicationFactor()), Founding: p.GetSettledVersion() == 0, Moving: p.GetSettledVersion() < p.GetVersion(), Moved: p.GetReason(),
			}
			for _, r := range p.GetReplicas() {
				kind.Replicas = append(kind.Replicas, r.GetNodeId())
			}
			if enough, ok := v.local.EnoughReplicas[kind.Name]; ok {
				kind.Factor = min(kind.Factor, max(enough, len(kind.Replicas)))
			}
			out = append(out, kind)
		}
	}
	return out
}

// StateName returns the state of a member as the API shows it.
func StateName(s membership.State) client.State {
	switch s {
	case membership.StateAlive:
		return client.StateAlive
	case membership.StateSuspect:
		return client.StateSuspect
	case membership.StateDead:
		return client.StateDead
	case membership.StateLeft:
		return client.StateLeft
	}
	return client.StateUnknown
}
