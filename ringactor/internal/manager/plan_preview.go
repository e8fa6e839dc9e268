package manager

import (
	"errors"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// maxPreviewed bounds the moves in an answer to GetPlan.
	maxPreviewed = 1_000
	// maxPreviews bounds the answers that are computed at the same time, because each takes memory for all partitions.
	maxPreviews = 8
)

// previewPlan answers GetPlan. Only the controller knows for how long nodes have been down, so other nodes ask it.
func (m *manager) previewPlan(ctx actor.Context, request *partition.GetPlan, done respond) {
	switch {
	case m.isController() && m.cache.loaded && m.monitor.view != nil:
		m.computePreview(ctx, request.GetDrain(), done)
	case m.isController():
		done(ctx, m.notLoaded())
	case m.leader == nil || request.GetForwarded():
		done(ctx, m.notController())
	default:
		forwarded := proto.CloneOf(request)
		forwarded.Forwarded = true
		to, message := m.toController(forwarded)
		actors.Ask(ctx, to, message, m.cfg.RequestTimeout, func(res any, err error) {
			switch answer := res.(type) {
			case *partition.Plan:
				done(ctx, answer)
			case *partition.Failed:
				done(ctx, answer)
			default:
				done(ctx, failed(partition.CodeUnavailable, "the controller, node %d, did not answer: %v", m.leader.GetNodeId(), err))
			}
		})
	}
}

func (m *manager) computePreview(ctx actor.Context, drain []uint64, done respond) {
	if m.previews >= maxPreviews {
		done(ctx, failed(partition.CodeBusy, "%d plans are being computed: try again", maxPreviews))
		return
	}
	m.previews++
	cluster := m.controller.cluster(m.cache.state)
	cluster.Troubles = m.controller.tracked.CurrentTroubles()
	var answer proto.Message = failed(partition.CodeUnavailable, "planning failed: see the log of node %d", m.cfg.NodeID)
	m.inBackground(ctx, func() { answer = preview(cluster, drain) }, func(ctx actor.Context) {
		m.previews--
		done(ctx, answer)
	})
}

// preview plans all moves of replicas as if some nodes were draining.
func preview(cluster *topicelections.Cluster, drain []uint64) proto.Message {
	state, nodes := cluster.State, cluster.Nodes
	for _, id := range drain {
		i := slices.IndexFunc(nodes, func(n placement.Node) bool { return n.ID == id })
		if i < 0 {
			return failed(partition.CodeNotFound, "node %d is not registered", id)
		}
		nodes[i].Drain = true
	}
	hosts := newKindHosts(state, nodes, countRunners(nodes))
	sets := replicaSets(state, hosts)
	kinds, errKinds := planReplicas(sets, hosts.nodes, plannedAlone(state, nil), true)
	topics, errTopics := placement.PlanReplicas(topicReplicaSets(cluster), nodes, placement.Unlimited)
	tracked, errTracked := cluster.AllMoves()
	if err := errors.Join(errKinds, errTopics, errTracked); err != nil {
		return failed(partition.CodeUnavailable, "planning failed: %v", err)
	}
	plan := &partition.Plan{Splits: previewSplits(state)}
	add := func(moves []placement.ReplicaMove, topic bool) {
		moves = topicelections.Unpaused(state, moves)
		for i := range moves {
			if len(plan.Moves) == maxPreviewed {
				plan.More += uint32(len(moves) - i)
				return
			}
			plan.Moves = append(plan.Moves, previewMove(cluster, &moves[i], topic))
		}
	}
	add(kinds, false)
	add(topics, true)
	add(tracked.Moves, true)
	for i := range tracked.Waiting {
		w := &tracked.Waiting[i]
		plan.MissingBytes += w.Missing
		if i < maxPreviewed {
			move := previewMove(cluster, &w.ReplicaMove, true)
			move.MissingBytes = w.Missing
			plan.Waiting = append(plan.Waiting, move)
		}
	}
	return plan
}

func previewMove(cluster *topicelections.Cluster, move *placement.ReplicaMove, topic bool) *partition.ReplicaMove {
	kept := slices.DeleteFunc(slices.Clone(move.Replicas), func(id uint64) bool { return slices.Contains(move.Added, id) })
	before := slices.Concat(kept, move.Removed)
	slices.Sort(before)
	out := &partition.ReplicaMove{Name: move.Name, Topic: topic, Partition: move.Index, Before: before, After: move.Replicas, Reason: move.Reason.String()}
	if topic {
		out.Bytes = cluster.BytesOf(move)
	}
	return out
}
