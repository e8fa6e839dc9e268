package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This file has the careless operators of TestWorkflows. They rewind a checkout to any step, under either id, and name
// whatever a refusal asks for. The model knows only what the bank has collected.

const (
	rewindsMoney = "workflows: a rewind keeps the money right"

	rewindsRefunded rewindCase = "charges again after a refund"
	rewindsReported rewindCase = "leaves a charge that is reported"
	refusedRefund   rewindCase = "is refused for a refund"
)

// sale is the input of a checkout.
type sale struct {
	ID      string
	Refunds refundPlace
	Quotes  bool
	Parcels int
}

// refundPlace says how the function adds its compensation.
type refundPlace string

const (
	beforeCharge refundPlace = "before"
	afterCharge  refundPlace = "after"
	onFuture     refundPlace = "future"
)

// saleRequest is the input of an activity. Number is the price or the parcel.
type saleRequest struct {
	Sale, Activity string
	Number         int
}

var saleActivities = []string{"Offer", "Collect", "Repay", "Deliver"}

// saleModel is a checkout whose services remember their answers by id, and refuse some of the new ids.
type saleModel struct {
	flow    *workflow.Workflow[sale, int]
	clients *sideEra
	era     int
	prices  map[string]int // by id; 0 stands for a refusal
	paid    map[string]int // by sale, the charges that weren't refunded
	repaid  map[string]int
}

func newSaleModel() *saleModel {
	return &saleModel{flow: workflow.Define("sale", checkOutSale), prices: map[string]int{}, paid: map[string]int{}, repaid: map[string]int{}}
}

func checkOutSale(w *workflow.Run, s sale) (price int, err error) {
	do := func(activity string, number int) workflow.Future[int] {
		return workflow.Do(w, ringactor.DefineActivity[saleRequest, int](activity), saleRequest{s.ID, activity, number})
	}
	if s.Quotes {
		if price, err = do("Offer", 0).Get(); err != nil {
			return 0, err
		}
	}
	refund := func() { do("Repay", price) }
	if s.Refunds == beforeCharge {
		w.Compensate(refund)
	}
	charge := do("Collect", price)
	if s.Refunds == onFuture {
		charge.Compensate(func(int) { refund() })
	}
	if _, err := charge.Get(); err != nil {
		return 0, err
	}
	if s.Refunds == afterCharge {
		w.Compensate(refund)
	}
	var parcels []workflow.Future[int]
	for i := range s.Parcels {
		parcels = append(parcels, do("Deliver", i))
	}
	_, err = workflow.All(w, parcels...)
	return price, err
}

func (m *saleModel) kind(options ...ringactor.KindOption) ringactor.Kind {
	kind := m.flow.With(options...)
	for _, name := range saleActivities {
		kind = kind.With(ringactor.DefineActivity[saleRequest, int](name).Implement(m.serve, ringactor.AttemptTimeout(time.Second), ringactor.Backoff(200*time.Millisecond, time.Second)))
	}
	return kind
}

func (m *saleModel) serve(ctx context.Context, id string, r saleRequest) (int, error) {
	e := m.clients
	if _, isKnown := m.prices[id]; !isKnown {
		m.prices[id] = pick(e.rand, 10, 10, 1000)
		switch {
		case r.Activity == "Repay" && m.paid[r.Sale] > 0:
			m.paid[r.Sale]--
			m.repaid[r.Sale]++
		case r.Activity == "Repay":
		case e.rand.IntN(4) == 0, r.Activity == "Deliver" && e.rand.IntN(4) == 0:
			m.prices[id] = 0
		case r.Activity == "Collect":
			m.paid[r.Sale]++
		}
	}
	if err := testkit.Sleep(ctx, e.upTo(50*time.Millisecond)); err != nil || m.prices[id] != 0 {
		return m.prices[id], err
	}
	return 0, ringactor.Refuse("declined", "%s is declined", r.Activity)
}

// play starts new sales in each era, because a restore takes runs back in time, and the bank not.
func (m *saleModel) play(e *sideEra) {
	m.clients = e
	m.era++
	for _, c := range []rewindCase{rewindsRefunded, rewindsReported, refusedRefund} {
		e.Sometimes(c.counter(), false)
	}
	for i := range 8 / m.era / m.era {
		s := sale{fmt.Sprint("sale-", m.era, "-", i), pick(e.rand, beforeCharge, afterCharge, onFuture), e.rand.IntN(2) == 0, 1 + e.rand.IntN(2)}
		o := &carelessOperator{sideEra: e, sales: m, sale: s, rounds: 3}
		e.do("starting "+s.ID, e.upTo(e.period/2), func(ctx context.Context, n *node.Node) error {
			_, err := m.flow.Start(ctx, n, s.ID, s)
			return err
		}, o.awaitEnd)
	}
}

// varySales draws a world with nothing else in it, which is cheaper for a hunt.
func varySales(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	m := newSaleModel()
	s.Workload, s.KindsOf = testkit.Workload{}, func(int) []ringactor.Kind { return []ringactor.Kind{m.kind()} }
	s.Setup = func(w *testkit.World) {
		m.play(newSideEra(w, s.For, nil))
		w.Eventually(flowsSettle, 5*time.Minute, m.clients.settled)
	}
}

// rewindingApp is the sideApp of the worlds that rewind.
type rewindingApp struct {
	voyages *voyageModel
	sales   *saleModel
}

func (a rewindingApp) kinds(patched bool, options ...ringactor.KindOption) []ringactor.Kind {
	return append(a.voyages.kinds(patched, options...), a.sales.kind(options...))
}

func (a rewindingApp) play(e *sideEra) {
	a.voyages.play(e)
	a.sales.play(e)
}

type carelessOperator struct {
	*sideEra
	sales  *saleModel
	sale   sale
	rounds int
	tried  []string
	// extra counts the rewinds that have asked for a second charge while the first one stood.
	extra int
}

// awaitEnd checks the money whenever the run has ended. It reads the bank between two looks, because a rewind that a fault has
// held up may arrive at any time.
func (o *carelessOperator) awaitEnd() {
	var ended workflow.Status
	var paid int
	o.do("awaiting "+o.sale.ID, o.upTo(300*time.Millisecond), func(ctx context.Context, n *node.Node) error {
		run := o.sales.flow.Run(n, o.sale.ID)
		before, err := run.Status(ctx)
		if err != nil || before.Ended.IsZero() {
			return errors.Join(err, fmt.Errorf("it is %+v", before))
		}
		collected := o.sales.paid[o.sale.ID]
		if after, err := run.Status(ctx); err != nil || after.Lifetime != before.Lifetime {
			return errors.Join(err, errRunChanged)
		}
		if ended.Phase == "" {
			ended, paid = before, collected
		}
		return nil
	}, func() {
		o.checkMoney(ended, paid)
		if o.rounds--; o.rounds >= 0 {
			to := pick(o.rand, "Offer", "Offer", "Collect", "Collect", "Deliver")
			o.rewind(workflow.Rewind{To: to, ID: pick(o.rand, workflow.SameID, workflow.NewID), Lifetime: ended.Lifetime}, paid)
		} else if ended.CompensationError != nil {
			o.do("killing "+o.sale.ID, 0, func(ctx context.Context, n *node.Node) error { return o.sales.flow.Run(n, o.sale.ID).Kill(ctx) }, func() {})
		}
	})
}

func (o *carelessOperator) checkMoney(s workflow.Status, paid int) {
	due, isReported := 0, s.CompensationError != nil
	if s.Phase == workflow.Completed {
		due = 1
	}
	o.require(rewindsMoney, paid >= due && (paid <= due+o.extra || isReported), "%+v is %s, and has paid %d times after %q", o.sale, s.Phase, paid, o.tried)
	o.reach(rewindsRefunded, due == 1 && o.sales.repaid[o.sale.ID] > 0)
	o.reach(rewindsReported, isReported && paid > due)
}

var (
	stepInTheWay  = regexp.MustCompile(`the activity go\.(\w+), would be discarded`)
	advisedRewind = regexp.MustCompile(`rewind to (\w+) with a new id`)
)

// rewind sends a rewind, and again with whatever its refusal asks for.
func (o *carelessOperator) rewind(r workflow.Rewind, paid int) {
	o.tried = append(o.tried, fmt.Sprint(r))
	asksForMore := r.To == "Collect" && r.ID == workflow.NewID && paid > 0
	if asksForMore {
		o.extra++
	}
	var refusal string
	o.do("rewinding "+o.sale.ID, 0, func(ctx context.Context, n *node.Node) error {
		_, err := o.sales.flow.Run(n, o.sale.ID).Rewind(ctx, r)
		if errors.Is(err, ringactor.ErrRefused) {
			refusal = err.Error()
			return nil
		}
		return err
	}, func() {
		next, named, advised := r, stepInTheWay.FindStringSubmatch(refusal), advisedRewind.FindStringSubmatch(refusal)
		switch {
		case named != nil:
			next.MayRepeat = append(slices.Clip(r.MayRepeat), named[1])
		case advised != nil:
			o.reach(refusedRefund, true)
			next.To, next.ID = advised[1], workflow.NewID
		case strings.Contains(refusal, "choose a new id"):
			next.ID = workflow.NewID
		default:
			o.awaitEnd()
			return
		}
		if asksForMore {
			o.extra-- // no attempt of it can succeed
		}
		o.rewind(next, paid)
	})
}
