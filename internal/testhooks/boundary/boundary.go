// Package boundary connects a test to the places where the runtime meets an app's code: requests, turns and the
// attempts of activities. There the test injects faults that the guarantees allow, and learns what the app does.
// Outside of a harness and a simulation there is no [Test], and each place costs one comparison with nil.
package boundary

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// Test is the harness or the simulation in which a node runs.
type Test struct {
	// Fail fails the test because a workflow is not deterministic. Remark reports something that is allowed, but
	// probably a mistake.
	Fail, Remark func(text string)
	// Faults is nil if the test injects none.
	Faults *Faults
	// Sleep waits in virtual time. It returns an error if ctx or the process ends first.
	Sleep func(ctx context.Context, d time.Duration) error
	// Go runs work beside the attempt that calls it, and may outlive that attempt.
	Go func(timeout time.Duration, work func(context.Context))

	// The rest is optional. Broken fails the test because the runtime has found that it broke one of its own invariants.
	Broken      func(invariant string, err error)
	OnPanic     func(Panic)
	OnLine      func(*Line)
	OnPartition func(group string, p Partition)
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Test) ExtensionID() extensions.ExtensionID { return extensionID }

// TestOf returns the test that was registered as an extension of an actor system, nil outside of simulations.
func TestOf(system *actor.ActorSystem) *Test {
	t, _ := system.Extensions.Get(extensionID).(*Test)
	return t
}

// Actor names a key of a kind.
type Actor struct{ Kind, Key string }

func (a Actor) String() string { return a.Kind + "/" + a.Key }

// Panic is a panic of the app's code that the runtime has recovered.
type Panic struct {
	Actor
	Text, Stack string
	// HasCaller says that the panic becomes the error of a request.
	HasCaller bool
}

// Panicked reports a panic. t may be nil.
func (t *Test) Panicked(p Panic) {
	if t != nil && t.OnPanic != nil {
		t.OnPanic(p)
	}
}

// Recovered reports a panic that no caller gets. Call it in the deferred function, so that the stack shows the
// origin. t may be nil.
func (t *Test) Recovered(a Actor, text string) {
	if t != nil {
		t.Panicked(Panic{Actor: a, Text: text, Stack: string(debug.Stack())})
	}
}

// Line is one thing that has happened to an actor, in the app's own words.
type Line struct {
	Actor
	Text string
	// Caller names who has made a request. It is empty for turns and attempts.
	Caller  string
	IsFault bool
	// IsAnswer tells what a caller gets from what it sends.
	IsAnswer bool
	// Unconfirmed is set for a turn until its leader sees it committed.
	Unconfirmed bool
	// IsRoutine says that a report shows only the first and the last of such lines that follow each other.
	IsRoutine bool
	// MayLose marks a dead letter, and the end of an ordinary actor with all that it hasn't saved.
	MayLose bool
}

// Listens reports whether the test wants lines. t may be nil.
func (t *Test) Listens() bool { return t != nil && t.OnLine != nil }

// Tell gives the test a line with a text, if it listens.
func (t *Test) Tell(line Line, format string, args ...any) {
	if t.Listens() {
		line.Text = fmt.Sprintf(format, args...)
		t.OnLine(&line)
	}
}

// Partition lets a simulation look into the server of a partition between two turns, without changing the run.
type Partition struct {
	// Work lists the unfinished work. It returns false unless the server leads and has nothing in flight.
	Work func() ([]Work, bool)
	// StatusMessage is the name of the message that asks a run for its status. It is empty unless the kind is a workflow.
	StatusMessage string
}

// Work is a message, an activity, a reminder, a timeout or a lock.
type Work struct {
	Actor
	Condition Condition
	// DueIn is the time until a reminder or a timeout is due.
	DueIn time.Duration
	Text  string
}

// Condition says whether work gets on.
type Condition uint8

// The conditions.
const (
	Open Condition = iota
	Parked
	DeadLetter
	Locked
	Failing
)

type (
	callerKey struct{}
	sleepKey  struct{}
)

// WithCaller names who makes the requests that have a context.
func WithCaller(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, callerKey{}, name)
}

// CallerOf returns that name.
func CallerOf(ctx context.Context) string {
	if name, ok := ctx.Value(callerKey{}).(string); ok {
		return name
	}
	return "a caller"
}

// WithSleep gives the context of an attempt in a harness the function that waits in virtual time.
func WithSleep(ctx context.Context, sleep func(context.Context, time.Duration) error) context.Context {
	return context.WithValue(ctx, sleepKey{}, sleep)
}

// SleepOf returns that function, or nil.
func SleepOf(ctx context.Context) func(context.Context, time.Duration) error {
	sleep, _ := ctx.Value(sleepKey{}).(func(context.Context, time.Duration) error)
	return sleep
}
