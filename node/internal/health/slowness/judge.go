package slowness

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
)

const (
	// MaxWitnesses is how many peers a suspect asks.
	MaxWitnesses = 4
	// minWitnesses is how many must do better. Two nodes can't tell whose fault their link is.
	minWitnesses = 2
)

// These times are in rounds.
const (
	// convictAfter is how often in a row the witnesses must do better.
	convictAfter = 3
	// testimonyLasts bridges answers that are lost or late.
	testimonyLasts = 3
	// excusedFor is the pause before a suspect that was excused asks again.
	excusedFor = 6
	// A slow node must do well for minProbation. That doubles if it becomes slow again within relapseWithin,
	// because some faults only show while a node leads.
	minProbation  = 30
	maxProbation  = 32 * minProbation
	relapseWithin = 3600
)

// Verdict says why a node is slow. It is zero if the node isn't.
type Verdict struct {
	Cause    Cause
	Evidence string // for operators, with the measurements
	// HasSlowLogs means that LogDisk is among the causes, even if Cause names another one.
	HasSlowLogs bool
	leaderrank.Slowness
}

func (v Verdict) blames(c Cause) bool { return c == v.Cause || c == LogDisk && v.HasSlowLogs }

// Peers describes the other live nodes.
type Peers struct {
	Witnesses []uint64 // the nodes that can testify
	Slow      []uint64
	SameZone  []uint64
}

// Inquiry names the witnesses that a node asks in this round.
type Inquiry struct {
	Witnesses []uint64
	// Probe makes the node and its witnesses send each other packets for a round. Two followers
	// otherwise exchange too few to know how good their link is.
	Probe bool
}

// Judge judges one node. The zero value is ready for use.
type Judge struct {
	history
	round   int
	verdict Verdict

	asked []uint64
	heard []dated
	askAt int

	strikes   int // rounds in a row in which the witnesses did better
	probation int
	clearAt   int // when the verdict ends, or has ended
	reviseAt  int // when the estimate may fall

	// These are strikes and clearAt for the cause LogDisk alone.
	logStrikes, logsClearAt int
	// logsExcusedAt is when load alone has last excused the logs, and logsWarning the evidence if that was a repetition.
	logsExcusedAt int
	logsWarning   string
}

type dated struct {
	Testimony
	round int
}

// Verdict returns the verdict of the last round.
func (j *Judge) Verdict() Verdict { return j.verdict }

// Hear takes the answer to an inquiry. It ignores nodes that weren't asked.
func (j *Judge) Hear(t Testimony) {
	if slices.Contains(j.asked, t.Witness) {
		j.heard = append(slices.DeleteFunc(j.heard, func(d dated) bool { return d.Witness == t.Witness }), dated{t, j.round})
	}
}

// Round ends a round, and updates the verdict. It only calls peers if the node is a suspect.
func (j *Judge) Round(s Sample, peers func() Peers) (next Inquiry) {
	j.round++
	j.add(s)
	j.heard = slices.DeleteFunc(j.heard, func(d dated) bool { return j.round-d.round > testimonyLasts })
	var found Verdict
	if suspected := j.suspicions(); len(suspected) > 0 {
		found, next = j.try(suspected, peers())
	}
	j.asked = next.Witnesses
	j.update(found)
	j.updateLogs(found.HasSlowLogs)
	return next
}

func (j *Judge) isSlow() bool { return j.verdict.Cause != "" }

func (j *Judge) suspicions() []Cause {
	if j.round < j.askAt || !j.hasWork() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(Causes), func(c Cause) bool { return !j.suspects(c) })
}

// try weighs the testimonies for each suspected cause, and plans the next inquiry.
func (j *Judge) try(suspected []Cause, peers Peers) (found Verdict, next Inquiry) {
	if len(peers.Witnesses) < minWitnesses && !j.isSlow() {
		return found, next
	}
	var proven []Cause
	open := false
	for _, c := range suspected {
		result, evidence := j.weigh(c, peers)
		if result == worse {
			proven = append(proven, c)
		}
		if result == worse && (found.Cause == "" || c == j.verdict.Cause) {
			found = Verdict{Cause: c, Evidence: evidence}
		}
		if result == excused && c == LogDisk {
			j.noteExcusedLogs()
		}
		if result != excused {
			open = true
			next.Probe = next.Probe || c == Delay || c == Loss
		}
	}
	if !open {
		j.askAt = j.round + excusedFor
		return found, next
	}
	found.HasSlowLogs = slices.Contains(proven, LogDisk)
	found.Slowness = j.estimate(proven, peers)
	// Healthy peers come first. Those with the most traffic share groups with this node, and so have a similar load.
	weight := func(peer uint64) uint64 {
		if slices.Contains(peers.Slow, peer) {
			return 0
		}
		return 1 + j.link(peer).traffic.load.sum()
	}
	next.Witnesses = slices.SortedFunc(slices.Values(peers.Witnesses), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(weight(b), weight(a)), cmp.Compare(a, b))
	})
	next.Witnesses = next.Witnesses[:min(len(next.Witnesses), MaxWitnesses)]
	return found, next
}

// weigh combines the outcomes for all witnesses. One witness is enough to uphold a verdict, because
// the others may be busy with the work that this node has given up.
func (j *Judge) weigh(c Cause, peers Peers) (result outcome, evidence string) {
	against, seconds, excuses := 0, 0, 0
	for _, t := range j.heard {
		switch one, text := j.compare(c, t.Testimony); {
		case one == worse:
			against, evidence = against+1, text
		case slices.Contains(peers.Slow, t.Witness): // being like a slow node is no excuse
			if c == Disk || c == LogDisk || c == Processor {
				seconds++
			}
		case one == seconded:
			seconds++
		case one == excused:
			excuses++
		}
	}
	switch {
	case against+seconds >= minWitnesses && against > excuses, against > 0 && j.verdict.blames(c):
		return worse, evidence
	case excuses > against:
		return excused, ""
	}
	return unknown, ""
}

// update moves the verdict towards what one round has found.
func (j *Judge) update(found Verdict) {
	if found.Cause == "" {
		j.strikes = 0
		if j.round >= j.clearAt {
			j.verdict = Verdict{}
		}
		return
	}
	j.strikes++
	switch {
	case j.isSlow():
	case j.strikes < convictAfter:
		return
	case j.probation > 0 && j.round-j.clearAt < relapseWithin:
		j.probation = min(2*j.probation, maxProbation)
	default:
		j.probation = minProbation
	}
	// An estimate rises at once, but falls only after a probation, because trouble shows less on a node that leads nothing.
	switch last := j.verdict.Slowness; {
	case outweighs(last, found.Slowness) && j.round < j.reviseAt:
		found.Slowness = last
	case outweighs(last, found.Slowness), outweighs(found.Slowness, last):
		j.reviseAt = j.round + j.probation
	default:
		found.Slowness, j.reviseAt = last, j.round+j.probation
	}
	j.verdict, j.clearAt = found, j.round+j.probation
}
