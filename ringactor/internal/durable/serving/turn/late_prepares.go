package turn

import (
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// A prepare, the message that takes a transaction to its next key, carries the time that the caller has left. Each wait
// is measured on the clock of one partition and subtracted from that, so the clocks of the nodes needn't agree.

// PrepareLine names a queue in which transactions wait to run their next step: a locked key, or the outbox of another partition.
type PrepareLine string

// prepareWait says in which queue a transaction has just waited to run its next step, and for how long.
type prepareWait struct {
	line PrepareLine
	took time.Duration
}

func waitAtKey(it *messages.Pending, timeMs int64) prepareWait {
	return prepareWait{PrepareLine("/" + it.GetKey()), ageOf(it, timeMs)}
}

func waitInOutbox(r *Request, m *messages.Deliver, sent *messages.Pending) prepareWait {
	return prepareWait{PrepareLine(m.GetKind() + "/" + strconv.Itoa(int(m.GetPartition()))), ageOf(sent, m.GetTimeMs()) + r.Waited}
}

func ageOf(it *messages.Pending, timeMs int64) time.Duration {
	return time.Duration(max(timeMs-it.GetSinceMs(), 0)) * time.Millisecond
}

// timeLeftMs returns what remains of a transaction's timeout after a wait. That is at least 1 ms, because 0 means "no timeout".
func timeLeftMs(timeout, waited time.Duration) int64 {
	if timeout == 0 {
		return 0
	}
	return max((timeout - waited).Milliseconds(), 1)
}

func timeoutOf(h *transactions.Hop) time.Duration {
	return time.Duration(h.GetTimeoutMs()) * time.Millisecond
}

// continueAfter is [chain.continueAt], unless the prepare has waited for too long. It is then aborted as if
// its step had failed, so the refusal is stored and unlocks the earlier keys.
func (ch *chain) continueAfter(wait prepareWait, r *Request, h *transactions.Hop, v Verdict) {
	if ch.p.Runner.AdmitsPrepare(wait.line, h.Step().GetKey(), wait.took, timeoutOf(h)) {
		h.TimeoutMs = timeLeftMs(timeoutOf(h), wait.took)
		ch.continueAt(r, h, v)
		return
	}
	if !ch.recall(h) {
		h.Abort(overloadreport.Refusal(), false)
	}
	ch.turnBack(h, h.GetAt())
}
