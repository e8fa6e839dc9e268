package joining

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// A node that has lost its state looks like a new one. If its configured peers don't lead to its
// former cluster, it would form a second one. Two things tell it of that cluster: a file with the
// members, which a reset keeps, and connections of members, for which it waits a moment.

const (
	// knownMembersFormat and the JSON names of knownMembers are a stored format.
	knownMembersFormat = 1
	// calledPeersMax is the highest number of configured peers that a member keeps dialing.
	calledPeersMax = 4
)

// knownMembers is the content of [Config.KnownMembers].
type knownMembers struct {
	Format    int               `json:"format"`
	Addresses map[uint64]string `json:"addresses"` // of other nodes, by id; at most MaxReplicas
}

// formerCluster is what a node knows of a cluster apart from its log.
type formerCluster struct {
	addresses map[uint64]string // of members, by node id; at most MaxReplicas
	unread    error             // why the file could not be read
	saved     []byte            // content of the file
	failing   bool              // the last write failed, which is logged
}

func (f *formerCluster) add(node uint64, address string) {
	if _, known := f.addresses[node]; address != "" && (known || len(f.addresses) < MaxReplicas) {
		f.addresses[node] = address
	}
}

func loadFormerCluster(file GenerationsFile) formerCluster {
	f := formerCluster{addresses: make(map[uint64]string)}
	if file == nil {
		return f
	}
	if f.saved, f.unread = file.Read(); f.unread != nil || len(f.saved) == 0 {
		return f
	}
	var known knownMembers
	if f.unread = json.Unmarshal(f.saved, &known); f.unread != nil {
		return f
	}
	if known.Format != knownMembersFormat {
		f.unread = fmt.Errorf("format %d, this version reads %d", known.Format, knownMembersFormat)
		return f
	}
	for _, node := range slices.Sorted(maps.Keys(known.Addresses)) {
		f.add(node, known.Addresses[node])
	}
	return f
}

// KnownAddresses returns the addresses in a [Config.KnownMembers], and none if it can't be read.
func KnownAddresses(file GenerationsFile) []string {
	return slices.Sorted(maps.Values(loadFormerCluster(file).addresses))
}

// saveMembers writes the other nodes with a replica to the file, if they have changed.
func (b *bootstrap) saveMembers(replicas []*consensus.Peer) {
	if b.cfg.KnownMembers == nil {
		return
	}
	f := &b.former
	clear(f.addresses)
	for _, p := range replicas {
		if p.GetNodeId() != b.id.NodeID {
			f.add(p.GetNodeId(), p.GetAddress())
		}
	}
	content, err := json.Marshal(knownMembers{Format: knownMembersFormat, Addresses: f.addresses})
	if err == nil && !bytes.Equal(content, f.saved) {
		err = b.cfg.KnownMembers.Write(content)
	}
	if err == nil {
		f.saved = content
	} else if !f.failing {
		b.log.Warn("writing the known members failed, will retry", zap.Error(err))
	}
	f.failing = err != nil
}

// onPeerUp notes a member of a cluster that has connected while this node looks for one.
func (b *bootstrap) onPeerUp(peer *actors.PeerInfo) {
	if !b.ready && peer.ClusterID != "" && peer.NodeID != b.id.NodeID {
		b.former.add(peer.NodeID, peer.Address)
	}
}

// absentMembers returns the known members that would be no part of a new cluster, sorted.
func (b *bootstrap) absentMembers(candidates []*Candidate) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.former.addresses)), func(node uint64) bool {
		return slices.ContainsFunc(candidates, func(c *Candidate) bool { return c.GetNodeId() == node })
	})
}

// reasonsNotToForm says why a cluster of the candidates might be a second one.
func (b *bootstrap) reasonsNotToForm(ctx actor.Context, candidates []*Candidate) []string {
	var out []string
	for _, node := range b.absentMembers(candidates) {
		out = append(out, fmt.Sprintf("%s: node %d of this node's former cluster has not admitted it yet", b.former.addresses[node], node))
	}
	if b.former.unread != nil {
		out = append(out, fmt.Sprintf("the members of this node's former cluster can't be read (%v)", b.former.unread))
	}
	if len(out) > 0 {
		return append(out, "to join, start a member or add one to raft.peers; to form a new cluster, stop all members, remove known-members from the data directory and restart this node")
	}
	if len(candidates) == 1 && actors.EnvOf(ctx).Boot()-b.waitingSince < b.cfg.FormAloneAfter {
		return []string{fmt.Sprintf("members of an existing cluster; if none connects within %v, this node forms a new one", b.cfg.FormAloneAfter)}
	}
	return nil
}

// pollFormerMembers asks them for admission, but only if all configured peers answer and have no
// cluster. So the configuration decides if a node is moved from one cluster to another.
func (b *bootstrap) pollFormerMembers(ctx actor.Context) {
	now := actors.EnvOf(ctx).Boot()
	if b.view.initialisedPeer(now) != nil || len(b.view.unreachable(now)) > 0 {
		return
	}
	for _, node := range b.absentMembers(b.view.candidates(now)) {
		actors.Ask(ctx, b.cfg.Remote, &actors.Resolve{Address: b.former.addresses[node]}, askTimeout, func(res any, _ error) {
			if r, ok := res.(*actors.Resolved); ok && !b.ready && r.Peer != nil && r.Peer.NodeID == node && r.Peer.ClusterID != "" {
				b.report(ctx, r.Peer)
			}
		})
	}
}

// callFirstNode keeps dialing a node that may have no peers in its configuration, so that it hears
// of this cluster after it has lost its disk. Only a cluster that began with one voter has such a
// node. It is that voter or, after a restore on another node, one of the configured peers.
func (b *bootstrap) callFirstNode(ctx actor.Context) {
	voters, l := b.configuration.GetVoters(), &b.memberList
	replicaOf := func(node uint64) int {
		return slices.IndexFunc(l.replicas, func(p *consensus.Peer) bool { return p.GetNodeId() == node })
	}
	if len(voters) != 1 || replicaOf(b.id.NodeID) < 0 { // observers would be too many callers
		return
	}
	addresses := slices.Clone(b.view.configured[:min(len(b.view.configured), calledPeersMax)])
	if i := replicaOf(voters[0].GetNodeId()); i >= 0 {
		addresses = append(addresses, l.replicas[i].GetAddress())
	} else if slices.Contains(l.registered, voters[0].GetNodeId()) {
		addresses = append(addresses, voters[0].GetAddress())
	}
	slices.Sort(addresses)
	for _, address := range slices.Compact(addresses) {
		if address != b.cfg.Address {
			actors.Ask(ctx, b.cfg.Remote, &actors.Resolve{Address: address}, askTimeout, func(any, error) {})
		}
	}
}
