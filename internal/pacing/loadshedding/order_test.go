package loadshedding_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
)

const modelTurn, modelTime = 10 * ms, 3 * time.Minute

// callers have one timeout. They are workers in a loop, or arrive at random.
type callers struct {
	timeout   time.Duration
	workers   int
	perSecond float64

	answered, failed int
	slowest, next    time.Duration
}

type modelCall struct {
	loadshedding.Place
	from    *callers
	arrived time.Duration
}

type rule func(*loadshedding.Order, time.Duration) *loadshedding.Place

func byArrival(o *loadshedding.Order, _ time.Duration) *loadshedding.Place { return o.Oldest() }

// serve runs a queue with a capacity of 100 turns a second.
func serve(seed uint64, next rule, all ...callers) []callers {
	var order loadshedding.Order
	all = slices.Clone(all)
	r := rand.New(rand.NewPCG(seed, 1))
	for now := time.Duration(0); now < modelTime; now += modelTurn {
		for i := range all {
			c := &all[i]
			for ; c.perSecond > 0 && c.next <= now; c.workers++ {
				c.next += time.Duration(r.ExpFloat64() / c.perSecond * float64(time.Second))
			}
			for ; c.workers > 0; c.workers-- {
				call := &modelCall{from: c, arrived: now}
				call.Waiter = call
				order.Add(&call.Place, now, c.timeout)
			}
		}
		for order.Len() > 0 {
			call := next(&order, now).Waiter.(*modelCall)
			order.Remove(&call.Place)
			c, waited := call.from, now-call.arrived
			if c.perSecond == 0 {
				c.workers++
			}
			c.slowest = max(c.slowest, waited+modelTurn)
			if order.Line.Admit(now, waited, c.timeout) && waited+modelTurn <= c.timeout {
				order.Served()
				c.answered++
				break
			}
			c.failed++
		}
	}
	return all
}

func drawTimeout(r *rand.Rand) time.Duration {
	return time.Duration(float64(300*ms) * math.Pow(200, r.Float64()))
}

func drawCallers(r *rand.Rand, most float64) callers {
	if r.IntN(2) == 0 {
		return callers{timeout: drawTimeout(r), workers: int(math.Pow(most, r.Float64()))}
	}
	return callers{timeout: drawTimeout(r), perSecond: most * r.Float64()}
}

func TestNobodyFailsIfTheOrderOfArrivalWouldDo(t *testing.T) {
	for seed := uint64(200); seed < 300; seed++ {
		r := rand.New(rand.NewPCG(seed, 0))
		mix := []callers{drawCallers(r, 100), drawCallers(r, 100), drawCallers(r, 20)}[:2+r.IntN(2)]
		if slices.ContainsFunc(serve(seed, byArrival, mix...), func(c callers) bool { return c.slowest > c.timeout/2 }) {
			continue
		}
		if got := serve(seed, (*loadshedding.Order).Next, mix...); slices.ContainsFunc(got, func(c callers) bool { return c.failed > 0 }) {
			t.Errorf("seed %d: %+v gives %+v", seed, mix, got)
		}
	}
}

func TestAModestClassIsServedBesideFloods(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		mix := []callers{{timeout: drawTimeout(r), perSecond: 19}, {timeout: drawTimeout(r), perSecond: 100 + 100*r.Float64()}, drawCallers(r, 300)}
		if slices.ContainsFunc(mix[1:], func(c callers) bool { return (c.timeout - mix[0].timeout).Abs() <= mix[0].timeout/4 }) {
			continue
		}
		got := serve(seed, (*loadshedding.Order).Next, mix...)
		if got[0].answered < 9*got[0].failed || got[0].answered+got[1].answered+got[2].answered < int(modelTime/modelTurn)*85/100 {
			t.Errorf("seed %d: %+v", seed, got)
		}
	}
}

func TestWaitersMoveForward(t *testing.T) {
	var order loadshedding.Order
	places := map[rune]*loadshedding.Place{}
	for _, name := range "abcde" {
		places[name] = &loadshedding.Place{Waiter: name}
		order.Add(places[name], 0, time.Minute)
	}
	order.Remove(places['b'])
	order.Hasten(places['d'], time.Second)
	order.Promote(places['e'])
	var got []rune
	for p := order.Next(0); p != nil; p = order.Next(0) {
		got = append(got, p.Waiter.(rune))
		order.Remove(p)
		order.Served()
	}
	if want := "edac"; string(got) != want {
		t.Errorf("the order is %s, want %s", string(got), want)
	}
}

func TestALongerTimeoutHasAHigherClass(t *testing.T) {
	for timeout := 2 * ms; timeout < 30*time.Minute; timeout += timeout / 50 {
		if loadshedding.ClassOf(timeout) >= loadshedding.ClassOf(timeout*5/4) {
			t.Fatal(timeout)
		}
	}
}
