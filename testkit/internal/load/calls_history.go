package load

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	historyLines = 60
	forever      = time.Duration(math.MaxInt64)
)

// history is what has happened to a key, for a report.
type history []historyLine

type historyLine struct {
	at   time.Duration
	text string
}

func (h *history) add(at time.Duration, format string, args ...any) {
	*h = append(*h, historyLine{at, fmt.Sprintf(format, args...)})
}

// format returns the last lines up to a time.
func (h *history) format(key string, until time.Duration) string {
	lines := slices.DeleteFunc(slices.Clone(*h), func(l historyLine) bool { return l.at > until })
	slices.SortStableFunc(lines, func(a, b historyLine) int { return cmp.Compare(a.at, b.at) })
	var b strings.Builder
	fmt.Fprintf(&b, "history of key %.40q:", key)
	for _, l := range lines[max(0, len(lines)-historyLines):] {
		fmt.Fprintf(&b, "\n  t=%.6fs %s", l.at.Seconds(), l.text)
	}
	return b.String()
}

func (k *key) history(until time.Duration) string {
	var h history
	for _, q := range k.calls {
		h.add(q.began, "request %d through n%d, id %.8q: %s", q.number, q.from.node, q.id, q.name)
	}
	for _, t := range k.turns {
		what := "request"
		if t.message.call == nil {
			what = fmt.Sprintf("(%s) of turn %d, reminder", t.message.name, t.message.setBy.number)
		} else if !t.counts {
			what = "(discarded) request"
		}
		h.add(t.now, "#%d turn %d for %s %d sees %v at %v", t.step, t.number, what, t.message.number, t.before, t.time.Sub(world.Epoch))
	}
	for _, q := range k.calls {
		switch {
		case q.err != nil:
			h.add(q.ended, "request %d %v: %.200q", q.number, q.outcome, q.err)
		case q.answer != nil:
			h.add(q.ended, "request %d is answered by turn %d", q.number, q.answer.number)
		case q.ended > 0:
			h.add(q.ended, "request %d is answered", q.number)
		}
	}
	return h.format(k.name, until)
}
