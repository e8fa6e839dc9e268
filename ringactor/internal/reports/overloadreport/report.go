// Package overloadreport tells callers and operators that a partition gets more requests than it can serve.
// Package loadshedding decides that.
package overloadreport

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

const (
	// lasting is for how long refusals must go on before they are reported.
	lasting = 2 * time.Second
	// maxKeys limits the keys for which refusals are counted. A hot key isn't missed, because it is among the first to
	// be refused.
	maxKeys = 256
	// growth is by how much waits must grow between two reviews to show that an overload goes on.
	growth = 100 * time.Millisecond
)

// Refusal returns the answer to a request that has waited for too long. Its text is short, because sessions store it.
func Refusal() *partition.Failed {
	return &partition.Failed{Code: partition.CodeBusy, Reason: loadshedding.Reason, Message: "overloaded, it had no effect: try again later"}
}

// Is reports whether a failure is a [Refusal].
func Is(f *partition.Failed) bool {
	return f.GetCode() == partition.CodeBusy && f.GetReason() == loadshedding.Reason
}

// Report counts the refusals of a partition between two reviews. Its zero value is ready.
type Report struct {
	count       int
	first, last time.Duration
	byKey       map[string]int
	hottest     string
	shown       bool // the status shows the finding

	// The longest waits without a refusal after them: since the last review, and in the period before.
	wait, waitBefore time.Duration
}

// NoteWait notes how long a request that is served has waited.
func (r *Report) NoteWait(waited time.Duration) { r.wait = max(r.wait, waited) }

// Note counts a refusal. The key is empty for a request to the whole partition.
func (r *Report) Note(key string, now time.Duration) {
	if r.count == 0 {
		r.first, r.byKey = now, map[string]int{}
	}
	r.count, r.last, r.wait = r.count+1, now, 0
	if key != "" && (len(r.byKey) < maxKeys || r.byKey[key] > 0) {
		r.byKey[key]++
		if r.byKey[key] > r.byKey[r.hottest] {
			r.hottest = key
		}
	}
}

// Review reports or withdraws the finding that the partition is overloaded, and resets the counts. spread is the remedy
// if no single key is the cause.
func (r *Report) Review(system *actor.ActorSystem, group partition.Group, spread string) {
	lasts := r.last-r.first >= lasting || r.shown && r.count > 0
	// From time to time a queue stops refusing, to find out whether it is still overloaded. If it is, the waits grow.
	grows := r.shown && r.wait > r.waitBefore+growth
	if lasts {
		actors.ReportProblem(system, r.problem(group, spread))
	} else if r.shown && !grows {
		actors.ReportProblem(system, actors.Problem{Cause: finding.Overloaded.Cause, Group: group.Name()})
	}
	*r = Report{shown: lasts || grows, waitBefore: r.wait}
}

func (r *Report) problem(group partition.Group, spread string) actors.Problem {
	p := actors.Problem{
		Cause: finding.Overloaded.Cause, Group: group.Name(),
		Message:  fmt.Sprintf("kind %s is overloaded, and has refused %d requests in the last few seconds", group.Kind, r.count),
		NextStep: "send fewer requests, make them cheaper, or " + spread,
	}
	if r.hottest != "" {
		p.Private = fmt.Sprintf("the hottest key is %.100q, with %d of them", r.hottest, r.byKey[r.hottest])
	}
	if r.byKey[r.hottest] > r.count/2 {
		p.Message += ", mostly for one key"
		p.NextStep = "send that key fewer requests, or spread its work over several keys; more partitions or nodes won't help"
	}
	return p
}
