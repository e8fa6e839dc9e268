package diagnose_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
)

func Example() {
	d := diagnose.Diagnose(diagnose.Facts{Self: 1, Joined: true, Leader: 2, Nodes: []diagnose.Node{
		{ID: 1, Address: "node1:9093", State: client.StateAlive, Registered: true, Replica: &diagnose.Replica{DiskFree: -1}},
		{ID: 2, Address: "node2:9093", State: client.StateAlive, Registered: true, Replica: &diagnose.Replica{DiskFree: -1}},
		{ID: 3, Address: "node3:9093", State: client.StateDead, Registered: true},
	}})
	fmt.Println(d.Verdict)
	for _, f := range d.Findings {
		fmt.Println(f.Message)
		fmt.Println(f.NextStep)
	}
	// Output:
	// degraded
	// node 3 at node3:9093 does not answer any more
	// start it, or remove it for good with "rivven-node members remove 3"
}
