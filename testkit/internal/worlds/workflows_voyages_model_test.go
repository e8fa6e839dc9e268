package worlds_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// This file is the model of rewinding. It knows nothing of journals, and judges by a voyage's legs, by the receipts
// that the function shows, and by what the services have seen.

const (
	rewindsRefused = "workflows: an unsafe rewind is refused, and says why"
	rewindsNamed   = "workflows: a rewind forgets or repeats only what was named"
	rewindsKeep    = "workflows: a rewind keeps the steps before its activity"
	rewindsNoTrace = "workflows: a preview or a refused rewind changes nothing"
	rewindsPreview = "workflows: a preview says what a rewind does"
	rewindsOnce    = "workflows: a rewind takes effect once, and is noted"
)

// rewindCase is something that the seeds must reach.
type rewindCase string

const (
	rewindsFailed    rewindCase = "mends a failed run"
	rewindsCompleted rewindCase = "reopens a completed run"
	rewindsOpen      rewindCase = "takes an open run back"
	rewindsUnderWay  rewindCase = "meets a run under way"
	rewindsSignal    rewindCase = "keeps a later signal"
	rewindsRestored  rewindCase = "follows a restore"
	rewindsProgram   rewindCase = "takes a random program back"

	refusedUnnamed  rewindCase = "is refused for an unnamed effect"
	refusedOpen     rewindCase = "is refused for open work"
	refusedUnknown  rewindCase = "is refused for an unknown outcome"
	refusedChild    rewindCase = "is refused for a child"
	refusedUpdate   rewindCase = "is refused for an update"
	refusedStopped  rewindCase = "is refused after Cancel or Kill"
	refusedParent   rewindCase = "is refused for a parent"
	refusedMismatch rewindCase = "is refused because it would park"
	refusedNoChoice rewindCase = "is refused without a choice of id"
)

// rewindCases lists the cases that need neither a restore nor the random programs.
var rewindCases = []rewindCase{
	rewindsFailed, rewindsCompleted, rewindsOpen, rewindsUnderWay, rewindsSignal,
	refusedUnnamed, refusedOpen, refusedUnknown, refusedChild, refusedUpdate, refusedStopped, refusedParent, refusedMismatch, refusedNoChoice,
}

func (c rewindCase) counter() string { return "workflows: a rewind " + string(c) }

func (e *sideEra) reach(c rewindCase, isReached bool) {
	if isReached {
		e.Sometimes(c.counter(), true)
		e.Count(c.counter())
	}
}

func (o *voyageOperator) expect(invariant string, ok bool, format string, args ...any) {
	if !ok {
		o.require(invariant, false, "%s\n%+v in era %d, after %+v", fmt.Sprintf(format, args...), o.voyage, o.app.era, o.tried)
	}
}

func (r rewindOrder) names(l leg) bool { return slices.Contains(r.MayRepeat, string(l)) }

// obstacle is a reason to refuse a rewind, with a word by which the refusal would name it.
type obstacle struct {
	sort rewindCase
	word string
}

// shedBy returns the legs that a rewind removes from a run at rest.
func (o *voyageOperator) shedBy(s voyageState, r rewindOrder) []leg {
	shed := slices.Clone(o.Legs[r.target+1:])
	if s.Phase == workflow.Failed || s.Phase == workflow.Cancelled {
		shed = append(shed, legAbort)
	}
	return shed
}

func (o *voyageOperator) obstacles(s voyageState, r rewindOrder) (all []obstacle) {
	add := func(sort rewindCase, word string, applies bool) {
		if applies {
			all = append(all, obstacle{sort, word})
		}
	}
	for _, l := range o.shedBy(s, r) {
		add(refusedUnnamed, string(l), slices.Contains(effectLegs, l) && !r.names(l))
		add(refusedOpen, string(l), l == legShip && s.Awaits == awaitsShips)
		add(refusedUnknown, string(l), l == legProbe)
		add(refusedChild, "child", l == legChild)
		add(refusedUpdate, "Approve", l == legApprove)
	}
	add(refusedStopped, "cancel", s.Cancelled)
	add(refusedStopped, "kill", s.Phase == workflow.Killed)
	add(refusedParent, "parent", o.root.Child != nil && s.hasEnded())
	add(refusedMismatch, "deployed function", o.app.mismatched[o.ID])
	add(refusedNoChoice, "succeeded", r.ID == "" && s.Receipts[r.target] != noReceipt)
	return all
}

func (o *voyageOperator) checkRefusal(before voyageState, r rewindOrder, obstacles []obstacle, refusal error) {
	named := slices.IndexFunc(obstacles, func(x obstacle) bool { return strings.Contains(fmt.Sprint(refusal), x.word) })
	mayLinger := strings.Contains(fmt.Sprint(refusal), "may still take effect") // an earlier leader may still run an attempt
	o.expect(rewindsRefused, ringactor.RefusalReason(refusal) == "not_rewindable" && (named >= 0 || mayLinger), "%+v returns %v, want one of %q", r, refusal, obstacles)
	o.reach(obstacles[max(named, 0)].sort, named >= 0)
	if !slices.ContainsFunc(obstacles, func(x obstacle) bool { return x.sort != refusedOpen }) {
		o.tried, o.isHasty = append(o.tried, r), true // a delayed attempt may arrive once the work has ended
	}
	o.expectUnchanged(before, o.nextRound)
}

func (o *voyageOperator) checkPreview(before voyageState, r rewindOrder, preview workflow.Rewound) {
	keepsID := r.To == string(legProbe) || before.Receipts[r.target] != noReceipt && r.ID == workflow.SameID
	o.expect(rewindsPreview, preview.KeepsID == keepsID && strings.HasSuffix(preview.Name, r.To), "%+v has the preview %+v", r, preview)
	for _, l := range effectLegs {
		count := 0
		for _, shed := range preview.Shed {
			if strings.HasSuffix(shed.Name, string(l)) {
				count += shed.Count
			}
		}
		o.expect(rewindsPreview, count == occurrences(o.shedBy(before, r), l), "%+v has the preview %+v, which is wrong about %s", r, preview, l)
	}
}

// checkRewound compares the receipts of a run that has come to rest again.
func (o *voyageOperator) checkRewound(before, after voyageState, r rewindOrder) {
	isNoted := slices.ContainsFunc(after.Notes, func(note string) bool { return strings.Contains(note, "rewound") })
	o.expect(rewindsOnce, after.Lifetime > before.Lifetime && isNoted, "it was %+v, and is %+v", before, after)
	o.expect(flowsSignals, after.hasEnded() == before.hasEnded(), "it was %+v, and is %+v", before, after)
	for i, l := range o.Legs {
		was, is := before.Receipts[i], after.Receipts[i]
		invariant, ok := flowsOnce, is == was
		switch {
		case i < r.target:
			invariant = rewindsKeep
		case l == legPatch: // the switch counts again
			continue
		case l == legHear:
			invariant = flowsSignals
			o.reach(rewindsSignal, true)
		case l == legNote:
			invariant, ok = rewindsNamed, is == was+1
		case l == legLocate && (was == noReceipt || i == r.target && r.ID == workflow.NewID), o.bookingAt(i, before.Receipts) != o.bookingAt(i, after.Receipts):
			invariant, ok = flowsNewWork, is != was && is != noReceipt
		}
		o.expect(invariant, ok, "leg %d is wrong: the receipts were %v, and are %v", i, before.Receipts, after.Receipts)
	}
	o.reach(rewindsFailed, before.Phase == workflow.Failed && after.Phase == workflow.Completed)
	o.reach(rewindsCompleted, before.Phase == workflow.Completed)
	o.reach(rewindsOpen, !before.hasEnded())
	o.reach(rewindsRestored, o.app.era > 0)
}

// permits counts the rewinds that may have shed or repeated a leg.
func (o *voyageOperator) permits(index int, l leg) (count int) {
	for _, r := range o.tried {
		if r.target == index || r.target < index && r.names(l) {
			count++
		}
	}
	return count
}

// checkEffects wants an ended run to know each of its effects, unless an operator has named it.
func (o *voyageOperator) checkEffects(s voyageState, records []*bookingRecord, notes []int) {
	ids := map[booking]int{}
	for _, r := range records {
		if r.Run != o.ID {
			continue
		}
		most := 1
		switch r.Leg {
		case legReserve:
			most = occurrences(o.Legs, legReserve)
		case legLocate:
			most += o.permits(r.Index, r.Leg)
		}
		ids[r.booking]++
		o.expect(flowsOnce, ids[r.booking] <= most, "%+v has had %d ids", r.booking, ids[r.booking])
		isKnown := r.refused || r.Leg == legProbe || slices.Contains(s.Receipts, r.receipt)
		o.expect(rewindsNamed, isKnown || r.era < o.app.era || o.permits(r.Index, r.Leg) > 0, "%+v is not among the receipts %v", *r, s.Receipts)
	}
	for i, l := range o.Legs {
		receipt := s.Receipts[i]
		switch {
		case l == legNote:
			o.expect(rewindsNamed, receipt == occurrences(notes, i) && receipt <= 1+o.permits(i, l), "leg %d has the receipt %d, and the logbook is %v", i, receipt, notes)
		case l == legHear:
			o.expect(flowsSignals, receipt == i && len(s.Unread) == 0, "leg %d has got the signal %d, and %v are unread", i, receipt, s.Unread)
		case l == legReserve:
			o.expect(flowsNewWork, ids[o.bookingAt(i, s.Receipts)] == occurrences(o.Legs, l), "equal steps share an id: %v", s.Receipts)
		case l == legPrice, l == legShip, l == legLocate && receipt != noReceipt:
			o.expect(flowsNotSilent, receipt > 0 && records[receipt-1].booking == o.bookingAt(i, s.Receipts), "leg %d has the result of other work: %v", i, s.Receipts)
		}
	}
	aborts, owed := occurrences(notes, len(o.Legs)), occurrences([]workflow.Phase{workflow.Failed, workflow.Cancelled}, s.Phase)
	o.expect(flowsUndone, aborts >= owed, "it is %s without having noted that", s.Phase)
	o.expect(rewindsNamed, aborts <= owed+o.permits(len(o.Legs), legAbort), "it is %s after %d aborts", s.Phase, aborts)
}

// checkEnd wants the caller, or the parent, to have what the run has ended with after its last rewind.
func (o *voyageOperator) checkEnd(s voyageState, result []int, failure error) {
	want := ""
	for i, l := range o.Legs {
		if l == legLocate && s.Receipts[i] == noReceipt {
			want = "unknown_place"
		}
	}
	if s.Phase == workflow.Cancelled || s.Phase == workflow.Killed {
		want = string(s.Phase)
	}
	o.expect(flowsCause, ringactor.RefusalReason(failure) == want, "it ends with %v, want the reason %q", failure, want)
	o.expect(flowsIdentity, failure != nil || slices.Equal(result, s.Receipts), "the result is %v, want %v", result, s.Receipts)
}
