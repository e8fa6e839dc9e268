package harness

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// printLogged gives the test of a Local the lines that runs and handlers have logged in a batch.
func (l *Local) printLogged(kind string, b *turn.Batch) {
	for _, o := range b.Observed {
		if odd, ok := o.(turn.OddCron); ok {
			l.print(fmt.Sprintf("%s: WARN the cron expression %q: %s", kind, odd.Expression, odd.Warning))
		}
		if logged, ok := o.(turn.Logged); ok {
			l.printLines(kind, logged.Run, logged.Lines)
		}
		if logged, ok := o.(turn.TurnLogged); ok {
			l.printLines(kind, logged.Key, logged.Lines)
		}
	}
}

func (l *Local) printLines(kind, key string, lines []slog.Record) {
	for _, line := range lines {
		words := []string{line.Level.String(), line.Message}
		for a := range line.Attrs {
			words = append(words, a.String())
		}
		l.print(fmt.Sprintf("%s %q: %s", kind, key, strings.Join(words, " ")))
	}
}
