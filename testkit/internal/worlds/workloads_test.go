package worlds_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
)

// workloadTable gets its rows from the init functions of the files workloads_*_test.go.
var workloadTable workloads.Table

// TestWorkloads compares ordinary mixes of callers with their records. Package topiclog has the rows of logs.
func TestWorkloads(t *testing.T) {
	await.Long(t)
	workloadTable.Run(t)
}

// cohort is one sort of caller in a mix.
type cohort struct {
	name    string
	call    func(*mill) millCall
	timeout time.Duration
	// A cohort has workers that call in a loop, or its calls arrive at random.
	workers   int
	perSecond float64
	// mayFail is for callers that ask for more than their share. No record can excuse a failure of the others.
	mayFail bool
	// maxMean is a promised latency, if there is one. No record can raise it.
	maxMean time.Duration
}

// mix is a row in which several cohorts call one partition from three nodes.
type mix struct {
	during time.Duration
	oneWay time.Duration // 0 is the distance between zones
}

func (m mix) of(cohorts ...cohort) workloads.Row {
	return func(sheet *workloads.Sheet) error {
		return runFlood(cmp.Or(m.oneWay, betweenZones), func(f *flood) {
			results := make([]floodResult, len(cohorts))
			for i, c := range cohorts {
				results[i] = floodResult{timeout: c.timeout, recorded: sheet.Callers(c.name)}
				if c.workers > 0 {
					stop := f.keepCallingWith(&results[i], c.call(f.mill), c.workers, 0)
					f.w.After(m.during, stop)
				} else {
					f.offer(&results[i], c.call(f.mill), c.perSecond, m.during, 0)
				}
			}
			f.w.RunFor(m.during)
			f.drain()
			for i, c := range cohorts {
				got := &results[i]
				f.require("callers are served", got.answered > 0 && (c.mayFail || got.lastErr == nil), "%s: %v", c.name, got)
				f.require("callers learn that they were refused", got.unknown <= got.refused/10, "%s: %v", c.name, got)
				f.require("light callers hardly wait", c.maxMean == 0 || got.mean() <= c.maxMean, "%s: %v", c.name, got)
			}
		})
	}
}
