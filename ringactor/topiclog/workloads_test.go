package topiclog_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// workloadTable gets its rows from the init functions of the files workloads_*_test.go.
var workloadTable workloads.Table

// TestWorkloads compares ordinary mixes of readers and writers with their records. Package worlds has the rows of requests.
func TestWorkloads(t *testing.T) {
	await.Long(t)
	workloadTable.Run(t)
}

// addWorkload adds a row whose script runs as in simulate.
func addWorkload(name string, s testkit.Scenario, script func(*cluster, *workloads.Sheet)) {
	workloadTable.Add(name, func(sheet *workloads.Sheet) error {
		return testkit.Find(scripted(s, func(c *cluster) { script(c, sheet) }), 1)
	})
}
