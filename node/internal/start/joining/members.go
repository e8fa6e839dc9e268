package joining

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// BlockedPrefix is the prefix of the metadata keys that block a node, such as cluster$blocked/7. The value is the reason.
	BlockedPrefix = actors.ReservedPrefix + "blocked/"

	// memberListInterval is the time between two refreshes, and so the time until a block takes effect on every node.
	memberListInterval = time.Second
	// unknownSenderPause is how long a node that no member confirmed is not asked about again.
	unknownSenderPause = 10 * time.Second
	// unansweredPause is the same if one of those that were asked gave no answer, or if there is no leader.
	unansweredPause = 2 * time.Second
	// startingPause is the shortest such pause, for a node that has just started.
	startingPause = 20 * time.Millisecond
	// confirmedMax is the highest number of members that the local replica doesn't know yet.
	confirmedMax = 1024
	// maxConfirmers is the highest number of nodes that are asked about an unknown sender.
	maxConfirmers = 16
)

// BlockedKey returns the metadata key that blocks a node.
func BlockedKey(node uint64) string { return BlockedPrefix + strconv.FormatUint(node, 10) }

// BlockedNode returns the node that a metadata key blocks, and false for every other key.
func BlockedNode(key string) (uint64, bool) {
	text, ok := strings.CutPrefix(key, BlockedPrefix)
	node, err := strconv.ParseUint(text, 10, 64)
	return node, ok && err == nil && node != 0 && BlockedKey(node) == key
}

// memberList is this node's knowledge of the cluster's members. A member formed the cluster, has a replica in the node's Raft group or is
// registered in the metadata, and is not blocked. While there is no leader, the list also has the [claimants].
type memberList struct {
	bootstrap    *bootstrap
	initial      []uint64          // nodes that formed the cluster with this one, or were members when it joined
	replicas     []*consensus.Peer // of the group
	registered   []uint64
	blocked      []uint64
	appliedIndex uint64            // log index that the lists above reflect
	confirmed    map[uint64]uint64 // nodes that another member confirmed, and the log index from which on the local replica knows them itself
	claimants    claimants
	startedAt    time.Duration
	refreshing   bool
	afterRefresh []func() // called when the current refresh has ended
}

// unknownSender reports that a node sent a message and is not in the list of members.
type unknownSender struct{ peer *actors.PeerInfo }

// start begins with the cluster's first voters, or with the members that the join returned.
func (l *memberList) start(ctx actor.Context) {
	if l.bootstrap.cfg.Members == nil {
		return
	}
	l.confirmed, l.claimants.nodes = make(map[uint64]uint64), make(map[uint64]bool)
	l.startedAt = actors.EnvOf(ctx).Boot()
	l.initial = append(l.initial, l.bootstrap.id.NodeID)
	for _, v := range l.bootstrap.configuration.GetVoters() {
		l.initial = append(l.initial, v.GetNodeId())
	}
	l.publish(ctx, nil)
	root, self := ctx.ActorSystem().Root, ctx.Self()
	l.bootstrap.cfg.Members.OnNonMember(func(peer *actors.PeerInfo) { root.Send(self, &unknownSender{peer}) })
}

// refresh reads the members from the local replica of the group.
func (l *memberList) refresh(ctx actor.Context) {
	if l.bootstrap.cfg.Members == nil || l.refreshing {
		return
	}
	l.refreshing = true
	actors.Ask(ctx, l.bootstrap.cfg.Group, &consensus.GetStatus{}, askTimeout, func(res any, err error) {
		status, err := consensus.Reply[*consensus.Status](res, err)
		if err != nil || len(status.GetVoters()) == 0 { // the replica is not running yet, or has no state yet
			l.finishRefresh()
			return
		}
		l.bootstrap.checkReplica(ctx, status)
		l.claimants.follow(status.GetLeader(), actors.EnvOf(ctx).Boot())
		next := memberList{replicas: slices.Concat(status.GetVoters(), status.GetLearners()), appliedIndex: status.GetApplied()}
		if !l.bootstrap.cfg.HoldsMetadata {
			l.set(ctx, &next)
			return
		}
		l.readRegisteredNodes(ctx, &next)
	})
}

func (l *memberList) readRegisteredNodes(ctx actor.Context, next *memberList) {
	actors.Ask(ctx, l.bootstrap.cfg.Metadata, consensus.NewStaleQuery(l.bootstrap.registry.ListNodes()), askTimeout, func(res any, err error) {
		nodes, err := l.bootstrap.registry.Nodes(res, err)
		if err != nil {
			l.finishRefresh()
			return
		}
		for _, n := range nodes {
			next.registered = append(next.registered, n.GetNodeId())
		}
		l.readBlockedNodes(ctx, next, "")
	})
}

// readBlockedNodes reads the block list page by page.
func (l *memberList) readBlockedNodes(ctx actor.Context, next *memberList, after string) {
	page := l.bootstrap.registry.ListKeys(BlockedPrefix, after)
	actors.Ask(ctx, l.bootstrap.cfg.Metadata, consensus.NewStaleQuery(page), askTimeout, func(res any, err error) {
		keys, more, err := l.bootstrap.registry.Keys(res, err)
		if err != nil {
			l.finishRefresh()
			return
		}
		for _, key := range keys {
			after = key
			if node, ok := BlockedNode(after); ok && node != l.bootstrap.id.NodeID {
				next.blocked = append(next.blocked, node)
			}
		}
		if more {
			l.readBlockedNodes(ctx, next, after)
			return
		}
		l.set(ctx, next)
	})
}

func (l *memberList) set(ctx actor.Context, next *memberList) {
	blocked := l.blocked
	l.replicas, l.registered, l.blocked, l.appliedIndex = next.replicas, next.registered, next.blocked, next.appliedIndex
	if l.bootstrap.registry == nil { // without a block list, a removed initial voter could go on changing the group
		l.initial = nil
	}
	maps.DeleteFunc(l.confirmed, func(_, index uint64) bool { return index <= l.appliedIndex })
	maps.DeleteFunc(l.claimants.nodes, func(node uint64, _ bool) bool { return slices.Contains(l.known(), node) })
	l.publish(ctx, blocked)
	l.bootstrap.saveMembers(l.replicas)
	l.finishRefresh()
}

func (l *memberList) finishRefresh() {
	l.refreshing = false
	waiting := l.afterRefresh
	l.afterRefresh = nil
	for _, then := range waiting {
		then()
	}
}

// known returns the nodes that the local replica knows, or that another member has confirmed. Some may be blocked.
func (l *memberList) known() []uint64 {
	members := append(slices.Sorted(maps.Keys(l.confirmed)), l.bootstrap.id.NodeID)
	members = append(members, l.initial...) // one of them may have left before it was registered, and lost its replica since
	for _, p := range l.replicas {
		members = append(members, p.GetNodeId())
	}
	return append(members, l.registered...)
}

// publish updates the set of accepted senders, and tells the remote which nodes are blocked if that changed.
func (l *memberList) publish(ctx actor.Context, before []uint64) {
	members := append(l.known(), slices.Sorted(maps.Keys(l.claimants.nodes))...)
	l.bootstrap.cfg.Members.Set(slices.DeleteFunc(members, func(node uint64) bool { return slices.Contains(l.blocked, node) }))
	if !slices.Equal(before, l.blocked) {
		l.bootstrap.log.Info("blocked nodes", zap.Uint64s("node_ids", l.blocked))
		ctx.Send(l.bootstrap.cfg.Remote, &actors.SetBlocked{Nodes: l.blocked})
	}
}

// addConfirmed counts a node as a member until the local replica has applied the log up to index.
func (l *memberList) addConfirmed(ctx actor.Context, node, index uint64) {
	if l.bootstrap.cfg.Members == nil || len(l.confirmed) >= confirmedMax {
		return
	}
	l.confirmed[node] = index
	l.publish(ctx, l.blocked)
}

// serveConfirmMember answers whether a node is a member. Every node with a certificate may ask.
func (l *memberList) serveConfirmMember(ctx actor.Context, m *ConfirmMember) {
	ctx.Respond(&MemberConfirmed{
		Member: l.bootstrap.ready && l.bootstrap.cfg.Members.Has(m.GetNodeId()) && !l.claimants.nodes[m.GetNodeId()],
		Index:  max(l.appliedIndex, l.confirmed[m.GetNodeId()]),
	})
}

// onUnknownSender refreshes the list of members, which may be a second old. If the sender is still unknown, it asks others: this node
// may have been away when the sender was admitted.
func (l *memberList) onUnknownSender(ctx actor.Context, peer *actors.PeerInfo) {
	l.afterRefresh = append(l.afterRefresh, func() {
		if l.bootstrap.cfg.Members.Has(peer.NodeID) || slices.Contains(l.blocked, peer.NodeID) {
			l.bootstrap.cfg.Members.ClearReport(peer.NodeID)
			return
		}
		l.askOthersAbout(ctx, peer)
	})
	l.refresh(ctx)
}

// askOthersAbout asks known members and the configured peers whether a node is a member. If none confirms it, the node itself is asked.
func (l *memberList) askOthersAbout(ctx actor.Context, peer *actors.PeerInfo) {
	addresses := slices.Clone(l.bootstrap.view.configured)
	for _, p := range l.replicas {
		if p.GetNodeId() != l.bootstrap.id.NodeID && p.GetAddress() != "" && !slices.Contains(addresses, p.GetAddress()) {
			addresses = append(addresses, strconv.FormatUint(p.GetNodeId(), 10)+"@"+p.GetAddress())
		}
	}
	addresses = addresses[:min(len(addresses), maxConfirmers)]
	pending, pause := len(addresses), unknownSenderPause
	done := func(answer *MemberConfirmed) {
		pending--
		if answer == nil && len(addresses) > 0 || l.claimants.leaderless {
			pause = unansweredPause
		}
		switch {
		case l.bootstrap.cfg.Members.Has(peer.NodeID):
		case answer.GetMember() && answer.GetIndex() > l.appliedIndex: // otherwise the local replica is more current
			l.bootstrap.log.Info("another member confirmed an unknown node", zap.Stringer("peer", peer))
			l.addConfirmed(ctx, peer.NodeID, answer.GetIndex())
			l.bootstrap.cfg.Members.ClearReport(peer.NodeID)
		case pending == 0:
			l.askForClaim(ctx, peer, func() { l.refuse(ctx, peer, pause) })
		}
	}
	if pending == 0 {
		pending = 1
		done(nil)
		return
	}
	for _, address := range addresses {
		l.askOneAbout(ctx, address, peer.NodeID, done)
	}
}

// refuse turns a sender away for a while. A node that has just started looks again instead, at growing intervals:
// after a blackout, no node may have read the part of its log that names the sender.
func (l *memberList) refuse(ctx actor.Context, peer *actors.PeerInfo, pause time.Duration) {
	env := actors.EnvOf(ctx)
	if age := env.Boot() - l.startedAt; age < memberListInterval {
		env.After(max(age, startingPause), ctx.Self(), &unknownSender{peer})
		return
	}
	l.bootstrap.log.Warn("messages refused: the sender is not a member of the cluster as far as this node and its peers know; if it is one, add its address to raft.peers and restart this node",
		zap.Stringer("peer", peer))
	env.After(pause, ctx.Self(), &forgetSender{peer.NodeID})
}

func (l *memberList) askOneAbout(ctx actor.Context, address string, node uint64, done func(*MemberConfirmed)) {
	actors.Ask(ctx, l.bootstrap.cfg.Remote, &actors.Resolve{Address: address}, askTimeout, func(res any, _ error) {
		resolved, _ := res.(*actors.Resolved)
		if resolved == nil || resolved.Peer == nil {
			done(nil)
			return
		}
		actors.AskClass(actors.Control, ctx, bootstrapAt(resolved.Peer.Address), &ConfirmMember{NodeId: node}, askTimeout, func(res any, _ error) {
			answer, _ := res.(*MemberConfirmed)
			done(answer)
		})
	})
}

// forgetSender ends the pause after an unknown sender was refused.
type forgetSender struct{ node uint64 }
