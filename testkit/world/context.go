package world

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// taskContext is the context of a task. Only the world ends it.
type taskContext struct {
	// Context is a child of source that package context has made. Contexts that derive from it
	// therefore end at once, and without a goroutine.
	context.Context
	source   *source
	task     *task
	due      time.Duration // the deadline in the world's time
	doneLine atomic.Pointer[string]
}

// taskKey is the key under which a context has its task.
type taskKey struct{}

func newTaskContext(t *task, timeout time.Duration) *taskContext {
	c := &taskContext{task: t, source: &source{done: make(chan struct{})}}
	if timeout != 0 {
		c.due, c.source.deadline = t.env.host.world.Now()+timeout, time.Now().Add(timeout)
	}
	c.Context, c.source.release = context.WithCancel(c.source)
	return c
}

// Value also has the task, and for package live the task's actor system.
func (c *taskContext) Value(key any) any {
	switch key.(type) {
	case taskKey:
		return c.task
	case *actor.ActorSystem:
		return c.task.env.system
	}
	return c.Context.Value(key)
}

// Done notes the line from which the task calls it. If the task then blocks in that line, it waits
// for its context.
func (c *taskContext) Done() <-chan struct{} {
	if c.task.env.host.world.tasks.running.Load() == c.task {
		_, file, line, _ := runtime.Caller(1)
		c.doneLine.Store(new(file + ":" + strconv.Itoa(line)))
	}
	return c.Context.Done()
}

func (c *taskContext) lastDone() string {
	if line := c.doneLine.Load(); line != nil {
		return *line
	}
	return ""
}

// source is a context that ends with any error, and has one child.
type source struct {
	deadline time.Time // zero for none
	done     chan struct{}
	err      error // set before done is closed
	endChild func()
	release  func()
}

func (s *source) Deadline() (time.Time, bool) { return s.deadline, !s.deadline.IsZero() }
func (s *source) Done() <-chan struct{}       { return s.done }
func (s *source) Value(any) any               { return nil }

func (s *source) Err() error {
	select {
	case <-s.done:
		return s.err
	default:
		return nil
	}
}

// AfterFunc is how package context asks to be told of the end.
func (s *source) AfterFunc(f func()) (stop func() bool) {
	s.endChild = f
	return func() bool { return false }
}

func (s *source) end(err error) {
	s.err = err
	close(s.done)
	s.endChild()
	s.release()
}
