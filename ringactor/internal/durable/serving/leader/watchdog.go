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
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/coroutine"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	watchInterval = 500 * time.Millisecond
	// blockedChecks is after how many intervals within one call a handler counts as blocked.
	blockedChecks = 4
	// maxStacksBytes bounds the stacks of all goroutines, among which the handler's is looked for.
	maxStacksBytes = 64 << 20
	// maxFramesBytes keeps the innermost calls within the text of a finding, which is cut at its end.
	maxFramesBytes = 400
)

// watchdog is a child of the server that reports a handler that doesn't return, and then leaves it behind, because Go
// can't stop a goroutine. It has no timer while the server is idle.
type watchdog struct {
	group      string
	kind       string
	replica    *replica.Replica
	env        actors.Env
	log        *zap.Logger
	interval   time.Duration
	blocked    actors.Counter
	leftBehind actors.Gauge
	left       *blockedCalls
	mailbox    actors.Continuer // the server's mailbox, nil if no other goroutine can take it over
	owner      *actor.PID       // the server's parent, nil if it has none

	// The server's goroutine also uses these fields.
	mark        atomic.Uint32                // identifies the handler's goroutine in a stack dump
	running     atomic.Pointer[turn.Request] // the request that is being evaluated
	calls       atomic.Uint64
	inHandler   atomic.Uint64 // equals calls while the handler runs, and is 0 otherwise
	patience    atomic.Int64  // the time that the present call may take if it is known to be slow, or 0
	interrupted atomic.Bool   // a call was left behind, and the server has not noticed yet
	armed       atomic.Bool   // a watchCheck is on its way

	seen   uint64 // the value of calls at the last check
	checks int    // checks since calls last changed
	frames string // the stack of the call that was reported last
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
		w.dog = &watchdog{
			group: w.name, kind: w.p.Group.Kind, replica: w.replica, env: w.env, log: w.log, interval: w.p.Low.Duration(lowered.WatchInterval, watchInterval),
			blocked: w.metrics.blocked, leftBehind: w.metrics.leftBehind, left: &w.cluster.blocked, mailbox: actors.ContinuerOf(ctx), owner: ctx.Parent(),
		}
		w.dog.mark.Store(uint32(w.random.Uint64() >> 32))
		w.pid = ctx.Spawn(actor.PropsFromFunc(w.dog.receive))
	}
	w.begin(r)
	w.dog.arm(w.pid)
	reply, _ := runMarked(w.dog.mark.Load(), b, r)
	w.end()
	return reply
}

func (w *watcher) begin(r *turn.Request) {
	w.dog.calls.Add(1)
	w.dog.running.Store(r)
}

func (w *watcher) end() {
	if w.dog != nil {
		w.dog.running.Store(nil)
	}
}

func (w *watchdog) arm(pid *actor.PID) {
	if w.armed.CompareAndSwap(false, true) {
		w.env.After(w.interval, pid, &watchCheck{})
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
	case *handlerReturned:
		w.log.Info("a call of the handler that was left behind has returned, and has had no effect")
		if w.checks < blockedChecks {
			w.reportLeft(ctx)
		}
	case *actor.Stopping:
		if last, _ := w.left.lastOf(w); last != nil || w.checks >= blockedChecks {
			actors.ReportProblem(ctx.ActorSystem(), actors.Problem{Cause: finding.HandlerBlocked.Cause, Group: w.group})
		}
	}
}

func (w *watchdog) check(ctx actor.Context) {
	w.armed.Store(false)
	r, calls := w.running.Load(), w.calls.Load()
	if r == nil || calls != w.seen {
		w.withdraw(ctx)
		w.seen = calls
	} else {
		w.checks++
	}
	abandon := w.checks > 0 && w.owner != nil && w.replica.Released.Load()
	if w.checks == blockedChecks || abandon && w.checks < blockedChecks {
		w.report(ctx, r.Key)
	}
	switch {
	case abandon: // an actor stops only after its children, so the node would keep its files open
		w.env.After(0, w.owner, &actor.Terminated{Who: ctx.Parent()})
	case w.checks >= max(leaveChecks, int(time.Duration(w.patience.Load())/w.interval)) && w.leave(ctx, r):
	case r != nil:
		w.arm(ctx.Self())
	}
}

func (w *watchdog) report(ctx actor.Context, key string) {
	stack := w.stack()
	w.frames = handlerFrames(stack)
	w.blocked.Add(1)
	w.log.Error("the handler blocks its partition", zap.String("key", key), zap.String("stack", stack))
	actors.ReportProblem(ctx.ActorSystem(), actors.Problem{
		Cause:    finding.HandlerBlocked.Cause,
		Group:    w.group,
		Message:  "the handler doesn't return, so the partition serves no key: " + w.frames,
		Private:  fmt.Sprintf("key %.100q", key),
		NextStep: "the node's log has the whole stack; deploy a handler that doesn't block, and restart the node if the partition doesn't go on within seconds",
	})
}

// reportLeft shows the handler as blocked in the node's status while any abandoned call has not returned, and
// withdraws that finding otherwise.
func (w *watchdog) reportLeft(ctx actor.Context) {
	p := actors.Problem{Cause: finding.HandlerBlocked.Cause, Group: w.group}
	if last, count := w.left.lastOf(w); last != nil {
		p.Message = fmt.Sprintf("the handler doesn't return, and the partition goes on without those calls (%d): %s", count, last.frames)
		p.Private = fmt.Sprintf("key %.100q", last.key)
		p.NextStep = "the node's log has the whole stack; deploy a handler that doesn't block, because only a restart ends these calls"
	}
	actors.ReportProblem(ctx.ActorSystem(), p)
}

func (w *watchdog) withdraw(ctx actor.Context) {
	if w.checks >= blockedChecks {
		w.log.Info("the handler has returned")
		w.reportLeft(ctx)
	}
	w.checks = 0
}

// stack returns the stack of the handler's goroutine, "" if there is none.
func (w *watchdog) stack() string {
	mark := fmt.Appendf(nil, "leader.runMarked(%#x,", w.mark.Load())
	for size := 1 << 20; ; size *= 4 {
		all := make([]byte, size)
		n := runtime.Stack(all, true)
		var found []byte
		var isWhole bool
		for stack := range bytes.SplitSeq(all[:n], []byte("\n\n")) {
			if bytes.Contains(stack, mark) {
				found, isWhole = coroutine.Follow(stack, all[:n])
			}
		}
		if isWhole || n < size || size >= maxStacksBytes {
			return string(found)
		}
	}
}

// handlerFrames puts the calls of a stack in one line, from the handler inwards.
func handlerFrames(stack string) string {
	base := func(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }
	var frames []string
	lines := strings.Split(stack, "\n") // a heading, then a function and its file for each call
	for i := 1; i+1 < len(lines) && !strings.Contains(lines[i], enterAppFrame); i += 2 {
		function := base(lines[i][:max(strings.LastIndexByte(lines[i], '('), 0)])
		file, _, _ := strings.Cut(base(lines[i+1]), " ")
		frames = append(frames, function+" ("+file+")")
	}
	slices.Reverse(frames)
	frames = frames[min(1, len(frames)):] // the closure that enterApp was given
	line := strings.Join(frames, " > ")
	for len(line) > maxFramesBytes && len(frames) > 1 {
		frames = frames[1:]
		line = "… > " + strings.Join(frames, " > ")
	}
	return line
}
