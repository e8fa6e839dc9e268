// Package coroutine runs an app's code in coroutines that the watchdog can find.
//
// A coroutine has its own goroutine, so the stack of a blocked handler ends where it has resumed a coroutine. Both
// stacks therefore show a call with the coroutine's address as its argument, and [Follow] joins them.
package coroutine

import (
	"bytes"
	"iter"
	"regexp"
	"runtime"
	"slices"
)

// Coroutine is a function that takes turns with its callers. They never run at the same time.
type Coroutine struct {
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
}

// New returns a coroutine that has not started. Unless its body returns, it must be ended with Stop.
func New(body func()) *Coroutine {
	c := &Coroutine{}
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		inside(c, body)
	})
	return c
}

// Resume runs the body until it yields or returns.
func (c *Coroutine) Resume() { outside(c, func() { c.next() }) }

// Stop makes Yield return false, and waits until the body has returned.
func (c *Coroutine) Stop() { outside(c, c.stop) }

// Yield is called by the body, and waits for the next Resume. It returns false if the body must return instead.
func (c *Coroutine) Yield() bool { return c.yield(struct{}{}) }

//go:noinline
func inside(c *Coroutine, call func()) {
	call()
	runtime.KeepAlive(c) // a stack shows only the arguments that are still needed
}

//go:noinline
func outside(c *Coroutine, call func()) {
	call()
	runtime.KeepAlive(c)
}

var outsideFrame = regexp.MustCompile(`/coroutine\.outside(\(0x[0-9a-f]+,)`)

// Follow extends a goroutine's stack with the stacks of the coroutines that it waits for. all is the result of
// runtime.Stack for all goroutines. Follow returns false if one of the stacks is missing there.
func Follow(stack, all []byte) (joined []byte, isWhole bool) {
	waits := outsideFrame.FindSubmatch(stack)
	if waits == nil {
		return stack, true
	}
	mark := append([]byte("/coroutine.inside"), waits[1]...)
	for inner := range bytes.SplitSeq(all, []byte("\n\n")) {
		if before, _, found := bytes.Cut(inner, mark); found {
			inner, isWhole = Follow(before[:bytes.LastIndexByte(before, '\n')+1], all)
			return slices.Concat(inner, stack[bytes.LastIndexByte(stack[:bytes.Index(stack, waits[0])], '\n')+1:]), isWhole
		}
	}
	return stack, false
}
