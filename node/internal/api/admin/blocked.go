package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf8"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxReason limits the reason for blocking a node, in bytes.
const maxReason = 255

func (s blockHandlers) listBlocked(_ http.ResponseWriter, r *http.Request) (*client.Blocked, error) {
	entries, err := s.keys.All(r.Context(), joining.BlockedPrefix)
	if err != nil {
		return nil, err
	}
	out := client.Blocked{Nodes: []client.BlockedNode{}}
	for _, e := range entries {
		if node, ok := joining.BlockedNode(e.Key); ok {
			out.Nodes = append(out.Nodes, client.BlockedNode{ID: node, Reason: string(e.Value)})
		}
	}
	slices.SortFunc(out.Nodes, func(a, b client.BlockedNode) int { return cmp.Compare(a.ID, b.ID) })
	return &out, nil
}

// blockNode first removes the node's replica from the metadata group, so that its vote no longer counts, and then blocks the node.
func (s blockHandlers) blockNode(_ http.ResponseWriter, r *http.Request, node uint64) (*client.BlockedNode, error) {
	reason := r.URL.Query().Get("reason")
	switch {
	case node == s.cfg.Self.ID:
		return nil, invalid("node %d can't block itself: send the request to another node", node)
	case !utf8.ValidString(reason):
		return nil, invalid("parameter reason is not UTF-8")
	case len(reason) > maxReason:
		return nil, invalid("parameter reason has %d bytes, allowed are %d", len(reason), maxReason)
	}
	if err := s.server().removeAndPropose(r.Context(), node, &metadata.SetConfig{Key: joining.BlockedKey(node), Value: []byte(reason)}); err != nil {
		return nil, err
	}
	s.log.Info("node blocked", zap.Uint64("node_id", node), zap.String("reason", reason), zap.String("client", r.RemoteAddr))
	return &client.BlockedNode{ID: node, Reason: reason}, nil
}

func (s blockHandlers) unblockNode(_ http.ResponseWriter, r *http.Request, node uint64) (none, error) {
	changed, err := backend.Propose[*metadata.ConfigChanged](r.Context(), s.backend, &metadata.SetConfig{Key: joining.BlockedKey(node), Delete: true})
	if err != nil {
		return nil, err
	}
	if changed.GetRevision() == 0 {
		return nil, &client.Error{Code: client.CodeNotFound, Message: "node " + strconv.FormatUint(node, 10) + " is not blocked"}
	}
	s.log.Info("node unblocked", zap.Uint64("node_id", node), zap.String("client", r.RemoteAddr))
	return nil, nil
}

// removeAndPropose removes a node from the metadata group, and then writes a command.
func (s *Server) removeAndPropose(ctx context.Context, node uint64, command proto.Message) error {
	wasMember, err := s.removeReplicas(ctx, node)
	if err != nil {
		return err
	}
	_, err = backend.Propose[*consensus.Proposed](ctx, s.backend, command)
	if wasMember {
		return afterEffect(fmt.Sprintf("node %d has left the metadata group", node), err)
	}
	return err
}

// removeReplicas removes a node from the metadata group. If the node leads the group, another one takes over first.
func (s *Server) removeReplicas(ctx context.Context, node uint64) (wasMember bool, _ error) {
	status, err := backend.AskReplica[*consensus.Status](ctx, s.backend, s.cfg.PIDs.Meta, &consensus.GetStatus{})
	if err != nil {
		return false, err
	}
	var changes []*consensus.Change
	for _, p := range slices.Concat(status.GetVoters(), status.GetLearners()) {
		if p.GetNodeId() == node {
			changes = append(changes, &consensus.Change{Kind: consensus.ChangeRemove, Peer: p})
		}
	}
	if len(changes) == 0 {
		return false, nil
	}
	if status.GetLeader().GetNodeId() == node {
		if err := s.backend.HandOver(ctx, actors.GroupMeta, s.cfg.PIDs.Meta); err != nil {
			return true, err
		}
	}
	_, err = backend.AskReplica[*consensus.MembershipChanged](ctx, s.backend, s.cfg.PIDs.Meta, &consensus.ChangeMembership{Changes: changes})
	return true, err
}
