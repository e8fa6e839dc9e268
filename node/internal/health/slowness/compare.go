package slowness

import (
	"fmt"
	"time"
)

// Cause is the part of a node that is slow. The values appear in member tags and metrics.
type Cause string

// The causes.
const (
	Processor Cause = "processor"
	Disk      Cause = "disk"
	LogDisk   Cause = "log_disk"
	Delay     Cause = "link_delay"
	Loss      Cause = "link_loss"
)

// Causes begins with the processor, because a starved process also sees slow syncs and round trips.
var Causes = []Cause{Processor, Disk, LogDisk, Delay, Loss}

// Remedy tells an operator what to do about a slow node.
const Remedy = "repair or replace its machine; until it has recovered, other nodes lead in its place where they answer sooner"

// Symptom describes the cause to an operator.
func (c Cause) Symptom() string {
	switch c {
	case Processor:
		return "its CPU is starved"
	case Disk:
		return "its disk is slow"
	case LogDisk:
		return "the disk of its logs is slow"
	case Delay:
		return "its links are slow"
	case Loss:
		return "its links lose packets"
	}
	return "it is slow" // the cause comes from a later version
}

// Below these floors a node is never slow, however fast its peers are.
const (
	latenessFloor = 25 * time.Millisecond
	syncFloor     = 20 * time.Millisecond
	delayFloor    = 20 * time.Millisecond // on top of the link's distance
	lossFloor     = 0.015
)

// A slow node is worse than a witness by these factors.
const (
	timeFactor  = 4
	delayFactor = 2
	lossFactor  = 3
	// troubledFactor is enough for a second witness that is above the floor itself.
	troubledFactor = 2
)

const (
	// lightWrites is a load in a round that excuses no disk.
	lightWrites = 1 << 20
	// luckyPackets is how many more packets a witness might have lost with less luck.
	luckyPackets = 3
)

// Testimony is what a witness has measured in its last rounds.
type Testimony struct {
	Witness  uint64
	Lateness time.Duration
	Used     time.Duration // in a round
	SyncTime time.Duration
	Written  uint64 // in a round; 0 if the witness rarely writes
	Calls    uint64 // in a round
	Logs     LogTestimony
	// The rest describes the links to other nodes than the suspect.
	RoundTrip  time.Duration // of the fastest link; 0 if none is in use
	Sent, Lost uint64
}

// Testify returns this node's measurements for a suspect, which fills in Witness. They must not all be older
// than the suspect's trouble, because that may have hit this node too.
func (j *Judge) Testify(suspect uint64) Testimony {
	t := Testimony{Lateness: j.lateness.peak(), Used: j.used.mean(), SyncTime: j.raft.syncTime.peak(), Calls: j.calls.mean()}
	if j.raft.canTestify() {
		t.Written = j.raft.written.mean()
	}
	if j.logs.canTestify() {
		t.Logs = j.describeLogs()
	}
	var sentLately, lostLately uint64
	for _, l := range j.links {
		if l.peer == suspect {
			continue
		}
		t.Sent, t.Lost = t.Sent+l.sent.sum(), t.Lost+l.lost.sum()
		sentLately, lostLately = sentLately+l.sent.recent().sum(), lostLately+l.lost.recent().sum()
		if l.inUse() && l.isCurrent() && (t.RoundTrip == 0 || l.roundTrip.peak() < t.RoundTrip) {
			t.RoundTrip = l.roundTrip.peak()
		}
	}
	if share(lostLately, sentLately) > max(lossFloor, share(t.Lost, t.Sent)) {
		t.Sent, t.Lost = sentLately, lostLately
	}
	return t
}

// exceeds compares a measurement with a limit. The limits are a third lower for the cause that has
// made the node slow, so that a node near a limit doesn't keep changing its verdict.
func exceeds[T time.Duration | float64](j *Judge, c Cause, value, limit T) bool {
	if j.verdict.blames(c) {
		limit -= limit / 3
	}
	return value > limit
}

// suspects reports whether the node's own measurements are above the floor of a cause.
func (j *Judge) suspects(c Cause) bool {
	switch c {
	case Processor:
		return exceeds(j, c, j.lateness.frequent(), latenessFloor)
	case Disk:
		return exceeds(j, c, j.net(j.raft.syncTime.frequent()), syncFloor)
	case LogDisk:
		return exceeds(j, c, j.net(j.logs.syncTime.frequent()), syncFloor)
	}
	used, bad := 0, 0
	for _, l := range j.links {
		if !l.inUse() {
			continue
		}
		used++
		if j.isBad(c, l) {
			bad++
		}
	}
	return 2*bad > used
}

func (j *Judge) isBad(c Cause, l *linkHistory) bool {
	switch {
	case l.traffic.explains(linkLimits):
		return false
	case c == Loss:
		return l.lost.highest(often/2) > 0 && exceeds(j, c, l.loss(), lossFloor) // a quiet link loses few packets until it is probed
	}
	return exceeds(j, c, j.net(l.roundTrip.frequent())-l.distance, l.delayLimit())
}

// outcome says how a suspect compares with one witness.
type outcome uint8

const (
	unknown outcome = iota // there are too few measurements
	excused                // the witness is not much better, or has less to do
	worse
	// seconded means that the witness has some of the same trouble. It can't convict the suspect, but it can back another witness.
	seconded
)

func worseIf(is bool) outcome {
	if is {
		return worse
	}
	return excused
}

// compareTimes compares the lateness or the syncs of a suspect, unless it has an excuse.
func (j *Judge) compareTimes(c Cause, hasExcuse bool, here, there, floor time.Duration) outcome {
	switch {
	case hasExcuse:
		return excused
	case exceeds(j, c, here, timeFactor*there):
		return worse
	case there > floor && here > troubledFactor*there:
		return seconded
	}
	return excused
}

// compare also returns the evidence, in case the outcome is worse.
func (j *Judge) compare(c Cause, t Testimony) (outcome, string) {
	times := func(what string, here, there time.Duration) string {
		return fmt.Sprintf("%s: %s %v, against %v on node %d", c.Symptom(), what, here.Round(time.Millisecond), there.Round(100*time.Microsecond), t.Witness)
	}
	l := j.link(t.Witness)
	switch {
	case c == Processor:
		here := j.lateness.frequent()
		isBusier := j.used.mean() > t.Used && j.processor.explains(processorLimits(j.processors))
		return j.compareTimes(c, isBusier, here, t.Lateness, latenessFloor), times("timers are late by", here, t.Lateness)
	case c == Disk && t.Written > 0:
		here := j.raft.syncTime.frequent()
		isBusier := j.raft.written.mean() > max(lightWrites, t.Written+t.Written/4)
		return j.compareTimes(c, isBusier, j.net(here), t.SyncTime, syncFloor), times("fsyncs take", here, t.SyncTime)
	case c == LogDisk && t.Logs.Syncs > 0:
		here := j.logs.syncTime.frequent()
		return j.compareTimes(c, j.hasBusierLogs(t.Logs), j.net(here), t.Logs.SyncTime, syncFloor), times("fsyncs take", here, t.Logs.SyncTime)
	case c == Delay && l.inUse() && t.RoundTrip > 0:
		here := l.roundTrip.frequent()
		return worseIf(j.isBad(c, l) && exceeds(j, c, j.net(here), delayFactor*t.RoundTrip)),
			times("round trips take", here, t.RoundTrip)
	case c == Loss && l.inUse() && t.Lost > 0 && !exceeds(j, c, l.loss(), lossFactor*share(t.Lost, t.Sent)):
		return excused, ""
	case c == Loss && j.isBad(c, l) && l.lost.frequent() > 0 && exceeds(j, c, l.loss(), lossFactor*share(t.Lost+luckyPackets, t.Sent)):
		return worse, fmt.Sprintf("%s: %.1f %%, against %.1f %% on node %d", c.Symptom(), 100*l.loss(), 100*share(t.Lost, t.Sent), t.Witness)
	}
	return unknown, ""
}
