package hosting

import "github.com/hupe1980/rivven-cluster/actors/consensus"

// copyProgress is the furthest that a new replica has got. A transfer that keeps starting again, or a
// replica that keeps falling further behind, doesn't move it.
type copyProgress struct {
	percent uint32 // of the snapshot
	hasLog  bool
	lag     uint64 // in entries, once it has the log
}

func (c copyProgress) after(p *consensus.Progress) copyProgress {
	c.percent = max(c.percent, p.GetSnapshotPercent())
	if p.GetMatch() > 0 && (!c.hasLog || p.GetLagEntries() < c.lag) {
		c.hasLog, c.lag = true, p.GetLagEntries()
	}
	return c
}

// noteProgress records how far the learners have got, and reports whether any is further than before.
func (l *leaderState) noteProgress(st *consensus.Status) (advanced bool) {
	before := l.copied
	l.copied = nil
	for _, p := range st.GetProgress() {
		if !p.GetLearner() {
			continue
		}
		if l.copied == nil {
			l.copied = map[uint64]copyProgress{}
		}
		id := p.GetPeer().GetReplica()
		l.copied[id] = before[id].after(p)
		advanced = advanced || l.copied[id] != before[id]
	}
	return advanced
}
