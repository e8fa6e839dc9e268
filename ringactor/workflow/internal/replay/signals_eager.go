package replay

import (
	"slices"
)

// matchEagerly applies the rule under which the oldest open future takes a signal at once. The steps in
// the journals of such runs depend on that.
func (w *Run) matchEagerly() {
	if !w.history.IsEager() {
		return
	}
	w.receivers = slices.DeleteFunc(w.receivers, func(f *Future) bool {
		if !f.done && f.oldest() >= 0 {
			f.takeSignal()
			w.resolved++
			f.order, w.matched = w.resolved, append(w.matched, f)
		}
		return f.done || f.cancelledAt != 0
	})
}
