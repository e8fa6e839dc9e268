package replay

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// mailbox holds the signals that a replay has come across. A signal stays unread until a wait hands it to the function,
// so a future that loses a race, or is never awaited, doesn't consume a signal.
type mailbox struct {
	unread    []unreadSignal // the oldest first
	receivers []*Future      // that a cancellation of the run ends
	read      int
	// matched lists the futures that got a signal eagerly.
	matched []*Future
	// collected lists the futures for which All has set a signal aside while it waits for the others.
	collected []*Future
	// readers lists all futures that have taken a signal.
	readers []*Future
}

type unreadSignal struct {
	stored.Arrival
	order  int // the same as future.order
	number int // among the arrivals
}

func (w *Run) receiveSignal(a stored.Arrival) {
	w.resolved++
	w.unread = append(w.unread, unreadSignal{a, w.resolved, w.consumed - 1})
	w.matchEagerly()
}

func (w *Run) addReceiver(f *Future) {
	w.taking.Lock()
	defer w.taking.Unlock()
	w.act()
	w.receivers = append(w.receivers, f)
	w.own(f)
	w.matchEagerly()
}

// receiveQueued consumes the signals that were in the journal already when the function first got this far.
func (w *Run) receiveQueued() {
	for !w.isAtEnd() && w.history.AllArrivals[w.consumed].Queued {
		w.receive(w.consume())
	}
}

func (w *Run) cancelReceivers() {
	for _, f := range w.receivers {
		f.Cancel()
	}
	w.receivers = nil
}

// oldest returns where the signal is that a future would get, or -1. A cancelled future can still get a signal that
// arrived before the cancellation.
func (f *Future) oldest() int {
	return slices.IndexFunc(f.run.unread, func(s unreadSignal) bool {
		return s.Signal == f.signal && (f.cancelledAt == 0 || s.order < f.cancelledAt)
	})
}

// takeSignal resolves a future that is ready.
func (f *Future) takeSignal() {
	w, i := f.run, f.oldest()
	if i < 0 {
		f.done, f.order, f.err = true, f.cancelledAt, ErrCancelled
		return
	}
	s := w.unread[i]
	f.done, f.order, f.value = true, s.order, s.Value
	f.arrival, w.readers = s.number, append(w.readers, f)
	w.unread, w.read, w.usedBytes = slices.Delete(w.unread, i, i+1), w.read+1, w.usedBytes+s.Size()
}

// returnSignal undoes takeSignal for a wait that the run's cancellation has ended.
func (f *Future) returnSignal() {
	w := f.run
	at, _ := slices.BinarySearchFunc(w.unread, f.order, func(s unreadSignal, order int) int { return cmp.Compare(s.order, order) })
	w.unread = slices.Insert(w.unread, at, f.asSignal())
	w.collected = slices.DeleteFunc(w.collected, func(other *Future) bool { return other == f })
	f.done, f.value = false, nil
	f.Cancel()
}

// checkSignals is called for a wait that suspends the function. It reports signals that can never come, and
// parks the run if nothing else can end the wait. An upgrade parks no run, though.
func (w *Run) checkSignals(futures []*Future) {
	futures = slices.Clip(futures)
	for _, b := range w.live {
		futures = append(futures, b.waitsFor...)
	}
	var hopeless []string
	for _, f := range futures {
		if f.signal != "" && !w.code.Signals[f.signal] {
			hopeless = append(hopeless, fmt.Sprintf("the function waits for the signal %s, which can never come: list it in workflow.Signals", f.signal))
		}
	}
	if len(hopeless) == len(futures) && w.history.Rules > stored.FirstRules {
		w.Park("%s", hopeless[0])
	}
	w.mistakes = append(w.mistakes, hopeless...)
}

func (f *Future) asSignal() unreadSignal {
	return unreadSignal{f.run.history.AllArrivals[f.arrival], f.order, f.arrival}
}

// swallowers returns the futures that got a signal eagerly, or from an All that is still waiting, and that the
// function never looked at.
func (w *Run) swallowers() []*Future {
	return slices.DeleteFunc(slices.Concat(w.matched, w.collected), func(f *Future) bool { return f.seen })
}

func (w *Run) swallowed() (all []stored.Arrival) {
	for _, f := range w.swallowers() {
		all = append(all, f.asSignal().Arrival)
	}
	return all
}

// passedOver returns the arrivals of the unread signals after which the function has read a later signal with the same
// name. That is rare, so together with the counts it describes the unread signals briefly.
func (w *Run) passedOver() (numbers []int) {
	unread := slices.Clip(w.unread)
	for _, f := range w.swallowers() {
		unread = append(unread, f.asSignal())
	}
	if len(unread) == 0 {
		return nil
	}
	lastRead := map[string]int{}
	for _, f := range w.readers {
		if f.seen && f.done && f.err == nil {
			lastRead[f.signal] = max(lastRead[f.signal], f.arrival)
		}
	}
	for _, a := range unread {
		if a.number < lastRead[a.Signal] {
			numbers = append(numbers, a.number)
		}
	}
	return numbers
}
