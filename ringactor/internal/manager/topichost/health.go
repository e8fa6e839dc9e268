package topichost

import (
	"cmp"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/copyhealth"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// health is what the host knows about the copy of one running actor, and how far that actor has come with a roll call.
//
// The replica of a log reports on its copy, and checks its own disk. An app's own actor has no such messages. For it, a
// roll call is answered once the actor has received it, and the app has listed its stored partitions since it began.
type health struct {
	// instance is the NewID that the actor was given.
	instance topic.ID
	// isLog means that the actor has sent a copyhealth.Report.
	isLog, full bool
	gaps        []*metadata.Gap
	// asked and checked are the numbers of the last roll calls for which a check of the disk has begun, and has succeeded.
	asked, checked uint64
}

func (r *replicas) onHealth(m *copyhealth.Report) {
	own, _ := r.byKey.Get(orderedKey(m.Key))
	if own == nil || m.Instance == 0 || own.health.instance != m.Instance {
		return
	}
	h := &own.health
	h.isLog, h.full, h.gaps, h.checked = true, m.Full, recordedGaps(m.Gaps), m.Checked
	r.agenda.add(own, changed)
}

// recordedGaps sorts gaps, and joins those that touch each other or exceed the limit of the metadata.
func recordedGaps(gaps []copyhealth.Gap) (recorded []*metadata.Gap) {
	gaps = slices.Clone(gaps)
	slices.SortFunc(gaps, func(a, b copyhealth.Gap) int { return cmp.Compare(a.From, b.From) })
	for _, g := range gaps {
		switch count := len(recorded); {
		case g.From >= g.To:
		case count == metadata.MaxGaps, count > 0 && g.From <= recorded[count-1].To:
			recorded[count-1].To = max(recorded[count-1].To, g.To)
		default:
			recorded = append(recorded, &metadata.Gap{From: g.From, To: g.To})
		}
	}
	return recorded
}

// tendHealth answers roll calls for an open replica, and reports its condition where the metadata differs.
func (r *replicas) tendHealth(ctx actor.Context, s *pass, t *metadata.Topic, p *metadata.Partition, own *replica) {
	if !t.ConfirmsDrops {
		return
	}
	h, call := &own.health, p.Move.GetRollCall()
	isAwaited := call != nil && slices.Contains(call.Unanswered(), s.self)
	if isAwaited && h.asked != call.Number {
		if h.asked = call.Number; h.isLog {
			ctx.Send(own.pid, &copyhealth.Check{Number: call.Number})
		} else {
			r.inventory.queued = append(r.inventory.queued, diskCheck{own.link, call.Number})
		}
	}
	answered := min(h.checked, own.said.rollCall)
	c, ownProtocol := p.CopyOn(s.self), !h.isLog && p.Partition == 0
	sameGaps := slices.EqualFunc(h.gaps, c.GetGaps(), func(a, b *metadata.Gap) bool { return a.From == b.From && a.To == b.To })
	if isAwaited && answered == call.Number || !sameGaps || h.full != c.GetFull() || ownProtocol != c.GetOwnProtocol() {
		s.report(t, p, &metadata.ReplicaReport{
			Type: metadata.ReplicaReport_CONDITION, Sequence: own.sequence, Gaps: h.gaps, Full: h.full, OwnProtocol: ownProtocol, RollCall: answered,
		})
	}
}

// diskCheck is a roll call for which an app's own actor needs a listing.
type diskCheck struct {
	link   *link
	number uint64
}

// endChecks passes the checks that a listing was made for, or queues them again if it has failed.
func (r *replicas) endChecks(m *listed) {
	for _, check := range m.checks {
		switch own := check.link.replica; {
		case own.link != check.link || own.health.asked != check.number:
		case m.err != nil:
			r.inventory.queued = append(r.inventory.queued, check)
		default:
			own.health.checked = check.number
			r.agenda.add(own, changed)
		}
	}
}
