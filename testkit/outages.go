package testkit

import (
	"slices"
	"time"
)

// Thorough is [Mixed] with orderly stops, and with outages that last until the cluster has moved the node's work elsewhere.
// Only then does a missing fence show, so it is the plan of an [AppScenario]. Its other faults are those that Mixed has with the same seed.
var Thorough = func() Plan {
	p := Mixed
	p.Outage = 5 * time.Second
	p.Leave = 10 * time.Second
	return p
}()

// outageKind isn't "outage", because saved plans have that name for the outage of an activity's service.
const outageKind = "node-outage"

// What happens to the node in an outage. These are the values of Fault.Arg.
const (
	outagePause = iota
	outageCutOff
	outageCrash
)

// detectionTime is longer than an election, or than the membership needs to declare a node dead.
const detectionTime = 8 * time.Second

// drawOutages returns outages that follow each other. The earlier ones outlast an election. The last one begins while the
// clients still run, and outlasts a longer timer after all other faults have ended, because a node that restarts begins its timers again.
func (p Plan) drawOutages(w *World) (out []Fault) {
	if p.Outage <= 0 {
		return nil
	}
	r := w.SeededRand("outages")
	draw := func(at, timer time.Duration) Fault {
		return Fault{
			At: at, Kind: outageKind, Node: 1 + r.IntN(w.scenario.Nodes), During: timer + detectionTime + time.Duration(r.Int64N(int64(detectionTime))),
			// A node that comes back with its memory does the most harm, so crashes are rare.
			Arg: oneOf(r, outagePause, outagePause, outagePause, outagePause, outageCutOff, outageCutOff, outageCutOff, outageCrash),
		}
	}
	timers, lastAt := w.Node(1).partitioning, w.scenario.For*3/4
	timer := timers.FailoverGrace
	if r.IntN(8) == 0 { // rarely, because it takes minutes
		timer = max(timer, timers.ReplacementDelay)
	}
	last := draw(lastAt, w.scenario.For-lastAt+timer)
	gap := func() time.Duration { return time.Duration(r.ExpFloat64() * float64(p.Outage)) }
	for f := draw(gap(), 0); f.At+f.During < lastAt; f = draw(f.At+f.During+gap(), 0) {
		out = append(out, f)
	}
	// A node that is cut off gives its work up by itself, so only a pause is sure to put an old actor beside its successor.
	if !slices.ContainsFunc(out, func(f Fault) bool { return f.Arg == outagePause }) {
		last.Arg = outagePause
	}
	return append(out, last)
}

// endOfOutages returns when the node of the last outage among the faults has been back for long enough to do harm, or 0.
func endOfOutages(faults []Fault) (end time.Duration) {
	for _, f := range faults {
		if f.Kind == outageKind {
			end = max(end, f.At+f.During+detectionTime)
		}
	}
	return end
}

// beginOutage waits until the node is free of other faults, which would end this one early.
func (c *chaos) beginOutage(n *Node, f Fault) {
	w := c.world
	switch {
	case c.faultsOver:
		return
	case c.absent != nil, !n.Up(), n.Paused(), n.leaving, n.disk.Failing(), w.app != nil && w.app.rollout.isReplacing:
		w.After(100*time.Millisecond, func() { c.beginOutage(n, f) })
		return
	case f.Arg == outagePause:
		n.Pause(f.During)
	case f.Arg == outageCutOff:
		c.cutOff(n.ID(), f.During)
	default:
		n.Crash(LoseUnsynced)
		c.reviveAfter(n, f.During)
	}
	w.Count(outageKind)
	if w.app != nil {
		w.app.arrivals.onOutage(n, f.During)
	}
	c.absent = n
	w.After(f.During, func() { c.absent = nil })
}
