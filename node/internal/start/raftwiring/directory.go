package raftwiring

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/text/groupname"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
)

// CheckDirectory refuses the data directory of another group. The node would take itself for a member of that cluster,
// and wait for ever for a leader. maxReplicas is the limit for the metadata's replicas, or 0 for the default.
func (g *Group) CheckDirectory(maxReplicas int) error {
	stored := g.Store.Groups()
	ofFullNode := slices.ContainsFunc(stored, func(name string) bool {
		_, ofKind := groupname.Parse(name)
		return ofKind || name == actors.GroupMeta
	})
	switch {
	case len(stored) == 0 || slices.Contains(stored, g.Name):
		return nil
	case g.Name != actors.GroupMeta && ofFullNode:
		return fmt.Errorf("%s contains the data of a full node, not group %s: use another data directory", g.DataDir, g.Name)
	case g.Name != actors.GroupMeta:
		return fmt.Errorf("%s contains group %s, not %s: use that name, or another data directory", g.DataDir, stored[0], g.Name)
	case ofFullNode || g.mayLackMetadata(cmp.Or(maxReplicas, joining.MaxReplicas)):
		return nil
	}
	return fmt.Errorf("%s contains group %s, not the data of a full node: start it with StartRaft or raftnode, or use another data directory", g.DataDir, stored[0])
}

// mayLackMetadata reports whether a full node could have stored nothing but groups that its app runs itself. That is so
// while it joins, and if it only observes the metadata, because that has reached its limit of replicas. Some of those may
// have been removed just before the node stopped, so half of the limit is enough.
func (g *Group) mayLackMetadata(maxReplicas int) bool {
	id := g.Store.Identity()
	if id.ClusterID == "" {
		return true
	}
	initial, err := joining.ParseConfiguration(id.InitialConfig)
	if err != nil {
		return true // the bootstrap reports it
	}
	for _, voter := range initial.Peers() {
		if voter.Replica == actors.ReplicaID(id.DirectoryID) {
			return false
		}
	}
	known := len(joining.KnownAddresses(g.KnownMembers))
	return known == 0 || known >= maxReplicas/2
}
