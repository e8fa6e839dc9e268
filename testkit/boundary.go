package testkit

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// boundaryFaults returns what injects the plan's faults at the app's boundary, nil if it has none.
func (p Plan) boundaryFaults(w *World) *boundary.Faults {
	if !(p.Boundary >= 0 && p.Boundary <= 1) {
		w.failWorld("Plan.Boundary is %v, want a probability from 0 to 1", p.Boundary)
	}
	faults := &boundary.Faults{Seed: w.Seed(), ByContent: w.scenario.Bubble, Longest: defaultPatience, Now: w.Now}
	if p.Fixed == nil {
		faults.Rate = p.Boundary
	} else {
		faults.Planned = map[string]boundary.Fault{}
	}
	for _, f := range p.Fixed {
		if f.isAtBoundary() {
			faults.Planned[f.Site] = boundary.Fault{Sort: boundary.Sort(f.Kind), Site: f.Site, Delay: f.During}
		}
	}
	if faults.Rate == 0 && len(faults.Planned) == 0 {
		return nil
	}
	return faults
}

// healBoundary ends the faults at the boundary. An [App] waits for its open work, so there the activities that are
// held up may still run into their timeouts.
func (c *chaos) healBoundary() {
	if c.world.app != nil {
		c.atBoundary.Enter(boundary.Fading)
	} else {
		c.atBoundary.Enter(boundary.Off)
	}
}

// taskStarter is the Env of a simulated host.
type taskStarter interface {
	Go(name string, timeout time.Duration, work func(context.Context)) (cancel func())
}

// newTest connects a new process of a node to the world.
func (w *World) newTest(n *Node, system *actors.System) *boundary.Test {
	running := servers{}
	w.servers[n] = running
	test := &boundary.Test{
		Fail:   func(text string) { w.Fail("workflows are deterministic", "%s", text) },
		Remark: func(text string) { w.story.addEvent("%s", text) },
		Faults: w.chaos.atBoundary,
		Sleep:  func(ctx context.Context, d time.Duration) error { return live.Sleep(ctx, system.ActorSystem, d) },
		Go: func(timeout time.Duration, work func(context.Context)) {
			system.Env().(taskStarter).Go("overlapping attempt", timeout, work)
		},
		Broken:      func(invariant string, err error) { w.Fail(invariant, "%v", err) },
		OnPanic:     w.onAppPanic,
		OnPartition: func(group string, p boundary.Partition) { running[group] = p },
	}
	if w.story != nil {
		test.OnLine = w.story.add
	}
	return test
}

func (w *World) onAppPanic(p boundary.Panic) {
	if w.scenario.AllowPanics || p.HasCaller && w.app == nil || w.panicsOnPurpose(p.Kind) {
		return
	}
	w.inTurn(p.String(), func() { w.Fail("the app doesn't panic", "%s: %s%s", p.Actor, p.Text, origin(p.Stack)) })
}

// inTurn calls f now or, for a goroutine in a bubble, as soon as the world can. The key orders such calls.
func (w *World) inTurn(key string, f func()) {
	isDeferred := w.Defer("testkit", func() string { return key }, f)
	if !isDeferred {
		f()
	}
}

// panicsOnPurpose reports whether a kind belongs to one of the kit's workloads that model panics.
func (w *World) panicsOnPurpose(kind string) bool {
	return w.calls != nil && w.calls.Kind().Name == kind ||
		w.bank != nil && slices.ContainsFunc(w.bank.Kinds(), func(k ringactor.Kind) bool { return k.Name == kind })
}

// origin returns the first calls of a stack below its panic, each on new lines.
func origin(stack string) string {
	const shownLines = 8
	if stack == "" {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(stack), "\n")
	lines = lines[slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "runtime/panic.go:") })+1:]
	return "\n  " + strings.Join(lines[:min(len(lines), shownLines)], "\n  ")
}
