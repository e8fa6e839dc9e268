package ordinary

import (
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/limitreport"
)

type instruments struct {
	running, waitingBytes      actors.Gauge
	started, failures          actors.Counter
	delivered, dropped         actors.Counter
	tooManyActors, fullMailbox actors.Counter
	longWait, inherited        actors.Counter
	tokens, tokenFailures      actors.Counter
}

// newInstruments also counts the messages that are refused or dropped in deadLetters.
func newInstruments(m actors.Metrics, kind string, deadLetters *atomic.Uint64) instruments {
	all := instruments{
		running:       m.Gauge("rivven_ordinary_actors", "Ordinary actors and singletons that run on this node, by kind.", "kind", kind),
		waitingBytes:  m.Gauge("rivven_ordinary_mailbox_bytes", "Memory of the messages that wait for ordinary actors, by kind.", "kind", kind),
		started:       m.Counter("rivven_ordinary_starts_total", "Starts of ordinary actors and singletons, by kind.", "kind", kind),
		failures:      m.Counter("rivven_ordinary_failures_total", "Panics of ordinary actors and errors of singletons, by kind.", "kind", kind),
		delivered:     m.Counter("rivven_ordinary_messages_total", "Messages that were put into the mailboxes of ordinary actors, by kind.", "kind", kind),
		dropped:       m.Counter("rivven_ordinary_dropped_total", "Messages that were taken out of mailboxes unhandled, by kind.", "kind", kind),
		inherited:     m.Counter("rivven_ordinary_inherited_total", "Messages that this node has taken over from mailboxes in moves, by kind.", "kind", kind),
		tokens:        m.Counter("rivven_ordinary_tokens_total", "Fencing tokens that this node got for partitions, by kind.", "kind", kind),
		tokenFailures: m.Counter("rivven_ordinary_token_failures_total", "Failed attempts to get a fencing token, by kind.", "kind", kind),
		tooManyActors: limitreport.Counter(m, kind, "actors"),
		fullMailbox:   limitreport.Counter(m, kind, "mailbox"),
		longWait:      limitreport.Counter(m, kind, "wait"),
	}
	for _, counter := range []*actors.Counter{&all.dropped, &all.tooManyActors, &all.fullMailbox, &all.longWait} {
		*counter = tallied{*counter, deadLetters}
	}
	return all
}
