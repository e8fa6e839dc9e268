package workflow

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
)

// suspension is the value of the panic that unwinds the function.
type suspension struct{}

// guard calls code of the app until that returns, is suspended or panics. isReplaying looks for its name.
func (w *Run) guard(call func()) {
	w.stopped.Store(false)
	defer func() {
		w.taking.Lock()
		defer w.taking.Unlock()
		if fault := recover(); fault != nil && !w.stopped.Load() {
			w.problem = fmt.Sprintf("the function panicked before step %d: %v", len(w.taken), fault)
			w.journal.test().Recovered(boundary.Actor{Kind: w.journal.d.kind.Name, Key: w.journal.id}, w.problem)
		}
		w.stopped.Store(true)
	}()
	call()
}

func (w *Run) suspend() {
	if !isReplaying() { // nothing would recover the panic
		w.foreignWaits.Add(1)
		warnOfGoroutines.Do(func() {
			slog.Error("a workflow's function uses its Run on another goroutine, which is ended", "workflow", w.journal.d.kind.Name)
		})
		runtime.Goexit()
	}
	w.stopped.Store(true)
	panic(suspension{})
}

// warnOfGoroutines is for a goroutine that may have outlived its turn, and so can't park its run.
var warnOfGoroutines sync.Once

func (w *Run) park(format string, args ...any) {
	w.enter()
	w.problem = fmt.Sprintf(format, args...)
	w.suspend()
}

// enter begins every method that could have an effect.
func (w *Run) enter() {
	if w.stopped.Load() {
		w.suspend()
	}
}

var errForeignWait = newError("", "the function waits on another goroutine: start all steps on its own one, and then wait for them with All or First")

// refuseForeignWait lets a goroutine return as after any error, because the function may be waiting for it.
func (w *Run) refuseForeignWait() error {
	if w.foreignWaits.Add(1) > maxSteps {
		w.suspend()
	}
	return errForeignWait
}

// isReplaying reports whether a panic of the calling goroutine would reach guard. That of a coroutine does.
func isReplaying() bool {
	var callers [12]uintptr
	for skip, n := 2, len(callers); n == len(callers); skip += n {
		n = runtime.Callers(skip, callers[:])
		for _, pc := range callers[:n] {
			if name := runtime.FuncForPC(pc - 1).Name(); strings.HasSuffix(name, "/workflow.(*Run).guard") || strings.HasPrefix(name, "iter.Pull") {
				return true
			}
		}
	}
	return false
}
