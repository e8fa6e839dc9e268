package replica

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

// This file lets the log's actors assert the invariants of ../../DESIGN.md where their state changes. A test
// then fails at the step that went wrong, even if no caller would have noticed in that run.
//
// The test kit switches the assertions on. Elsewhere they have no effect, so a mistaken one can't stop a node.

// checksInvariants reports whether the actor runs in a test. Ask it before a check that costs more than a few comparisons.
func checksInvariants(ctx actor.Context) bool {
	test := boundary.TestOf(ctx.ActorSystem())
	return test != nil && test.Broken != nil
}

// invariantBroken fails the test, if there is one. rule says what should hold, and the rest describes what was found.
func invariantBroken(ctx actor.Context, rule, format string, args ...any) {
	if checksInvariants(ctx) {
		found := fmt.Errorf(format, args...)
		boundary.TestOf(ctx.ActorSystem()).Broken("log: "+rule, fmt.Errorf("%s at %s: %w", ctx.Self().Id, ctx.Self().Address, found))
	}
}
