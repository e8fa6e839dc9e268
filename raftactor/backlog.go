package raftactor

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
)

// Raft makes a leader wait for the logs of its followers, but not for their state machines. A follower
// that applies more slowly than its leader builds up a backlog, and as the next leader it would have
// to apply all of it before it answers. This file measures the backlog and bounds it. successor.go
// keeps the leadership away from a replica that has a large one.

const (
	// maxApplyLag is the lag from which a follower slows its leader down.
	maxApplyLag = 100 * time.Millisecond
	// farBehindLag is the lag from which a replica should not lead.
	farBehindLag = 3 * maxApplyLag
	// catchUpFactor is how many entries such a follower applies for each one that it acknowledges.
	catchUpFactor = 2
	// stallPatience is for how long acknowledgements wait for a state machine that applies nothing.
	stallPatience = 500 * time.Millisecond
)

// backlog is the committed entries in the log that are not applied yet.
type backlog struct {
	entries uint64
	since   time.Duration // the last progress, or the time at which entries began to wait

	// Recent progress: so many entries took so long. Both are halved with each further result.
	applied float64
	took    time.Duration
}

// measureBacklog is called after the commit index, the durable log or the applied index has grown.
func (r *groupState) measureBacklog() {
	before := r.backlog.entries
	r.backlog.entries = max(min(r.view.Commit, r.storage.Last), r.applied) - r.applied
	if before == 0 && r.backlog.entries > 0 {
		r.backlog.since = r.env.Boot()
	}
}

// noteApplied is called after the state machine has applied a number of entries.
func (r *groupState) noteApplied(entries int) {
	b, now := &r.backlog, r.env.Boot()
	if b.entries > 0 {
		b.applied, b.took = b.applied/2+float64(entries), b.took/2+now-b.since
	}
	b.since = now
	r.measureBacklog()
}

// applyLag estimates the time that the state machine needs for the backlog. It looks forward: the age
// of the oldest entry would show a burst only after a fast leader had added many times as much.
func (r *groupState) applyLag() time.Duration {
	b := &r.backlog
	if b.entries == 0 {
		return 0
	}
	return max(time.Duration(float64(b.took)*float64(b.entries)/max(b.applied, 1)), r.env.Boot()-b.since)
}

// pacer slows the leader down while this follower's lag is above maxApplyLag. The follower writes
// entries to its log at once, but acknowledges them more slowly than it applies earlier ones.
//
// A commit needs a majority of acknowledgements, so the group runs at the pace of its fastest majority.
// A follower outside of that majority delays nothing, and its log stays complete. To Raft, and to a
// leader of any version, all this is a slow network.
type pacer struct {
	*groupState
	network *network

	held         []outbox.Message // acknowledgements of the present term, by index
	acknowledged uint64           // the highest index that has left in this term
	debt         uint64           // entries to apply before the next one leaves
	releasedAt   time.Duration
}

// reset is called when the term changes. A new leader's first entry is then acknowledged at once.
func (p *pacer) reset() { *p = pacer{groupState: p.groupState, network: p.network} }

// send sends the messages that have waited for a write, but for the acknowledgements that it holds.
func (p *pacer) send(ctx actor.Context, out []outbox.Message) {
	if len(p.held) == 0 && p.applyLag() <= maxApplyLag {
		p.debt = 0
		p.network.send(ctx, out)
		return
	}
	others := out[:0]
	for _, m := range out {
		if m.GetType() == raftpb.MsgAppResp && !m.GetReject() && m.GetTerm() == p.view.Term && m.GetIndex() > p.view.Commit {
			p.hold(m)
		} else {
			others = append(others, m)
		}
	}
	p.network.send(ctx, others)
	p.release(ctx)
}

// hold queues an acknowledgement. Each covers all entries before it, so it can replace earlier ones.
func (p *pacer) hold(m outbox.Message) {
	switch last := len(p.held) - 1; {
	case last >= 0 && m.GetIndex() < p.held[last].GetIndex():
	case last >= 0 && m.GetIndex() == p.held[last].GetIndex(), len(p.held) >= p.cfg.MaxInflightMsgs:
		p.held[last] = m
	default:
		p.meter.Paced.Add(1)
		p.held = append(p.held, m)
	}
}

// repay is called after the state machine has applied a number of entries.
func (p *pacer) repay(entries int) { p.debt -= min(p.debt, uint64(entries)) }

// release sends the acknowledgements whose turn has come. Entries that the others have committed need
// no delay. Nor does it help to wait for a state machine that is stuck, which would stop the group.
func (p *pacer) release(ctx actor.Context) {
	if len(p.held) == 0 {
		return
	}
	now := p.env.Boot()
	all := p.applyLag() <= maxApplyLag || now-max(p.backlog.since, p.releasedAt) >= stallPatience
	count := 0
	for _, m := range p.held {
		counted := max(p.acknowledged, p.view.Commit)
		if !all && m.GetIndex() > counted {
			if p.debt > 0 {
				break
			}
			p.debt = catchUpFactor * (m.GetIndex() - counted)
		}
		p.acknowledged, p.releasedAt = max(p.acknowledged, m.GetIndex()), now
		count++
	}
	p.network.send(ctx, p.held[:count])
	p.held = p.held[count:]
}
