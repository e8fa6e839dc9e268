package diagnose

import (
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// isTooOld reports whether the cluster refuses a node of its own because of its release, or would if it started.
func (n *Node) isTooOld() bool {
	return (n.Registered || n.Voter) && !n.Blocked && (n.TooOld || n.isBelowFloor())
}

func (n *Node) isBelowFloor() bool { return n.FeatureLevel > 0 && n.FeatureLevel < featurelevel.Floor }

// tooOld describes such a node. Starting it again wouldn't help.
func tooOld(n *Node, hasReplicas bool) []client.Finding {
	step := "start it with the release of the other nodes, or remove it for good with " + removal(n.ID, hasReplicas)
	if n.isBelowFloor() {
		return one(client.CauseNodeDown, []uint64{n.ID}, step,
			"node %d at %s is refused because its release is too old: it has feature level %d, and the cluster needs at least %d",
			n.ID, n.Address, n.FeatureLevel, featurelevel.Floor)
	}
	return one(client.CauseNodeDown, []uint64{n.ID}, step,
		"node %d at %s is refused because its release is too old: it has gone back after the last node was upgraded", n.ID, n.Address)
}
