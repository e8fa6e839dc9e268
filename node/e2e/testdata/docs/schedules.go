package page

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var report = workflow.Define("report", func(_ *workflow.Run, topic string) (string, error) { return topic, nil })

func _() {
	// insert: report.Schedule(
	// insert: report.Skips(
	use(err)
}
