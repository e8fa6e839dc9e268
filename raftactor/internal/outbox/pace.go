package outbox

import "time"

// Unless the group is busy, a notice of the commit index waits for twice the time between the last two appends, or only for MinNoticeDelay if that is longer than
// MaxNoticeDelay.
const (
	MinNoticeDelay = time.Millisecond
	MaxNoticeDelay = 25 * time.Millisecond
)

const (
	// BusyAppends is after how many appends without a pause a group is busy.
	BusyAppends = 8
	// pauseCommits is the length of a pause between two appends, in multiples of the time that a commit takes.
	pauseCommits = 8
	// overdueIntervals is after how many average intervals between appends the next commit of a busy group is overdue, but not before minOverdue.
	overdueIntervals = 3
	minOverdue       = 3 * time.Millisecond
	// distantCommit is the time that every commit takes if the quorum is in other regions.
	distantCommit = 20 * time.Millisecond
)

// pace measures how often a leader appends entries, and how long their commit takes.
type pace struct {
	maxDelay time.Duration

	last, commit        uint64        // the highest indexes in appends
	appended, committed time.Duration // when they grew
	interval            time.Duration // between the last two appends
	streak              int           // appends since the last pause, up to BusyAppends
	meanInterval        time.Duration // since the last pause

	timed      uint64        // the index whose commit is being timed; 0: none
	timedSince time.Duration // when it was appended
	meanCommit time.Duration
	wasQuick   bool // a commit has taken less than distantCommit
}

// note notes the last index and the commit index of an append.
func (p *pace) note(last, commit uint64, now time.Duration) {
	if commit > p.commit {
		p.commit, p.committed = commit, now
		if p.timed != 0 && commit >= p.timed {
			p.wasQuick = p.wasQuick || now-p.timedSince < distantCommit
			p.timed, p.meanCommit = 0, movingAverage(p.meanCommit, now-p.timedSince)
		}
	}
	if last <= p.last {
		return
	}
	p.last, p.appended, p.interval = last, now, now-p.appended
	if p.timed == 0 {
		p.timed, p.timedSince = last, now
	}
	if p.interval > min(pauseCommits*p.meanCommit, p.maxDelay) {
		p.streak, p.meanInterval = 0, 0
		return
	}
	p.streak, p.meanInterval = min(p.streak+1, BusyAppends), movingAverage(p.meanInterval, p.interval)
}

func movingAverage(mean, sample time.Duration) time.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample-mean)/4
}

func (p *pace) isBusy() bool { return p.streak == BusyAppends }

// mayDefer reports whether appends that have waited for so long may wait for another one.
func (p *pace) mayDefer(waited time.Duration) bool {
	return p.isBusy() && waited+p.meanInterval < p.maxDelay
}

// overdue returns the time by which the group should have continued. If it hasn't, its clients have paused, or a follower that the quorum needs is slow.
func (p *pace) overdue() time.Duration {
	switch {
	case p.isBusy():
		return p.committed + min(max(overdueIntervals*p.meanInterval, minOverdue), p.maxDelay)
	case 2*p.interval > MaxNoticeDelay:
		return p.committed + MinNoticeDelay
	}
	return p.committed + max(2*p.interval, MinNoticeDelay)
}
