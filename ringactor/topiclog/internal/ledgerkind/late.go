package ledgerkind

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// A request can be held up between a producer's node and the ledger, while the producer gives it up and goes on:
//
//	node 1   is cut off, and holds the commit of transaction 7
//	node 2   commits 7 again, and begins 8
//	node 1   is back, and its commit arrives
//
// Under Kafka's older protocol nothing in that commit says that it means 7. So an account counts its changes, and a request names
// the count that it was meant for. The node must have known that count when the request reached it (ledgerclient/timely.go).
// Unlike a transaction's number, the counts also tell an earlier offset of a transaction from a later one.
//
//	request                                  must have seen the present
//	Init without an identity                 inits
//	Join with entries                        writes
//	other Join or End that keeps its epoch   steps
//
// Any other request names an epoch that ends with its transaction.

func (b book) elapsedMs() int64 { return turn.ElapsedMs((*turn.Turn)(b.turn)) }

// raised returns a tally after one more change.
func (b book) raised(t *Tally) *Tally {
	return &Tally{Count: t.GetCount() + 1, ElapsedMs: b.elapsedMs()}
}

func (b book) countsOf(a account) *ledger.Counts {
	return &ledger.Counts{Inits: a.GetInits().GetCount(), Steps: a.GetSteps().GetCount(), Writes: a.GetWrites().GetCount()}
}

// checkSeen returns nil if a request has seen one of an account's tallies as it is.
func (b book) checkSeen(a account, t *Tally, seen uint64) *ledger.Outdated {
	if seen == t.GetCount() {
		return nil
	}
	return &ledger.Outdated{Counts: b.countsOf(a), AgeMs: b.elapsedMs() - t.GetElapsedMs()}
}

func (b book) checkJoin(a account, m *ledger.Join) *ledger.Outdated {
	switch {
	case len(m.Entries) > 0:
		return b.checkSeen(a, a.Writes, m.Seen.GetWrites())
	case m.KeepsEpoch:
		return b.checkSeen(a, a.Steps, m.Seen.GetSteps())
	}
	return nil
}

// outdatedLevel answers a Join that is meant for format 1, from a node of 0.13 that hasn't loaded the feature level
// yet. Its age makes the sender treat the request as late, so the producer repeats it.
func outdatedLevel() *ledger.Outdated { return &ledger.Outdated{AgeMs: -time.Hour.Milliseconds()} }
