package worlds_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// This file is the app of TestWorkflows: a workflow that interprets a program.

// program is the input of a run.
type program struct {
	Number         int // 0 for a child that does nothing
	Operations     []operation
	Delay, Timeout time.Duration `json:",omitempty"`
	// Continue passes these on.
	Seen    []observation
	BeganMs int64
}

// operation is a few lines of a workflow's function. If it succeeds, its value is its number.
type operation struct {
	Sort     operationSort
	Number   int           // unique in the world
	Manner   manner        `json:",omitempty"` // of the payment service
	Timeout  time.Duration `json:",omitempty"`
	Optional bool          `json:",omitempty"` // the function ignores its error
	Undo     undoRule      `json:",omitempty"`
	Refund   manner        `json:",omitempty"` // without one, the compensation writes into the book
	InBranch bool          `json:",omitempty"`
	Attempts int           `json:",omitempty"` // of its own retry policy
	Child    *program      `json:",omitempty"`
}

type operationSort string

const (
	opCall     operationSort = "call"
	opTransact operationSort = "transact"
	opCharge   operationSort = "charge"
	opStray    operationSort = "stray"   // a charge that the function doesn't wait for
	opRace     operationSort = "race"    // a charge against a timer, whose victory adds a step
	opAbandon  operationSort = "abandon" // a charge that is cancelled if a timer is first
	opPair     operationSort = "pair"    // two activities at once
	opOrder    operationSort = "order"   // First, of two futures that are both done
	opSleep    operationSort = "sleep"

	opReceive operationSort = "receive"
	opSelect  operationSort = "select" // the first of two signals
	opCollect operationSort = "collect"

	opChild   operationSort = "child"   // of the other workflow, without an id
	opNamed   operationSort = "named"   // the same with an id
	opRecurse operationSort = "recurse" // a child of the same workflow
	opBill    operationSort = "bill"    // a child without an id, whose input is always the same
	opJoin    operationSort = "join"    // two children with one id and input

	opContinue operationSort = "continue"
	opFill     operationSort = "fill"    // it takes steps until it should continue, and does so
	opForever  operationSort = "forever" // only an operator ends the wait
	opInvalid  operationSort = "invalid" // a step that can't be taken
)

func (op operation) is(sorts ...operationSort) bool { return slices.Contains(sorts, op.Sort) }

type undoRule string

const (
	undoAlways    undoRule = "always"     // Run.Compensate
	undoOnSuccess undoRule = "on success" // Future.Compensate
)

// observation is what the function got from an operation. It shows them to callers as its status text.
type observation struct {
	Value   int    `json:",omitempty"`
	Reason  string `json:",omitempty"` // of the error
	Signals []int  `json:",omitempty"`
	Child   string `json:",omitempty"` // the id of the run that has answered
}

// runResult is the result of a run.
type runResult struct {
	Run    string
	Number int
	Seen   []observation
}

var flowSignals = map[string]workflow.Signal[int]{
	"Red": workflow.DefineSignal[int]("Red"), "Blue": workflow.DefineSignal[int]("Blue"), "Never": workflow.DefineSignal[int]("Never"),
}

// flowRelease is a version of the app.
type flowRelease int

const (
	firstRelease     flowRelease = iota
	patchedRelease               // adds steps under Patched
	secondVersion                // adds steps, and keeps the first function with Earlier
	reorderedRelease             // swaps the steps of a pair, which gives open runs wrong results
)

// flowApp has two workflows with the same function, so that a child can be in another partition than its parent.
type flowApp struct {
	main, part *workflow.Workflow[program, runResult]
	release    flowRelease
}

func (f *flows) define(release flowRelease) *flowApp {
	app := &flowApp{release: release}
	function := func(release flowRelease) func(*workflow.Run, program) (runResult, error) {
		return func(w *workflow.Run, p program) (runResult, error) {
			f.noticeReplay(p.Number, w.ID())
			p.BeganMs = cmp.Or(p.BeganMs, w.Now().UnixMilli())
			return (&interpreter{program: p, flowApp: app, w: w, write: f.write, release: release, extended: f.extended}).run()
		}
	}
	options := []workflow.Option{workflow.Signals(flowSignals["Red"], flowSignals["Blue"], flowSignals["Never"])}
	if release == secondVersion {
		options = append(options, workflow.Earlier(1, function(firstRelease)))
	}
	if f.extended {
		options = append(options, workflow.Signals(parentsWord), workflow.Queries(seenSoFar))
	}
	app.main, app.part = workflow.Define("program", function(release), options...), workflow.Define("part", function(release), options...)
	return app
}

// interpreter is one replay of a program.
type interpreter struct {
	program
	*flowApp
	w        *workflow.Run
	write    *ringactor.Method[entryBook, entry, []entry]
	release  flowRelease
	extended bool
	current  observation
}

func (x *interpreter) run() (runResult, error) {
	w := x.w
	if x.extended {
		seenSoFar.Answer(w, func(struct{}) ([]observation, error) { return x.Seen, nil })
	}
	x.publish()
	for _, op := range x.Operations[len(x.Seen):] {
		if w.Cancelled() { // an optional operation has ignored the error
			return runResult{}, workflow.ErrCancelled
		}
		if x.release == secondVersion || x.release == patchedRelease && w.Patched(fmt.Sprint(op.Number)) {
			w.After(time.Millisecond)
		}
		if op.Undo == undoAlways {
			w.Compensate(func() { x.undo(op) })
		}
		if x.extended {
			w.Logger().Warn(operationBegins, "number", op.Number)
		}
		x.current = observation{}
		value, err := x.perform(op)
		x.current.Value, x.current.Reason = value, ringactor.RefusalReason(err)
		x.Seen = append(x.Seen, x.current)
		x.publish()
		switch {
		case err != nil && !op.Optional:
			return runResult{}, err
		case op.is(opContinue, opFill):
			return runResult{}, workflow.Continue(w, x.program)
		}
	}
	return runResult{w.ID(), x.Number, x.Seen}, nil
}

func (x *interpreter) publish() {
	text, _ := json.Marshal(x.Seen)
	x.w.SetStatus(string(text))
	x.w.SetAttribute("left", fmt.Sprint(len(x.Operations)-len(x.Seen)))
}

func (x *interpreter) perform(op operation) (_ int, err error) {
	if op.InBranch {
		op.InBranch = false
		return workflow.Go(x.w, func(*workflow.Run) (int, error) { return x.perform(op) }).Get()
	}
	w, line := x.w, entry{Run: x.w.ID(), Number: op.Number}
	switch op.Sort {
	case opCall:
		_, err = undoable(x, op, workflow.Call(w, x.write, op.books(w.ID())[0], line, op.options()...)).Get()
	case opTransact:
		keys := op.books(w.ID())
		_, err = undoable(x, op, workflow.Transact(w, x.write.On(keys[0], line), x.write.On(keys[1], line))).Get()
	case opCharge:
		return x.charge(op).Get()
	case opStray:
		x.charge(op)
	case opRace, opAbandon:
		return x.race(op)
	case opPair:
		return x.pair(op)
	case opOrder:
		return x.order(op)
	case opSleep:
		err = w.Sleep(time.Duration(1+w.Rand().IntN(500)) * time.Millisecond)
	case opFork:
		return x.fork(op)
	case opWithdraw:
		return x.withdraw(op)
	case opBound, opDetach:
		x.leaveChild(op)
	case opHear:
		return parentsWord.Receive(w, op.Timeout)
	case opReceive, opSelect, opCollect, opPoll, opDeadline:
		x.current.Signals, err = x.readSignals(op)
	case opChild, opNamed, opRecurse, opBill, opJoin, opTell:
		return x.child(op)
	case opFill:
		for !w.ShouldContinue() {
			w.After(time.Hour)
		}
	case opForever:
		_, err = flowSignals["Never"].Receive(w, 0)
	case opInvalid:
		_, err = workflow.Call(w, x.write, "", entry{}).Get()
	}
	return op.Number, err
}

func (op operation) options() (all []ringactor.WorkOption) {
	if op.Timeout > 0 {
		all = append(all, ringactor.Timeout(op.Timeout))
	}
	if op.Attempts > 0 {
		all = append(all, ringactor.Retry(ringactor.MaxAttempts(op.Attempts), ringactor.ProgressTimeout(paymentProgressTimeout)))
	}
	return all
}

// books returns the keys that an operation writes to. A call with a timeout goes to another key than its
// compensation, because the order of messages between two keys would otherwise protect it.
func (op operation) books(run string) []string {
	switch {
	case op.is(opTransact):
		return []string{run, sideBook(run)}
	case !op.is(opCall):
		return nil
	case op.Timeout > 0:
		return []string{sideBook(run)}
	}
	return []string{run}
}

func sideBook(run string) string { return run + "/side" }

func undoable[T any](x *interpreter, op operation, step workflow.Future[T]) workflow.Future[T] {
	if op.Undo == undoOnSuccess {
		step.Compensate(func(T) { x.undo(op) })
	}
	return step
}

func (x *interpreter) undo(op operation) {
	line := entry{Run: x.w.ID(), Number: op.Number, Undo: true}
	if op.Refund == "" {
		workflow.Call(x.w, x.write, x.w.ID(), line)
		return
	}
	workflow.Do(x.w, refundCard, payment{line, op.Refund, x.BeganMs, 0})
}

func (x *interpreter) charge(op operation) workflow.Future[int] {
	p := payment{entry{Run: x.w.ID(), Number: op.Number}, op.Manner, x.BeganMs, op.Attempts}
	return undoable(x, op, workflow.Do(x.w, chargeCard, p, op.options()...))
}

// race lets the winner decide about a later step, so a replay with another winner would be parked.
func (x *interpreter) race(op operation) (int, error) {
	result, timer := x.charge(op), x.w.After(100*time.Millisecond)
	switch first, err := workflow.First(x.w, result, timer); {
	case err != nil:
		return 0, err
	case first == 0:
		timer.Cancel()
	case op.is(opAbandon):
		result.Cancel()
	default:
		x.w.After(time.Millisecond)
	}
	return result.Get()
}

func (x *interpreter) pair(op operation) (int, error) {
	var plus, minus workflow.Future[int]
	if x.release == reorderedRelease {
		minus, plus = workflow.Do(x.w, quotePrice, -op.Number), workflow.Do(x.w, quotePrice, op.Number)
	} else {
		plus, minus = workflow.Do(x.w, quotePrice, op.Number), workflow.Do(x.w, quotePrice, -op.Number)
	}
	results, err := workflow.All(x.w, plus, minus)
	if err != nil {
		return 0, err
	}
	return 2*results[0] + results[1], nil
}

func (x *interpreter) order(op operation) (int, error) {
	early := workflow.Do(x.w, quotePrice, op.Number)
	if _, err := early.Get(); err != nil {
		return 0, err
	}
	late := x.w.After(time.Millisecond)
	if _, err := late.Get(); err != nil {
		return 0, err
	}
	first, err := workflow.First(x.w, late, early)
	return op.Number * first, err
}

func (x *interpreter) readSignals(op operation) ([]int, error) {
	w, red, blue := x.w, flowSignals["Red"], flowSignals["Blue"]
	one := func(value int, err error) ([]int, error) {
		if err != nil {
			return nil, err
		}
		return []int{value}, nil
	}
	switch op.Sort {
	case opReceive:
		return one(red.Receive(w, op.Timeout))
	case opPoll:
		return x.poll()
	case opDeadline:
		return one(red.ReceiveUntil(w, w.Now().Add(op.Timeout)))
	case opCollect:
		return workflow.All(w, red.Next(w), red.Next(w))
	}
	next := []workflow.Future[int]{red.Next(w), blue.Next(w)}
	first, err := workflow.First(w, next[0], next[1])
	if err != nil {
		return nil, err
	}
	if op.Number%2 == 0 { // forgetting the loser must be just as harmless
		next[1-first].Cancel()
	}
	return one(next[first].Get())
}

func (x *interpreter) child(op operation) (int, error) {
	flow, id, input := x.part, op.childOf(x.w.ID()), *cmp.Or(op.Child, &program{})
	switch op.Sort {
	case opChild, opBill, opTell:
		id = ""
	case opRecurse:
		flow = x.main
	case opJoin:
		if _, err := workflow.Start(x.w, flow, id, input).Get(); err != nil {
			return 0, err
		}
	}
	child := undoable(x, op, workflow.Start(x.w, flow.Using(input.terms()...), id, input))
	if op.is(opTell) {
		parentsWord.SendToChild(x.w, child, input.Operations[len(input.Operations)-1].Number)
	}
	result, err := child.Get()
	x.current.Child = result.Run
	if result.Number != input.Number || len(result.Seen) != len(input.Operations) {
		return 0, err
	}
	return op.Number, err
}
