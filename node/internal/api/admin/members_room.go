package admin

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// addBytes adds the size of a node's logs to the status of its drain, and the room that they lack elsewhere. It leaves out
// what it can't find out, because the drain doesn't depend on that.
func (s memberHandlers) addBytes(r *http.Request, o *overview, out *client.DrainStatus) {
	if !o.view.HasTrackedTopics() || out.Replicas == 0 {
		return
	}
	if reports, _, _ := topicHandlers(s).askForLogs(r.Context(), logwatch.Query{Limit: 1}, []uint64{out.Node}); len(reports) > 0 {
		out.Bytes = reports[0].Bytes
	}
	if !out.Draining || !o.view.Reports(client.CauseMoveLacksRoom) { // a plan costs too much to ask for one each time
		return
	}
	plan, _ := kindHandlers(s).plan(r, &partition.GetPlan{})
	waiting := 0
	for _, m := range plan.GetWaiting() {
		if slices.Contains(m.Before, out.Node) && !slices.Contains(m.After, out.Node) {
			waiting++
			out.MissingBytes += m.MissingBytes
		}
	}
	if waiting >= out.Replicas && out.Blocked == "" {
		out.Blocked = fmt.Sprintf(`the other nodes lack %s of room for its logs: add a node, enlarge their disks, or run "rivven-node members undrain %d"`,
			plural.Bytes(out.MissingBytes), out.Node)
	}
}
