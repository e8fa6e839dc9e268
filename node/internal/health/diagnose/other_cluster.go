package diagnose

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func resetStep(node uint64) string {
	return fmt.Sprintf(`stop node %d, run "rivven-node recover reset" on it, and start it`, node)
}

// checkLeftBehind finds that the quorum is lost and voters have moved to another cluster. It can't
// apply to the new cluster, in which a node that was not reset has never voted.
func checkLeftBehind(f Facts) []client.Finding {
	var moved []uint64
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.OtherCluster && n.Voter {
			moved = append(moved, n.ID)
		}
	}
	if len(moved) == 0 || f.Stopping || f.Leader != 0 || f.LostQuorum == "" {
		return nil
	}
	step := "if the cluster was restored or recovered there, " + resetStep(f.Self) + "; a recovery from this node would make a second cluster"
	return one(client.CauseLostQuorum, []uint64{f.Self}, step,
		"node %d has no quorum, and is refused because another cluster now runs on %s", f.Self, plural.Nodes(moved))
}

// inOtherCluster describes a node with another cluster id. The ids don't say which cluster is the
// new one, and the old one may still have a quorum.
func inOtherCluster(n *Node) []client.Finding {
	step := fmt.Sprintf("if it has its data from before a restore or recovery, %s; if it is in the new cluster, reset the nodes of this one instead", resetStep(n.ID))
	return one(client.CauseNodeDown, []uint64{n.ID}, step, "node %d at %s is refused because it belongs to another cluster", n.ID, n.Address)
}
