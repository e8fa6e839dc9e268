package worlds_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This file has the operators who rewind voyages. Most of them wait until their run is at rest, so the model can say
// exactly what a rewind must do. A hasty operator rewinds at any moment, and only the end of that run is checked.

// voyageModel is the part of a rewindingApp whose operators are careful.
type voyageModel struct {
	*voyageApp
	runs []*voyageRun
}

// voyageRun is the knowledge about a run that outlasts a restore.
type voyageRun struct {
	voyage
	root  voyage        // the same, or its parent
	tried []rewindOrder // the rewinds that may have taken effect
}

// rewindOrder is a rewind with the index of the leg that it goes back to.
type rewindOrder struct {
	workflow.Rewind
	target int
}

// varyVoyages draws a world with nothing else in it, which is cheaper for a hunt. Its nodes disagree about the patch.
func varyVoyages(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	m := &voyageModel{voyageApp: newVoyageApp()}
	s.Workload, s.KindsOf = testkit.Workload{}, func(id int) []ringactor.Kind { return m.kinds(id%2 == 0) }
	s.Setup = func(w *testkit.World) {
		m.play(newSideEra(w, s.For, nil))
		w.Eventually(flowsSettle, 5*time.Minute, m.clients.settled)
	}
}

func (m *voyageModel) play(e *sideEra) {
	if m.clients != nil {
		m.era++
	}
	m.clients = e
	clear(m.mismatched)
	for _, name := range rewindCases {
		e.Sometimes(name.counter(), false)
	}
	for len(m.runs) < 8 {
		m.runs = append(m.runs, drawVoyage(e, fmt.Sprint("voyage-", len(m.runs))))
	}
	for _, r := range m.runs {
		o := &voyageOperator{sideEra: e, voyageRun: r, app: m.voyageApp, rounds: 4 - 2*m.era, isHasty: e.rand.IntN(4) == 0}
		o.start()
	}
}

func drawVoyage(e *sideEra, id string) *voyageRun {
	v := voyage{ID: id, Stays: e.rand.IntN(2) == 0}
	for range 2 + e.rand.IntN(5) {
		obstacle := pick(e.rand, legProbe, legProbe, legApprove, legChild)
		v.Legs = append(v.Legs, pick(e.rand, legLocate, legReserve, legReserve, legPrice, legShip, legShip, legNote, legSleep, legPatch, legHear, legHear, obstacle, obstacle))
	}
	v.Legs = slices.Insert(v.Legs, e.rand.IntN(3), legLocate)
	if e.rand.IntN(6) == 0 {
		return &voyageRun{voyage: v, root: voyage{ID: id + "/parent", Child: &v}}
	}
	return &voyageRun{voyage: v, root: v}
}

// voyageOperator looks after one run for one era. It does one thing after the other.
type voyageOperator struct {
	*sideEra
	*voyageRun
	app *voyageApp

	rounds int // of rewinds that are left
	// isHasty says that a rewind may take effect at a time that the operator doesn't know.
	isHasty  bool
	accepted []int // the legs whose signals and updates the run has acknowledged
}

// voyageState is what one look at a run has shown.
type voyageState struct {
	workflow.Status
	voyageView
}

func (s voyageState) hasEnded() bool { return !s.Ended.IsZero() }

func (o *voyageOperator) handle(n *node.Node) workflow.Handle[[]int] { return o.app.flow.Run(n, o.ID) }

// job repeats a call until it succeeds, and goes on with the function that it has returned. Attempts that a fault has
// held up may return much later, so only that function may judge or decide anything.
func (o *voyageOperator) job(name string, call func(context.Context, *node.Node) (func(), error)) {
	var first func()
	o.do(fmt.Sprintf("%s %+v", name, o.voyage), o.upTo(300*time.Millisecond), func(ctx context.Context, n *node.Node) error {
		next, err := call(ctx, n)
		if err == nil && first == nil {
			first = next
		}
		return err
	}, func() { first() })
}

func (o *voyageOperator) start() {
	isLost := false
	o.do("starting "+o.ID, o.upTo(o.period/2), func(ctx context.Context, n *node.Node) error {
		if o.app.era == 0 {
			_, err := o.app.flow.Start(ctx, n, o.root.ID, o.root)
			return err
		}
		_, err := o.app.flow.Run(n, o.root.ID).Status(ctx)
		if isLost = errors.Is(err, ringactor.ErrNotFound); isLost {
			return nil
		}
		return err
	}, func() {
		if !isLost {
			o.nextRound()
		}
	})
}

func (o *voyageOperator) look(ctx context.Context, n *node.Node) (s voyageState, err error) {
	if s.Status, err = o.handle(n).Status(ctx); err != nil {
		return s, err
	}
	o.expect(flowsNotParked, s.Phase != workflow.Parked, "it is parked: %s", s.Problem)
	return s, json.Unmarshal([]byte(s.Text), &s.voyageView)
}

// awaitRest gives the run the signals and updates that it waits for, until it has taken all its legs.
func (o *voyageOperator) awaitRest(then func(voyageState)) {
	o.job("awaiting", func(ctx context.Context, n *node.Node) (func(), error) {
		s, err := o.look(ctx, n)
		switch at := len(s.Receipts); {
		case err != nil:
			return nil, err
		case s.hasEnded(), s.Awaits == awaitsClose, s.Awaits == awaitsShips && !o.app.mayShip[o.ID], o.isHasty && o.rounds > 0 && o.rand.IntN(2) == 0:
			return func() { then(s) }, nil
		case at < len(o.Legs) && (o.Legs[at] == legHear || o.Legs[at] == legApprove):
			return func() { o.feed(at, func() { o.awaitRest(then) }) }, nil
		}
		return nil, fmt.Errorf("it is under way: %+v", s.Status)
	})
}

func (o *voyageOperator) feed(index int, then func()) {
	o.expect(flowsSignals, !slices.Contains(o.accepted, index), "it waits again for the %s of leg %d", o.Legs[index], index)
	o.job("feeding", func(ctx context.Context, n *node.Node) (_ func(), err error) {
		if o.Legs[index] == legHear {
			err = voyageWord.Send(ctx, o.handle(n), index, ringactor.WithRequestID(fmt.Sprint("word/", index)))
		} else if _, err = voyageApproval.Send(ctx, o.handle(n), index); errors.Is(err, ringactor.ErrRefused) {
			return then, nil // the run has moved on, or back
		}
		return func() {
			o.accepted = append(o.accepted, index)
			then()
		}, err
	})
}

func (o *voyageOperator) nextRound() { o.awaitRest(o.decide) }

// decide either lets the run get closer to its end, or rewinds it.
func (o *voyageOperator) decide(s voyageState) {
	movesOn := o.rounds == 0 || o.rand.IntN(2) == 0
	switch {
	case s.hasEnded() && o.rounds == 0:
		o.audit(s)
	case s.hasEnded():
		o.app.mismatched[o.ID] = o.app.mismatched[o.ID] || !o.isHasty && o.rand.IntN(10) == 0
		o.prepare(s)
	case s.Awaits == awaitsShips && movesOn:
		o.app.mayShip[o.ID] = true
		o.nextRound()
	case s.Awaits == awaitsClose && movesOn:
		o.end(pick(o.rand, "", "", "", doCancel, doCancel, doKill))
	default:
		o.prepare(s)
	}
}

func (o *voyageOperator) end(how operatorAction) {
	o.job("ending", func(ctx context.Context, n *node.Node) (func(), error) {
		switch {
		case o.isHasty || how == "":
			return o.nextRound, voyageClose.Send(ctx, o.handle(n), 0, ringactor.WithRequestID("close"))
		case how == doCancel:
			return o.nextRound, o.handle(n).Cancel(ctx)
		}
		return o.nextRound, o.handle(n).Kill(ctx)
	})
}

func (o *voyageOperator) drawRewind(s voyageState) rewindOrder {
	var targets []int
	for i, l := range o.Legs {
		if l == legLocate || l == legProbe {
			targets = append(targets, i)
		}
	}
	r := rewindOrder{target: pick(o.rand, targets...)}
	r.To, r.Lifetime = string(o.Legs[r.target]), s.Lifetime
	if o.rand.IntN(8) > 0 {
		r.ID = pick(o.rand, workflow.SameID, workflow.NewID)
	}
	for _, l := range effectLegs {
		if o.rand.IntN(6) > 0 {
			r.MayRepeat = append(r.MayRepeat, string(l))
		}
	}
	return r
}

// prepare looks up the number of the target's step, unless the name of the activity is enough.
func (o *voyageOperator) prepare(s voyageState) {
	o.rounds--
	drawn := o.drawRewind(s)
	o.job("listing the steps of", func(ctx context.Context, n *node.Node) (func(), error) {
		r, target := drawn, o.Legs[drawn.target]
		steps, err := o.handle(n).Steps(ctx)
		var numbers []int
		for number, step := range steps {
			if strings.HasSuffix(step.Name, r.To) {
				numbers = append(numbers, number)
			}
		}
		earlier := occurrences(o.Legs[:r.target], target)
		if earlier >= len(numbers) {
			return o.nextRound, err
		}
		if o.isHasty || earlier < len(numbers)-1 {
			r.Step = &numbers[earlier]
		}
		return func() { o.rewind(s, r) }, err
	})
}

func (o *voyageOperator) rewind(before voyageState, r rewindOrder) {
	if o.isHasty {
		o.tried = append(o.tried, r)
		o.send(r, func(refusal error) {
			o.reach(rewindsUnderWay, refusal == nil && len(before.Receipts) < len(o.Legs))
			o.nextRound()
		})
		return
	}
	if obstacles := o.obstacles(before, r); len(obstacles) > 0 {
		o.send(r, func(refusal error) { o.checkRefusal(before, r, obstacles, refusal) })
		return
	}
	o.job("previewing a rewind of", func(ctx context.Context, n *node.Node) (func(), error) {
		preview, err := o.handle(n).PreviewRewind(ctx, r.Rewind) // it is refused while an earlier leader may still run an attempt
		return func() {
			o.checkPreview(before, r, preview)
			o.expectUnchanged(before, func() { o.carryOut(before, r) })
		}, err
	})
}

// send passes on the answer to a rewind. The reason "changed" may mean that an earlier attempt has succeeded.
func (o *voyageOperator) send(r rewindOrder, then func(refusal error)) {
	o.job("rewinding", func(ctx context.Context, n *node.Node) (func(), error) {
		_, err := o.handle(n).Rewind(ctx, r.Rewind)
		if err != nil && !errors.Is(err, ringactor.ErrRefused) {
			return nil, err
		}
		return func() { then(err) }, nil
	})
}

func (o *voyageOperator) expectUnchanged(before voyageState, then func()) {
	o.job("comparing", func(ctx context.Context, n *node.Node) (func(), error) {
		after, err := o.look(ctx, n)
		return func() {
			o.expect(rewindsNoTrace, reflect.DeepEqual(before, after), "it was %+v, and is %+v", before, after)
			then()
		}, err
	})
}

// carryOut sends a rewind twice, as somebody does who has missed the answer.
func (o *voyageOperator) carryOut(before voyageState, r rewindOrder) {
	o.tried = append(o.tried, r)
	target := o.bookingAt(r.target, before.Receipts)
	asked := o.app.asked[target]
	o.send(r, func(refusal error) {
		o.expect(flowsCommands, refusal == nil || ringactor.RefusalReason(refusal) == "changed", "after its preview, %+v is refused: %v", r, refusal)
		o.awaitRest(func(after voyageState) {
			o.expect(flowsCommands, o.app.asked[target] > asked || target.Leg == legProbe, "%+v has not run again", target) // a crash may take the only attempt of a Probe
			o.checkRewound(before, after, r)
			o.send(r, func(refusal error) {
				o.expect(rewindsOnce, ringactor.RefusalReason(refusal) == "changed", "repeating %+v returns %v", r, refusal)
				o.decide(after)
			})
		})
	})
}

func (o *voyageOperator) audit(s voyageState) {
	o.job("auditing", func(ctx context.Context, n *node.Node) (func(), error) {
		notes, err := o.app.notes.Request(ctx, n, o.ID, 0)
		if err != nil {
			return nil, err
		}
		records := slices.Clone(o.app.records)
		result, failure := o.app.flow.Run(n, o.root.ID).Result(ctx)
		now, err := o.look(ctx, n)
		if now.Lifetime != s.Lifetime {
			return o.nextRound, err
		}
		if _, hasFailed := errors.AsType[*workflow.Error](failure); failure != nil && !hasFailed {
			return nil, failure
		}
		return func() {
			o.checkEffects(s, records, notes)
			o.checkEnd(s, result, failure)
		}, err
	})
}
