package manager

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
)

const (
	// linkTicks is the number of ticks between two pings on a link, and between two reports to the controller.
	linkTicks = 2
	// cutTicks is for how many ticks a connection, or the metadata's leader, must be missing before that counts.
	cutTicks = 3
	// reportLife is how long the controller believes a node's report.
	reportLife = 8 * time.Second
)

// linkWatch finds the links that have failed between the nodes that declare tracked topics. The membership can't,
// because it calls a node alive as long as anybody reaches it. Each node pings those with which it shares a partition, only so
// that its remote notices a connection that has ended. A node that is merely busy therefore doesn't look cut off.
type linkWatch struct {
	m *manager
	// connected has the generation of each node with which the remote has a session.
	connected map[uint64]uint64
	// missing counts for how many ticks each running node has had no session, and leaderless does so for the controller.
	missing    map[uint64]int
	leaderless int
	own        topichost.Contacts

	// reports and all are used only on the controller.
	reports map[uint64]linkReport
	all     topicelections.Links
}

type linkReport struct {
	unreachable []uint64
	at          time.Duration
}

func newLinkWatch(m *manager) linkWatch {
	return linkWatch{m: m, connected: map[uint64]uint64{}, reports: map[uint64]linkReport{}}
}

func (w *linkWatch) onPeerUp(up *actors.PeerUp) { w.connected[up.Peer.NodeID] = up.Peer.Generation }

func (w *linkWatch) onPeerDown(down *actors.PeerDown) {
	if down.Peer != nil && w.connected[down.Peer.NodeID] == down.Peer.Generation {
		delete(w.connected, down.Peer.NodeID)
	}
}

func (w *linkWatch) isConnected(node uint64) bool {
	_, ok := w.connected[node]
	return ok || node == w.m.cfg.NodeID
}

func (w *linkWatch) onTick(ctx actor.Context) {
	m := w.m
	own := w.probe(ctx)
	if w.leaderless++; w.hearsLeader() {
		w.leaderless = 0
	}
	own.OutOfTouch = w.leaderless >= cutTicks
	before := w.own
	if w.own = own; own.OutOfTouch != before.OutOfTouch && m.cache.loaded {
		m.clients.wake(ctx, &m.clients.ofTopics)
	}
	if m.isController() {
		w.collect(ctx)
		return
	}
	clear(w.reports)
	w.all = topicelections.Links{}
	due := m.ticks%linkTicks == 0 || !slices.Equal(own.Unreachable, before.Unreachable)
	if due && len(m.cfg.Topics) > 0 && m.cache.state.Node(m.leader.GetNodeId()) != nil {
		ctx.Send(m.toController(&ReportLinks{Unreachable: own.Unreachable}))
	}
}

// probe pings the nodes whose turn it is, and returns those to which there is no connection.
func (w *linkWatch) probe(ctx actor.Context) (own topichost.Contacts) {
	m, missing := w.m, map[uint64]int{}
	if len(m.cfg.Topics) == 0 && !m.isController() {
		return own
	}
	m.own.count(m)
	for n := range m.cache.state.Nodes() {
		id, member := n.NodeId, m.monitor.view[n.NodeId]
		if len(n.TopicPatterns) == 0 || id == m.cfg.NodeID || m.own.shared[id] == 0 && !m.isController() {
			continue
		}
		if member.Up() && (uint64(m.ticks)+id)%linkTicks == 0 {
			actors.Send(actors.Control, ctx, actor.NewPID(member.GetAddress(), actors.NameRing), &Ping{})
		}
		switch {
		case w.isConnected(id):
		case !member.Up():
			own.Gone = append(own.Gone, id)
		default:
			if missing[id] = w.missing[id] + 1; missing[id] > cutTicks {
				own.Unreachable = append(own.Unreachable, id)
			}
		}
	}
	w.missing = missing
	return own
}

// hearsLeader reports whether the metadata has a leader from which this node would learn of a change.
func (w *linkWatch) hearsLeader() bool {
	m := w.m
	if m.leader == nil || !m.exits.isWatching() {
		return m.leader != nil
	}
	return w.isConnected(m.leader.GetNodeId()) || m.route != observer.Route{} && len(w.connected) > 0
}

func (w *linkWatch) onReport(from uint64, report *ReportLinks) {
	if m := w.m; m.isController() && m.cache.state.Node(from) != nil && len(report.GetUnreachable()) <= metadata.MaxNodes {
		w.reports[from] = linkReport{report.GetUnreachable(), m.env.Boot()}
	}
}

// collect puts the reports together, and plans again if a link has failed or is back.
func (w *linkWatch) collect(ctx actor.Context) {
	m, now := w.m, w.m.env.Boot()
	w.reports[m.cfg.NodeID] = linkReport{w.own.Unreachable, now}
	maps.DeleteFunc(w.reports, func(_ uint64, r linkReport) bool { return now-r.at > reportLife })
	all := topicelections.Links{Unreachable: map[uint64][]uint64{}}
	for node, r := range w.reports {
		if len(r.unreachable) > 0 {
			all.Unreachable[node] = r.unreachable
		}
	}
	for _, node := range w.own.Unreachable {
		_, reports := w.reports[node]
		waited := time.Duration(w.missing[node])*tickInterval > reportLife // it needs some time to find another route
		if !reports && waited && m.cache.state.Node(node) != nil {
			all.OutOfTouch = append(all.OutOfTouch, node)
		}
	}
	if !all.Equal(w.all) {
		w.all = all
		m.controller.schedulePlan(ctx)
	}
}
