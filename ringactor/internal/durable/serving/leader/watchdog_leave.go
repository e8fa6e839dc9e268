package leader

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The handler runs on the goroutine that works through the server's mailbox. If it doesn't return, the watchdog
// lets another goroutine go on with the mailbox. The server then discards the batch, and evaluates its requests
// again, as it does when an entry had no effect.
//
// Whoever resets watchdog.inHandler to 0 owns the server. A goroutine that finds it already reset ends right where the
// handler returns, so none of the callers up its stack run on. All that it can reach through its Turn is the discarded
// batch, which nothing else uses, and the server's random numbers, which have a lock.

const (
	// leaveChecks is the number of watchdog intervals after which the server stops waiting for a handler call.
	// Intervals are counted, not measured, so a process that is paused doesn't use them up.
	leaveChecks = 10
	// putOffChecks is for how many intervals the input of a call that was left behind is put off, in case the call
	// still returns.
	putOffChecks = 60
)

var errLeftBehind = errors.New("a call of the handler was left behind")

// handlerReturned tells a watchdog that a call which it has left behind has returned.
type handlerReturned struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a watchdog that has stopped meanwhile.
func (*handlerReturned) IgnoreDeadLetterLogging() {}

// wrapHandler returns a handler whose calls the watchdog can abandon if they block.
func (w *watcher) wrapHandler(handler turn.Handler) turn.Handler {
	return func(t *turn.Turn, state []byte, message proto.Message) (next []byte, answer proto.Message, err error) {
		w.enterApp(func() { next, answer, err = handler(t, state, message) })
		return next, answer, err
	}
}

// enterApp calls the app's code so that the watchdog can abandon the call if it blocks. It implements turn.Partition.Watch.
func (w *watcher) enterApp(call func()) {
	defer w.enter().exit()
	call()
}

// enterAppFrame is how a stack trace shows enterApp. All frames inside it belong to the app.
const enterAppFrame = ".(*watcher).enterApp("

// appCall identifies a running call of the app's code, which the watchdog abandons if it blocks.
type appCall struct {
	dog    *watchdog
	pid    *actor.PID
	number uint64
}

func (w *watcher) enter() appCall {
	c := appCall{w.dog, w.pid, w.dog.calls.Load()}
	c.dog.inHandler.Store(c.number)
	return c
}

// exit must be deferred. If the watchdog has abandoned the call, exit ends its goroutine, because another one runs the
// server now.
func (c appCall) exit() {
	if c.dog.inHandler.CompareAndSwap(c.number, 0) {
		return
	}
	_ = recover() // a panic must not reach the callers either
	c.dog.left.returned(c.dog, c.number, c.dog.env.Boot(), c.dog.leftBehind)
	c.dog.env.After(0, c.pid, &handlerReturned{})
	runtime.Goexit()
}

// leave abandons the blocked call of the handler, and lets the server continue on another goroutine. It reports false
// if the call has just returned, or if the node has left too many calls behind.
func (w *watchdog) leave(ctx actor.Context, r *turn.Request) bool {
	if w.mailbox == nil {
		return false
	}
	c := w.left.leave(func() *leftCall {
		if !w.inHandler.CompareAndSwap(w.seen, 0) {
			return nil
		}
		now := w.env.Boot()
		return &leftCall{
			dog: w, number: w.seen, piece: turnPiece(w.kind, r.Key, r.Message).ID(), kind: w.kind, key: r.Key, frames: w.frames,
			began: now - time.Duration(w.checks+1)*w.interval, putOffUntil: now + putOffChecks*w.interval,
		}
	}, w.leftBehind)
	if c == nil {
		return false
	}
	w.log.Error("leaving a call of the handler behind, so that its partition goes on", zap.String("key", r.Key), zap.String("message", protocol.Bare(r.Message).GetTypeUrl()))
	w.mark.Add(1) // the blocked goroutine's stack keeps the old mark
	w.running.Store(nil)
	w.checks = 0
	w.reportLeft(ctx)
	w.interrupted.Store(true)
	ctx.Send(ctx.Parent(), &wakeUp{})
	w.mailbox.Continue()
	return true
}

// resumeAfterWatchdog discards the unfinished batch if the watchdog has left a call behind. It is the first thing that
// the server's new goroutine does.
func (s *server) resumeAfterWatchdog(ctx actor.Context) {
	if dog := s.watcher.dog; dog != nil && dog.interrupted.Load() {
		dog.interrupted.Store(false)
		s.pipeline.discardFilling(ctx, errLeftBehind, 0)
	}
}

// lockedRandom is a generator that a handler which was left behind may share with its server.
type lockedRandom struct {
	mu     sync.Mutex
	source *rand.Rand
}

func (r *lockedRandom) Uint64() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.Uint64()
}
