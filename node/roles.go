package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor/autopilot"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// checkRole refuses a role that the node's parts or kinds contradict.
func (o *options) checkRole(cfg Config) error {
	isFull := o.components.ring && o.components.raft && o.components.swim
	switch {
	case cfg.Role == "" || cfg.Role == config.RoleMember:
	case !isFull:
		return fmt.Errorf("node_role is %s, but only a full node has a role", cfg.Role)
	case cfg.Role == config.RoleClient && len(o.kinds) > 0:
		return fmt.Errorf("node_role is client, which runs no kinds and stores no topics, but the program registers %q: "+
			"a node can send to a kind without that", o.kinds[0].Name)
	}
	return nil
}

// checkClientDirectory refuses to leave replicas behind that their groups count on.
func (r *root) checkClientDirectory() error {
	if r.node.cfg.Role == config.RoleClient && len(r.storage.Store.Groups()) > 0 {
		return errors.New(`node_role is client, but the data directory has replicas: start the node without that role, ` +
			`take it out with "rivven-node members drain" and "members remove", and give the client an empty directory`)
	}
	return nil
}

// voterRanks returns autopilot.Config.Rank for the metadata.
func voterRanks(initial *joining.Configuration) func(uint64, *membership.Member) autopilot.Rank {
	return func(node uint64, member *membership.Member) autopilot.Rank {
		isInitial := slices.ContainsFunc(initial.GetVoters(), func(c *joining.Candidate) bool { return c.GetNodeId() == node })
		switch {
		case isInitial, member.GetTags()[membership.TagNodeRole] == config.RoleVoter:
			return autopilot.RankVoter
		case member == nil:
			return autopilot.RankUnknown
		case ringactor.HasKindsOrTopics(member.GetTags()):
			return autopilot.RankWorker
		}
		return autopilot.RankStateless
	}
}
