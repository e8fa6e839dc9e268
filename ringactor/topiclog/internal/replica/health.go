package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/copyhealth"
)

// roomPause is the time between two checks of a disk that is full.
const roomPause = time.Second

// health is the part of a replica that describes its copy to the host and to operators.
type health struct {
	r     *replica
	entry *logstatus.Entry
	state logstatus.State
	// report is the host's, and isDue means that it has changed since it was sent.
	report    copyhealth.Report
	isDue     bool
	fullSince time.Duration
	// lastFullAt is when the disk was last seen full.
	lastFullAt time.Duration
	// rereadAt is when a damaged own storage may be read again, to see whether a trim has removed the damage.
	rereadAt time.Duration
}

// describeGaps is called when the gaps, or the verdicts on them, may have changed.
func (h *health) describeGaps() {
	r := h.r
	var open []copyhealth.Gap
	h.state.Gaps = nil
	for _, g := range r.disk.Gaps {
		from, to := g.Offsets()
		if from < to {
			h.state.Gaps = append(h.state.Gaps, logstatus.Gap{From: from, To: to, Why: g.Why, Lost: r.mending.isLost(g) || g.Accepted, Accepted: g.Accepted})
		}
		if from < to && !g.Accepted {
			open = append(open, copyhealth.Gap{From: from, To: to})
		}
	}
	h.state.Damaged = ""
	if damage := r.node.damageOf(r.Key()); damage != nil && !r.disk.isFiles { // one event is enough to keep a copy that has it
		met, _ := errors.AsType[damageAt](damage)
		from := max(met.offset, r.disk.start.Offset)
		h.state.Damaged, open = damage.Error(), []copyhealth.Gap{{From: from, To: from + 1}}
	}
	h.isDue, h.report.Gaps = h.isDue || !slices.Equal(open, h.report.Gaps), open
}

// onTrim is called when the log's start has moved.
func (h *health) onTrim() {
	if r := h.r; r.isDamaged() && r.env.Boot() >= h.rereadAt {
		h.rereadAt = never
		r.scrub.verify(func(_ actor.Context, intact bool) {
			h.rereadAt = r.env.Boot() + damagePause
			if intact {
				r.node.setDamage(r.Key(), nil)
				h.describeGaps()
			}
		})
	}
}

// check answers the host, which is about to drop another copy.
func (h *health) check(m *copyhealth.Check) {
	h.r.scrub.verify(func(actor.Context, bool) { h.report.Checked, h.isDue = m.Number, true })
}

// isOnTrial reports whether a copy that fell behind for lack of room still has to show that it can write. A disk that
// has refused a write is tried again now and then, and in that moment the cluster must not give it new replicas.
func (h *health) isOnTrial(now time.Duration) bool {
	if !h.report.Full || now >= h.lastFullAt+3*roomPause {
		return false
	}
	_, p := h.r.partitionMetadata()
	return !slices.Contains(p.GetIsr(), h.r.Host().Node)
}

// publish returns when it has to be called again.
func (h *health) publish(ctx actor.Context, now time.Duration) time.Duration {
	r, s := h.r, &h.state
	s.Full = r.disk.room.Full()
	if s.Full {
		h.lastFullAt = now
	}
	if isFull := s.Full || h.isOnTrial(now); isFull != h.report.Full {
		h.report.Full = isFull
		h.isDue = true
		h.fullSince = now
	}
	if h.isDue && ctx.Parent() != nil {
		h.isDue = false
		ctx.Send(ctx.Parent(), new(h.report))
	}
	l := r.leading()
	s.Leads = l != nil
	s.ExpiryWaits = false
	s.FutureMs = 0
	if l != nil {
		s.FutureMs = l.retention.postdated.timeMs
		s.ExpiryWaits = l.retention.waitsForClocks || s.FutureMs != 0
	}
	s.Start = min(r.logStart().Offset, r.safe)
	s.End = r.disk.end.Offset
	s.Safe = r.safe
	s.Bytes = r.disk.Bytes
	s.OldestMs = r.oldestMs()
	s.HasArchive = r.archive.index() != nil
	h.entry.Set(*s)
	if h.report.Full {
		return now + roomPause
	}
	return never
}
