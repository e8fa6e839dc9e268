package replay

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// suspension is the value of the panic that unwinds the function.
type suspension struct{}

// guard calls code of the app until that returns, is suspended or panics. isReplaying looks for its name.
func (w *Run) guard(call func()) {
	w.stopped.Store(false)
	defer func() {
		w.noteFault(recover())
		w.delay = w.delayOfContinue()
		w.stopBranches()
	}()
	call()
}

// functionPanicked begins the problem of a replay that has panicked.
const functionPanicked = "the function panicked"

// noteFault stops the replay. It gets what a deferred function has recovered from the function or a branch, or nil.
func (w *Run) noteFault(fault any) {
	w.taking.Lock()
	defer w.taking.Unlock()
	if fault != nil && !w.stopped.Load() {
		w.problem = fmt.Sprintf("%s before step %d: %v", functionPanicked, len(w.taken), fault)
		w.stack = stackOfPanic()
		w.outside.Test().Recovered(boundary.Actor{Kind: w.code.Name, Key: w.history.ID}, w.problem)
	}
	w.stopped.Store(true)
}

func (w *Run) suspend() {
	if !isReplaying() { // nothing would recover the panic
		w.foreignWaits.Add(1)
		warnOfGoroutines.Do(func() {
			slog.Error("a workflow's function uses its Run on another goroutine, which is ended", "workflow", w.code.Name)
		})
		runtime.Goexit()
	}
	w.unwind()
}

// unwind is suspend on a goroutine that is known to be replaying.
func (w *Run) unwind() {
	w.stopped.Store(true)
	panic(suspension{})
}

// warnOfGoroutines is for a goroutine that may have outlived its turn, and so can't park its run.
var warnOfGoroutines sync.Once

// Park stops the replay with a problem. It does not return.
func (w *Run) Park(format string, args ...any) {
	w.enter()
	w.problem = fmt.Sprintf(format, args...)
	w.suspend()
}

// enter begins every method that could have an effect.
func (w *Run) enter() {
	if w.stopped.Load() {
		w.suspend()
	}
	if w.reader != nil && w.reader.isReading {
		w.refuseEffect()
	}
}

// act is like enter, and also parks the run if a condition calls it, because conditions may only read.
func (w *Run) act() {
	w.enter()
	if w.inCondition {
		w.Park("a condition of Await or When takes a step or waits, but may only read variables")
	}
}

var errForeignWait = stored.NewFailure("", "the function waits on another goroutine: use workflow.Go instead, or start several steps and wait for them with All or First")

// refuseForeignWait lets a goroutine return as after any error, because the function may be waiting for it.
func (w *Run) refuseForeignWait() error {
	if w.foreignWaits.Add(1) > stored.MaxSteps {
		w.suspend()
	}
	return w.errorFor(errForeignWait)
}

// panicking is about the waits for new steps in functions that a panic has deferred to. Suspending the function
// there replaces the panic, and the steps would be committed. The stack doesn't say whether the app has recovered,
// so a probe lets these waits fail, and sees whether the panic comes through.
type panicking struct {
	waits   int
	isProbe bool
}

// checkWait returns an error if a wait must not suspend its caller.
func (w *Run) checkWait() error {
	if !w.isAtEnd() && len(w.live) == 0 {
		return nil
	}
	replays, panics := readStack()
	if !replays {
		return w.refuseForeignWait()
	}
	if panics && len(w.fresh) > 0 && w.history.Rules >= stored.LifecycleRules {
		w.panicking.waits++
		if w.panicking.isProbe && w.panicking.waits <= stored.MaxSteps {
			return w.errorFor(ErrCancelled)
		}
	}
	return nil
}

// isReplaying reports whether a panic of the calling goroutine would reach guard. A panic in a coroutine does.
func isReplaying() bool {
	replays, _ := readStack()
	return replays
}

func readStack() (replays, panics bool) {
	var callers [12]uintptr
	for skip, n := 3, len(callers); n == len(callers); skip += n {
		n = runtime.Callers(skip, callers[:])
		for _, pc := range callers[:n] {
			name := runtime.FuncForPC(pc - 1).Name()
			if strings.HasSuffix(name, "/workflow/internal/replay.(*Run).guard") || strings.HasPrefix(name, "iter.Pull") {
				return true, panics
			}
			panics = panics || name == "runtime.gopanic"
		}
	}
	return false, panics
}
