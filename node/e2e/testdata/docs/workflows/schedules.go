package page

import (
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type Period struct{ From, To time.Time }

var (
	report   = workflow.Define("report", func(_ *workflow.Run, topic string) (string, error) { return topic, nil })
	copyRows = ringactor.DefineActivity[Period, int]("CopyRows")
)

// insert: var export

func _(outage time.Time) {
	// insert: report.Schedule(
	// insert: report.ScheduleWith(
	// insert: report.Skips(
	use(err)
}
