package slowness

import (
	"fmt"
	"time"
)

// The logs of topics are measured apart from Raft's log. They may lie on another disk, whose quick syncs would hide the
// slow ones. And their verdict costs in-sync replicas and not just an election, so load excuses them more readily.

// DiskSample is what some files have asked of their disk in one round.
type DiskSample struct {
	Syncs    int
	SyncTime time.Duration
	Busy     time.Duration // the sum of all syncs
	Written  uint64        // bytes
}

// LogTestimony describes the logs of a witness. It is zero if they rarely write.
type LogTestimony struct {
	SyncTime time.Duration
	// Syncs and Written are sums over the last rounds. Written includes Raft's bytes, which may go to the same disk.
	Syncs, Written uint64
}

func (h *history) describeLogs() LogTestimony {
	return LogTestimony{SyncTime: h.logs.syncTime.peak(), Syncs: h.logs.syncs.sum(), Written: h.logs.written.sum() + h.raft.written.sum()}
}

// hasBusierLogs reports whether this node asks more of its disk than a witness does, and enough to explain its slow syncs.
func (h *history) hasBusierLogs(witness LogTestimony) bool {
	// Near the limit of a disk, a little more load makes a long queue. So the margin only covers the error of measurement.
	isMore := func(here, there uint64) bool { return here > there+there/20 }
	own := h.describeLogs()
	if isMore(own.Written, witness.Written) && h.logs.written.peak()+h.raft.written.peak() > lightWrites {
		return true
	}
	// At worst, all syncs of a round queue up at once. The witness's disk would take this long for them.
	queue := time.Duration(h.logs.syncs.peak()) * witness.SyncTime
	return isMore(own.Syncs, witness.Syncs) && queue > min(h.logs.syncTime.frequent(), time.Second/2)
}

// updateLogs decides on [Verdict.HasSlowLogs]. It counts its own rounds, so that another cause neither hastens nor prolongs it.
func (j *Judge) updateLogs(isProven bool) {
	j.logStrikes++
	switch {
	case !isProven:
		j.logStrikes = 0
	case j.logStrikes >= convictAfter, j.round <= j.logsClearAt:
		j.logsClearAt = j.clearAt
	}
	j.verdict.HasSlowLogs = j.round < j.logsClearAt
}

// Load can also hide a fault. A disk whose syncs take 100 ms looks just like a healthy one at its limit, if its node writes a
// tenth more than the others: a throttled volume is quick up to its limit, and both disks keep up with their bytes. Acting
// on that would cost a busy node its in-sync replicas, so the operator is told instead.

// noteExcusedLogs is called when the witnesses have excused the logs. It starts or prolongs a warning if only load has done
// that, now and at the inquiry before. One time isn't enough, because a node looks busier than its peers while all load rises.
func (j *Judge) noteExcusedLogs() {
	here, faster, evidence := j.logs.syncTime.frequent(), 0, ""
	for _, t := range j.heard {
		if t.Logs.Syncs > 0 && j.net(here) > timeFactor*t.Logs.SyncTime {
			faster++
			evidence = fmt.Sprintf("the disk of its logs is slow or saturated: fsyncs take %v, against %v on node %d, which writes less",
				here.Round(time.Millisecond), t.Logs.SyncTime.Round(100*time.Microsecond), t.Witness)
		}
	}
	switch since := j.round - j.logsExcusedAt; {
	case faster < minWitnesses, since < excusedFor: // the same testimonies may be weighed in several rounds
		return
	case j.logsExcusedAt > 0 && since <= window:
		j.logsWarning = evidence
	default:
		j.logsWarning = ""
	}
	j.logsExcusedAt = j.round
}

// LogsWarning describes a disk of logs that holds up appends, but against which there is no verdict. Otherwise it returns "".
func (j *Judge) LogsWarning() string {
	if j.verdict.HasSlowLogs || j.round-j.logsExcusedAt > window {
		return ""
	}
	return j.logsWarning
}
