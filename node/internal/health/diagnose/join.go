package diagnose

import (
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// joinSteps maps the reason for a refused connection, as the remote reports it, to what solves it. Other reasons contain their remedy.
var joinSteps = []struct{ reason, step string }{
	{"(certificate)", "give the node a certificate that is signed by the CA of this cluster: rivven-node tls cert create"},
	{"(blocked)", `the node was removed for good; to let it join again, run "rivven-node members unblock" on a member`},
	{"(cluster)", "the node's data belongs to another cluster: correct raft.peers, or archive the data with \"rivven-node recover reset\""},
	{"(outdated)", `the node's data is an old copy: archive it with "rivven-node recover reset", then the node joins as a new replica`},
	{"(duplicate)", "another node uses this node id: give each node its own node_id"},
	{"(identity)", "the certificate belongs to another node: check node_id and tls.cert"},
	{"(version)", "the versions of the nodes are too far apart: upgrade the older one"},
	{"(address)", "advertise_address belongs to another node: correct it"},
	{"no such host", "correct the name in raft.peers, or add it to DNS"},
	{"no answer within", "start that node, and check that its UDP port is reachable from here"},
	{"refuses packets", "start that node"},
}

// JoinStep returns what an operator can do for a node that waits for these reasons to form or join a cluster.
func JoinStep(waits []string) string {
	for _, s := range joinSteps { // a refusal is more important than a peer that doesn't run
		for _, reason := range waits {
			if strings.Contains(reason, s.reason) {
				return s.step
			}
		}
	}
	return "wait until all nodes in raft.peers run and reach each other"
}

func checkJoined(f Facts) []client.Finding {
	if f.Joined || f.Stopping {
		return nil
	}
	why := strings.Join(f.Waits, "; ")
	if why == "" {
		why = "it has just started"
	}
	return one(client.CauseNotJoined, []uint64{f.Self}, JoinStep(f.Waits), "node %d does not belong to a cluster yet: %s", f.Self, why)
}
