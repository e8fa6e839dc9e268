// This program runs seeded random workflows in a harness, and prints what callers and services see.
// TestUpgradeKeepsWhatWorkflowsDo in node/e2e builds it with this version and with the last release.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	act      = ringactor.DefineActivity[string, string]("Act")
	said     = workflow.DefineSignal[string]("Said")
	counters = ringactor.Define[int]("counter")
	count    = ringactor.Handle(counters, "Count", func(_ *ringactor.Turn, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
)

// dialect is a family of programs.
type dialect struct {
	operations  []operation
	requests    []request
	options     []workflow.Option
	markHandled func(workflow.Future[string])
}

type (
	operation func(p *program, name string) (string, error)
	request   func(h *ringactor.Harness, run workflow.Handle[string], name string) (string, error)
)

var dialects = map[string]dialect{"plain": {operations: operations, requests: requests}}

// observation is what became of one seed.
type observation struct {
	End              string
	Effects, Answers []string
}

// program is one replay.
type program struct {
	dialect
	w       *workflow.Run
	flow    *workflow.Workflow[int, string]
	rand    *rand.Rand
	futures []workflow.Future[string]
}

func (p *program) do(name string) workflow.Future[string] { return workflow.Do(p.w, act, name) }

func (p *program) keep(f workflow.Future[string]) (string, error) {
	p.futures = append(p.futures, f)
	return "", nil
}

func (p *program) anyFuture() workflow.Future[string] {
	if len(p.futures) == 0 || p.rand.IntN(2) == 0 {
		p.futures = append(p.futures, said.Next(p.w))
	}
	return p.futures[p.rand.IntN(len(p.futures))]
}

// pause is never a whole minute, so no timer is due together with a request.
func (p *program) pause() time.Duration {
	return time.Duration(1+p.rand.IntN(7000))*time.Second + time.Millisecond
}

var operations = []operation{
	func(p *program, name string) (string, error) { return p.do(name).Get() },
	func(p *program, name string) (string, error) { return p.do("no " + name).Get() },
	func(p *program, name string) (string, error) { return p.keep(p.do(name)) },
	func(p *program, _ string) (string, error) { return p.keep(said.Next(p.w)) },
	func(p *program, _ string) (string, error) { return p.anyFuture().Get() },
	func(p *program, _ string) (string, error) { return said.Receive(p.w, p.pause()) },
	func(p *program, _ string) (string, error) { return "", p.w.Sleep(p.pause()) },
	func(p *program, name string) (string, error) {
		return p.keep(workflow.Start(p.w, p.flow, name, -int(p.pause().Seconds())))
	},
	func(p *program, _ string) (string, error) {
		p.anyFuture().Cancel()
		return "", nil
	},
	func(p *program, _ string) (string, error) {
		first, err := workflow.First(p.w, p.anyFuture(), p.anyFuture(), p.w.After(p.pause()))
		if err != nil {
			return "", err
		}
		return fmt.Sprint(first), nil
	},
	func(p *program, _ string) (string, error) {
		all, err := workflow.All(p.w, p.anyFuture(), p.anyFuture())
		return fmt.Sprint(all), err
	},
	func(p *program, _ string) (string, error) {
		sum, err := workflow.Call(p.w, count, "c", 1).Get()
		return fmt.Sprint(sum), err
	},
	func(p *program, name string) (string, error) {
		undo := []string{"undo ", "no undo "}[p.rand.IntN(2)] + name
		return p.do(name).Compensate(func(string) {
			undone := p.do(undo)
			if _, err := undone.Get(); err != nil {
				if p.markHandled != nil {
					p.markHandled(undone)
				}
				p.do("fallback " + name)
			}
		}).Get()
	},
}

func signal(_ *ringactor.Harness, run workflow.Handle[string], name string) (string, error) {
	return "", said.Send(context.Background(), run, name)
}

func wait(h *ringactor.Harness, _ workflow.Handle[string], _ string) (string, error) {
	h.Advance(time.Hour)
	return "", nil
}

var requests = []request{signal, signal, wait}

// run gets the number of its generation, or as a child the negated seconds of its sleep.
func (p *program) run(in int) (string, error) {
	if in < 0 {
		return "child", p.w.Sleep(time.Duration(-in)*time.Second + 100*time.Millisecond)
	}
	var seen []string
	for i := range 3 + p.rand.IntN(8) {
		result, err := p.operations[p.rand.IntN(len(p.operations))](p, fmt.Sprint(in, ".", i))
		if err != nil && p.rand.IntN(3) > 0 {
			return "", err
		}
		seen = append(seen, result+reasonOf(err))
	}
	p.do(fmt.Sprintf("saw %q", seen))
	if in == 0 && p.rand.IntN(5) == 0 {
		return "", workflow.Continue(p.w, 1)
	}
	return fmt.Sprint(seen), nil
}

func reasonOf(err error) string {
	if err == nil {
		return ""
	}
	return "!" + ringactor.RefusalReason(err)
}

type strict struct{}

func (strict) Helper()                           {}
func (strict) Context() context.Context          { return context.Background() }
func (strict) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (d dialect) observe(seed uint64) observation {
	o, ctx := observation{}, context.Background()
	var flow *workflow.Workflow[int, string]
	flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) {
		p := program{dialect: d, w: w, flow: flow, rand: rand.New(rand.NewPCG(seed, uint64(in)))}
		return p.run(in)
	}, append(d.options, workflow.Signals(said))...)
	h := ringactor.NewHarness(strict{}, counters.Kind, flow.With(act.Implement(func(_ context.Context, _, in string) (string, error) {
		o.Effects = append(o.Effects, in)
		if strings.HasPrefix(in, "no") {
			return "", ringactor.Refuse("no", "not this")
		}
		return in, nil
	})))
	run, r := must(flow.Start(ctx, h, "a", 0)), rand.New(rand.NewPCG(seed, 2))
	for i := range r.IntN(14) {
		answer, err := d.requests[r.IntN(len(d.requests))](h, run, fmt.Sprint("r", i))
		o.Answers = append(o.Answers, answer+reasonOf(err))
	}
	if r.IntN(2) == 0 {
		o.Answers = append(o.Answers, reasonOf(run.Cancel(ctx)))
	}
	h.Advance(48 * time.Hour)
	status := must(run.Status(ctx))
	result, err := run.Result(ctx)
	o.End = fmt.Sprint(status.Phase, " ", result, reasonOf(err), " ", status.Ended.UnixMilli(), " ", must(count.Request(ctx, h, "c", 0)))
	return o
}

// The argument is the number of seeds.
func main() {
	all := map[string][]observation{}
	for name, d := range dialects {
		for seed := range must(strconv.ParseUint(os.Args[1], 10, 64)) {
			all[name] = append(all[name], d.observe(seed))
		}
	}
	must(os.Stdout.Write(must(json.Marshal(all))))
}
