package leader

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

const (
	watchInterval = 500 * time.Millisecond
	// blockedChecks is after how many intervals within one call a handler counts as blocked.
	blockedChecks = 4
	// maxStacksBytes bounds the stacks of all goroutines, among which the handler's is looked for.
	maxStacksBytes = 64 << 20
)

// watchdog is a child of the server that reports a handler that doesn't return. Go can't stop one.
// It has no timer while the server is idle.
type watchdog struct {
	group   string
	replica *replica.Replica
	log     *zap.Logger
	blocked actors.Counter
	owner   *actor.PID // the server's parent, nil if it has none
	mark    uint32     // random; see runMarked

	// Shared with the server.
	running atomic.Pointer[string] // the key of the request that is being evaluated
	calls   atomic.Uint64
	armed   atomic.Bool // a watchCheck is on its way

	seen   uint64 // calls at the last check
	checks int    // since then
}

type watchCheck struct{}

// IgnoreDeadLetterLogging keeps the timer of a watchdog that has stopped out of protoactor's log.
func (*watchCheck) IgnoreDeadLetterLogging() {}

// watcher is the server's side of its watchdog. The handler runs on the server's goroutine, because the
// simulator needs that.
type watcher struct {
	*shared
	dog *watchdog // nil until the first turn
	pid *actor.PID
}

// run evaluates a request under the watchdog.
func (w *watcher) run(ctx actor.Context, b *turn.Batch, r *turn.Request) *protocol.Reply {
	if w.dog == nil {
		w.dog = &watchdog{group: w.name, replica: w.replica, log: w.log, blocked: w.metrics.blocked, owner: ctx.Parent(), mark: uint32(w.random.Uint64() >> 32)}
		w.pid = ctx.Spawn(actor.PropsFromFunc(w.dog.receive))
	}
	w.begin(r)
	w.dog.arm(w.env, w.pid)
	reply, _ := runMarked(w.dog.mark, b, r)
	w.end()
	return reply
}

func (w *watcher) begin(r *turn.Request) {
	w.dog.calls.Add(1)
	w.dog.running.Store(&r.Key)
}

func (w *watcher) end() {
	if w.dog != nil {
		w.dog.running.Store(nil)
	}
}

func (w *watchdog) arm(env actors.Env, pid *actor.PID) {
	if w.armed.CompareAndSwap(false, true) {
		env.After(watchInterval, pid, &watchCheck{})
	}
}

// runMarked marks the handler's goroutine: a stack trace shows this call with its arguments. It
// returns the mark, because only an argument that is still needed is kept on the stack.
//
//go:noinline
func runMarked(mark uint32, b *turn.Batch, r *turn.Request) (*protocol.Reply, uint32) {
	return b.Run(r), mark
}

func (w *watchdog) receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *watchCheck:
		w.check(ctx)
	case *actor.Stopping:
		w.withdraw(ctx)
	}
}

func (w *watchdog) check(ctx actor.Context) {
	w.armed.Store(false)
	env, key, calls := actors.EnvOf(ctx), w.running.Load(), w.calls.Load()
	if key == nil || calls != w.seen {
		w.withdraw(ctx)
		w.seen = calls
	} else {
		w.checks++
	}
	abandon := w.checks > 0 && w.owner != nil && w.replica.Released.Load()
	if w.checks == blockedChecks || abandon && w.checks < blockedChecks {
		w.report(ctx, *key)
	}
	switch {
	case abandon: // an actor stops only after its children, so the node would keep its files open
		env.After(0, w.owner, &actor.Terminated{Who: ctx.Parent()})
	case key != nil:
		w.arm(env, ctx.Self())
	}
}

func (w *watchdog) report(ctx actor.Context, key string) {
	stack := w.stack()
	w.blocked.Add(1)
	w.log.Error("the handler blocks its partition", zap.String("key", key), zap.String("stack", stack))
	actors.ReportProblem(ctx.ActorSystem(), actors.Problem{
		Cause:    causeHandlerBlocked,
		Group:    w.group,
		Message:  "the handler doesn't return, so the partition serves no key: " + handlerFrames(stack),
		Private:  fmt.Sprintf("key %.100q", key),
		NextStep: "the node's log has the whole stack; restart the node, and deploy a handler that doesn't block",
	})
}

func (w *watchdog) withdraw(ctx actor.Context) {
	if w.checks >= blockedChecks {
		w.log.Info("the handler has returned")
		actors.ReportProblem(ctx.ActorSystem(), actors.Problem{Cause: causeHandlerBlocked, Group: w.group})
	}
	w.checks = 0
}

// stack returns the stack of the handler's goroutine, "" if there is none.
func (w *watchdog) stack() string {
	mark := fmt.Appendf(nil, "leader.runMarked(%#x,", w.mark)
	for size := 1 << 20; ; size *= 4 {
		all := make([]byte, size)
		n := runtime.Stack(all, true)
		for stack := range bytes.SplitSeq(all[:n], []byte("\n\n")) {
			if bytes.Contains(stack, mark) {
				return string(stack)
			}
		}
		if n < size || size >= maxStacksBytes {
			return ""
		}
	}
}

// handlerFrames puts the calls of a stack in one line, from the handler inwards.
func handlerFrames(stack string) string {
	base := func(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }
	var frames []string
	lines := strings.Split(stack, "\n") // a heading, then a function and its file for each call
	for i := 1; i+1 < len(lines) && !strings.Contains(lines[i], "turn.(*Batch)"); i += 2 {
		function := base(lines[i][:max(strings.LastIndexByte(lines[i], '('), 0)])
		file, _, _ := strings.Cut(base(lines[i+1]), " ")
		if !strings.Contains(function, "wrapHandler") {
			frames = append(frames, function+" ("+file+")")
		}
	}
	slices.Reverse(frames)
	return strings.Join(frames, " > ")
}
