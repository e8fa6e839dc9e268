package testkit

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	comesToRest = "queues, counters and timers come to rest"
	// restLook is how long the counters are watched at a time. It is as long as most pauses between two retries.
	restLook = 10 * time.Second
	// restWithin is how long a queue, a counter or a timer may be at work after the last other check.
	restWithin = 3 * time.Minute
)

var (
	// gaugesOfWork must return to zero. They are chosen by the words in their names, so that a new queue is checked too.
	gaugesOfWork = regexp.MustCompile(`^\w+_(waiting|queued?|mailbox|deferred|busy|running|sending|receiving|lag|left_behind|temporary)(_| |$)`)
	// countersOfWork must stand still. They count failures, second attempts and writes, unlike those of heartbeats, scrubs and polls.
	countersOfWork = regexp.MustCompile(`^\w+_(failures|errors|refused|refusals|busy|dropped|overflows|stale|dead_letters|` +
		`retries|resent|repeats|redirects|reconnects|relays|suspicions|refutations|differing|` +
		`proposals|changes|transfers|moves|reports|steps|snapshots|checkpoints|store_bytes|mended|topiclog_syncs)_`)
	// countsAbsentMember rightly goes on. The former replica of a wiped node stays a member until the autopilot or an operator
	// removes it, and that node refuses the leader's heartbeats to it.
	countsAbsentMember = regexp.MustCompile(`^rivven_raft_messages_refused_total .*reason other_replica`)
)

// pendingLimits lists the actors that rightly have several timers with the same type of message, or several tasks.
var pendingLimits = []struct {
	pattern *regexp.Regexp
	limit   int
}{
	{regexp.MustCompile(`with \*session\.`), 4},                      // one for each connection to a peer
	{regexp.MustCompile(`with \*(watch\.|router\.leaderCheck)`), 16}, // one for each watcher or partition
	{regexp.MustCompile(`with \*observer\.timer`), 3},                // one for each of its routines
	{regexp.MustCompile(`with \*manager\.planDue`), 64},              // one for each death, until its node would be replaced
	{regexp.MustCompile(`^tasks of .*/rivven-consumer-`), 8},         // one for each partition, and a few more
	{regexp.MustCompile(`^tasks of .*rivven-queue-`), 16},            // the same
}

func pendingLimitOf(what string) int {
	for _, l := range pendingLimits {
		if l.pattern.MatchString(what) {
			return l.limit
		}
	}
	return 1
}

// checkRest finds leaks, which no caller notices within a seed: a queue that doesn't empty, a count of work that isn't
// given back, a retry that never ends, and a timer that has been started twice. A cluster without load still does
// something now and then, so only what is at work in every look is a leak.
func (ch *checks) checkRest() {
	w := ch.world
	if slices.ContainsFunc(w.nodes, func(n *Node) bool { return !n.Up() || n.stopped() }) {
		return // the scenario keeps a fault
	}
	end, suspects := w.Now()+restWithin, ch.lookForWork()
	for len(suspects) > 0 && w.Now() < end && w.Failure() == nil && !w.Stopped() {
		latest := ch.lookForWork()
		maps.DeleteFunc(latest, func(what, _ string) bool { return suspects[what] == "" })
		suspects = latest
	}
	if len(suspects) > 0 && !w.Stopped() {
		w.Fail(comesToRest, "not within %v: %s", restWithin, strings.Join(slices.Sorted(maps.Values(suspects)), "; "))
	}
}

// lookForWork runs the world for restLook, and describes what isn't at rest. The keys are the same in each look.
func (ch *checks) lookForWork() map[string]string {
	w := ch.world
	before := make(map[*Node]map[string]float64)
	for _, n := range w.nodes {
		before[n] = n.meters.read(n.meters.counters)
	}
	w.RunFor(restLook)
	found := make(map[string]string)
	for _, n := range w.nodes {
		note := func(what, format string, value any) {
			key := fmt.Sprintf("node %d: %s", n.ID(), what)
			found[key] = key + fmt.Sprintf(format, value)
		}
		gauges, counters, pending := n.meters.read(n.meters.gauges), n.meters.read(n.meters.counters), n.host.Pending()
		for _, name := range slices.Sorted(maps.Keys(gauges)) {
			if gauges[name] != 0 && gaugesOfWork.MatchString(name) {
				note(name, " stays at %v", gauges[name])
			}
		}
		for _, name := range slices.Sorted(maps.Keys(counters)) {
			if rise := counters[name] - before[n][name]; rise != 0 && countersOfWork.MatchString(name) && !countsAbsentMember.MatchString(name) {
				note(name, " keeps rising, lately by %v", rise)
			}
		}
		for _, what := range slices.Sorted(maps.Keys(pending)) {
			if count := pending[what]; count > 1 && count > pendingLimitOf(what) {
				note(what, ": there are %d", count)
			}
		}
	}
	return found
}
