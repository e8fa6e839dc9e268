package testkit

import (
	"math/rand/v2"
	"time"
)

// Thorough is [Mixed] with outages, which last until the cluster has moved the node's work elsewhere. Only then does a
// missing fence show, so use it for apps. Its other faults are those that Mixed has with the same seed.
var Thorough = func() Plan {
	p := Mixed
	p.Outage = 5 * time.Second
	return p
}()

const outageKind = "outage"

// What happens to the node in an outage. These are the values of Fault.Arg.
const (
	outagePause = iota
	outageCutOff
	outageCrash
)

// drawOutages returns outages that follow each other. The last one may end long after Scenario.For.
func (p Plan) drawOutages(w *World) (out []Fault) {
	if p.Outage <= 0 {
		return nil
	}
	r := w.SeededRand("outages")
	gap := func() time.Duration { return time.Duration(r.ExpFloat64() * float64(p.Outage)) }
	for at := gap(); at < w.scenario.For; at += out[len(out)-1].During + gap() {
		f := Fault{At: at, Kind: outageKind, Node: 1 + r.IntN(w.scenario.Nodes)}
		// A node that comes back with its memory does the most harm, so crashes are rare.
		f.Arg = oneOf(r, outagePause, outagePause, outagePause, outageCutOff, outageCutOff, outageCrash)
		f.During = w.Node(f.Node).drawOutageLength(r)
		out = append(out, f)
	}
	return out
}

// drawOutageLength returns a time that outlasts one of the timers after which a node's work moves.
func (n *Node) drawOutageLength(r *rand.Rand) time.Duration {
	const detection = 8 * time.Second // an election and a verdict of the membership take less
	var timer time.Duration
	switch draw := r.IntN(10); {
	case draw < 6:
		timer = n.partitioning.FailoverGrace
	case draw < 7: // rarely, because it takes minutes
		timer = n.partitioning.ReplacementDelay
	}
	return timer + detection + time.Duration(r.Int64N(int64(detection)))
}

// endOfOutages returns when the last outage among the faults is over, or 0.
func endOfOutages(faults []Fault) (end time.Duration) {
	for _, f := range faults {
		if f.Kind == outageKind {
			end = max(end, f.At+f.During)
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
	case c.absent != nil, !n.Up(), n.Paused(), n.leaving, n.disk.Failing():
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
	c.absent = n
	w.After(f.During, func() { c.absent = nil })
}
