package worlds_test

import (
	"slices"
	"time"
)

// This file draws the programs of TestWorkflows, and what clients and operators will do to their runs.

// runPlan is a program with its place among parents and children.
type runPlan struct {
	program
	*family
	parent    *runPlan
	startAt   int           // the number of the parent's operation
	startedBy operationSort // opTell, opBound, opDetach, or empty
	isPart    bool          // it runs in the second workflow
	signals   []string      // their names, in the order in which they are sent; the value of each is its index
	action    operatorAction
}

// family is what a run shares with its children.
type family struct {
	root *flowRun
	// suffered lists what operators have tried. Under faults they can't know whether it had an effect.
	suffered []operatorAction
	pauses   []keyPause
}

func (f *family) hasSuffered(actions ...operatorAction) bool {
	return slices.ContainsFunc(actions, func(a operatorAction) bool { return slices.Contains(f.suffered, a) })
}

func (f *family) suffer(action operatorAction) {
	if !f.hasSuffered(action) {
		f.suffered = append(f.suffered, action)
	}
}

func (f *flows) nextNumber() int {
	f.numbers++
	return f.numbers
}

func (f *flows) drawPlan(parent *runPlan, startAt int) *runPlan {
	p := &runPlan{program: program{Number: f.nextNumber()}, family: &family{}, parent: parent, startAt: startAt}
	f.plans[p.Number] = p
	length, disturbed := 1+f.rand.IntN(6), f.rand.IntN(2) == 0
	if parent != nil {
		p.family, length, disturbed = parent.family, 1+f.rand.IntN(3), f.rand.IntN(5) == 0
	}
	compensates := f.rand.IntN(2) == 0 // such a run can't be retried
	for range length {
		sort := f.drawSort(p)
		f.addOperation(p, sort, compensates)
		if sort == opBill { // as in a loop
			f.addOperation(p, opContinue, false)
			f.addOperation(p, opBill, false)
		}
	}
	if disturbed {
		p.action = pick(f.rand, doCancel, doCancel, doCancel, doKill, doPause, doPurge, doPurge, doDrop)
	}
	switch {
	case parent != nil:
	case f.rand.IntN(8) == 0:
		f.addOperation(p, opInvalid, false)
	case (p.action == doCancel || p.action == doKill) && f.rand.IntN(2) == 0:
		f.addOperation(p, opForever, false)
	}
	if f.extended {
		f.drawTerms(p)
	}
	f.rand.Shuffle(len(p.signals), func(i, j int) { p.signals[i], p.signals[j] = p.signals[j], p.signals[i] })
	return p
}

func (f *flows) drawSort(p *runPlan) operationSort {
	if f.extended && f.rand.IntN(5) < 2 {
		return f.drawComposedSort(p)
	}
	sorts := []operationSort{opCall, opCall, opCall, opCharge, opCharge, opCharge, opCharge, opStray, opRace, opAbandon, opPair, opOrder, opSleep, opContinue}
	if !f.repairs || !f.splits { // TestLostDecisions covers the repair of one of a transaction's partitions
		sorts = append(sorts, opTransact)
	}
	if f.upgrade == reorderedRelease {
		sorts = append(sorts, opPair, opPair, opPair)
	}
	if p.parent != nil {
		return pick(f.rand, sorts...)
	}
	if f.repairs {
		sorts = append(sorts, opChild, opChild, opNamed, opNamed)
	}
	rare := pick(f.rand, opBill, opBill, opBill, opJoin, opJoin, opFill)
	return pick(f.rand, append(sorts, opReceive, opSelect, opSelect, opCollect, opChild, pick(f.rand, opNamed, opRecurse), rare)...)
}

func (f *flows) addOperation(p *runPlan, sort operationSort, compensates bool) {
	op := operation{Sort: sort, Number: f.nextNumber()}
	op.Optional = !op.is(opForever, opInvalid) && f.rand.IntN(6) == 0
	switch sort {
	case opCharge:
		op.Manner = pick(f.rand, prompt, prompt, deaf, deaf, deaf, garbling, declining, decliningOnce)
	case opStray, opRace, opAbandon:
		op.Manner = pick(f.rand, prompt, prompt, deaf)
	case opReceive:
		p.signals = append(p.signals, "Red")
	case opSelect:
		p.signals = append(p.signals, "Red", "Blue")
	case opCollect:
		p.signals = append(p.signals, "Red", "Red")
	case opChild, opNamed, opRecurse:
		child := f.drawPlan(p, op.Number)
		op.Child, child.isPart = &child.program, sort != opRecurse
	}
	if op.is(opCall, opCharge, opReceive) && f.rand.IntN(5) < 2 {
		op.Timeout = 300 * time.Millisecond
	}
	if f.extended {
		f.composeOperation(p, &op)
	}
	if compensates && (op.is(opCall, opTransact) || op.Manner != "" || op.Child != nil) {
		op.Undo, op.Refund = pick(f.rand, undoAlways, undoAlways, undoOnSuccess), pick(f.rand, "", "", "", "", prompt, prompt, prompt, decliningOnce)
	}
	if op.Undo != "" && op.is(opBound, opDetach) {
		op.Undo = undoAlways
	}
	p.Operations = append(p.Operations, op)
}

// legOf returns how often the run continues before it reaches an operation. Each leg has its own compensations.
func (p *runPlan) legOf(number int) (leg int) {
	for _, op := range p.Operations {
		if op.Number < number && op.is(opContinue, opFill) {
			leg++
		}
	}
	return leg
}
