package survey

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/remote"
)

// addTCPFailures adds the peers to which this node can't use TCP to the first page of a report.
func (r *reporter) addTCPFailures(ctx actor.Context, request *GetReport, out *Report, then func()) {
	if !r.cfg.WantsTCP || request.GetAfter() != "" {
		then()
		return
	}
	ask(ctx, r.cfg.Remote, &remote.GetStatus{}, statusTimeout, func(res any, _ error) {
		if status, ok := res.(*remote.Status); ok {
			for i := range status.Peers {
				if p := &status.Peers[i]; p.TCPError != "" && p.Info != nil && len(out.TcpFailures) < maxProblems {
					out.TcpFailures = append(out.TcpFailures, &TCPFailure{Peer: p.Info.NodeID, Reason: clip(p.TCPError)})
				}
			}
		}
		then()
	})
}

// tcpNotes leaves out peers that haven't answered over QUIC either, because those have a finding.
func (v *View) tcpNotes() []client.StatusNote {
	answered := map[uint64]bool{}
	for _, n := range v.nodes {
		answered[n.id] = n.meta != nil
	}
	var peers []uint64
	example := ""
	for _, n := range v.nodes {
		for _, f := range n.tcpFailures {
			if !answered[f.GetPeer()] {
				continue
			}
			peers = append(peers, f.GetPeer())
			if example == "" {
				example = fmt.Sprintf("from node %d to node %d: %s", n.id, f.GetPeer(), clip(f.GetReason()))
			}
		}
	}
	if len(peers) == 0 {
		return nil
	}
	slices.Sort(peers)
	return []client.StatusNote{{
		Message:  fmt.Sprintf("TCP to %s doesn't work, so QUIC is used instead; %s", clip(plural.Nodes(slices.Compact(peers))), example),
		NextStep: `set remote.tcp on all nodes, and open its port between them; "rivven-node peers" shows the connections of a node`,
		Topics:   []string{},
	}}
}
