package manager

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/autoscale"
)

// Optional interfaces of an actors.Env that describe the machine's processors.
type (
	// processorCounter knows how many handlers can run at the same time.
	processorCounter interface{ Processors() int }
	// processorClock knows the processor time of the process.
	processorClock interface{ ProcessorTime() (time.Duration, bool) }
)

// usage measures the node's CPU use and free disk space for its load reports.
type usage struct {
	measuredAt    time.Duration
	processorTime time.Duration // as of measuredAt; 0 before the first measurement
	freeBytes     *uint64       // free disk space, nil if unknown
}

// processorUse returns the thousandths of a processor that the process has used since the last call,
// at least 1. It returns 0 if that is unknown.
func (u *usage) processorUse(env actors.Env) uint32 {
	clock, ok := env.(processorClock)
	if !ok {
		return 0
	}
	before := *u
	u.measuredAt = env.Boot()
	if u.processorTime, ok = clock.ProcessorTime(); !ok || before.processorTime == 0 || u.measuredAt == before.measuredAt {
		return 0
	}
	return uint32(max(1000*(u.processorTime-before.processorTime)/(u.measuredAt-before.measuredAt), 1)) //nolint:gosec // bounded by the processors
}

// addUsage adds the node's CPU use to a load report. It adds the free disk space only if that is low enough to make a
// partition split, so that most nodes which lead nothing need not report at all.
func (m *manager) addUsage(ctx actor.Context, report *partition.ReportLoad) {
	report.ProcessorUse = m.usage.processorUse(m.env)
	if hosted := m.groups.sentGroups; hosted == nil || len(hosted.Groups) == 0 {
		return
	}
	if free := m.usage.freeBytes; free != nil && *free < autoscale.RoomFactor*autoscale.MostBytes {
		report.DiskFreeBytes = free
	}
	actors.Ask(ctx, m.cfg.Meta, &consensus.GetStatus{}, m.cfg.RequestTimeout, func(res any, _ error) { // for the next report
		if status, ok := res.(*consensus.Status); ok {
			m.usage.freeBytes = status.StateDiskFreeBytes
		}
	})
}
