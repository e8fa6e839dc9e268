package turn

import (
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/messages"
)

// A message that starts the next run under an id fails until the old run has ended. The old run may need an answer from
// the same sender for that, so answers pass such a message. Each run still gets its own messages in their order.

// AwaitsEnd begins the error of such a message. It is stored.
const AwaitsEnd = "the run with this id is about to end"

// awaitsEndOfRun reports whether a message, which may be nil, waits for nothing but the end of a run.
func (in inbox) awaitsEndOfRun(it *messages.Pending) bool {
	return strings.HasPrefix(it.GetError(), AwaitsEnd) && in.hasRuns() && !it.GetHeld() && !it.GetLockedOut() && !it.GetNeedsRoom()
}

// letAnswerPass gives the oldest answer after a failed message its turn, and then makes that message due again.
func (in inbox) letAnswerPass(r *Request, failed *messages.Pending) {
	if !in.awaitsEndOfRun(failed) {
		return
	}
	answer := messages.FirstAnswerInInbox(in.tx, failed)
	if answer == nil {
		return
	}
	if again := in.attempt(r, answer); again != nil {
		return // it gets another attempt when the failed message does
	}
	in.Change(entry.Remove(answer.GetNumber()))
	due := failed.Rescheduled(in.nowMs())
	due.Failures = 0 // the run has made progress
	in.Change(entry.Put(due))
}
