package ask

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a kindCommands) history(o *command.Connection) *cobra.Command {
	var limit uint32
	c := &cobra.Command{
		Use: "history NAME KEY", Short: "List the last turns of a key, the newest first", Args: cobra.ExactArgs(2),
		Long: `List the last turns of a key that have changed something, the newest first.
A kind keeps them if it has the option ringactor.History, or runs under "dev".
"-o json" has the whole messages.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.Turn](limit)
			var all client.History
			for p.needsPage() {
				page, err := c.Durable(args[0]).History(ctx, args[1], client.HistoryOptions{Before: p.last.Number, Limit: p.pageSize()})
				if err != nil {
					return err
				}
				p.add(page.Turns, page.More)
				all = client.History{Turns: p.rows, More: p.more, KeptTurns: page.KeptTurns, KeptMs: page.KeptMs}
			}
			return a.Print(all, func(b *bytes.Buffer) {
				a.writeTurns(b, all.Turns)
				switch {
				case all.More:
					b.WriteString("earlier turns are kept: use --limit 0 for all\n")
				case all.KeptTurns == 0:
					b.WriteString("the kind keeps no history: give it the option ringactor.History\n")
				case len(all.Turns) == 0:
					fmt.Fprintf(b, "no turn has changed the key in the last %v\n", time.Duration(all.KeptMs)*time.Millisecond)
				}
			})
		}),
	}
	limitFlag(a.Program, c, &limit, "turns")
	return c
}

func (a kindCommands) writeTurns(b *bytes.Buffer, turns []client.Turn) {
	for i, t := range turns {
		if i > 0 {
			b.WriteByte('\n')
		}
		heading := fmt.Sprintf("turn %d  %s", t.Number, t.Time.Format("2006-01-02T15:04:05.000Z07:00"))
		a.writeBlock(b, command.Cell{Text: heading, Color: command.Bold}, turnRows(t))
	}
}

func turnRows(t client.Turn) (r rows) {
	r.add(true, t.Trigger, "%s", shortMessage(t.Message))
	r.addKey("from", t.From)
	r.add(t.Name != "", "name", "%q", t.Name)
	r.add(t.ChangedState, "changed", "the state")
	r.add(t.ChangedItems, "changed", "items")
	for _, e := range t.Effects {
		text := e.Type
		if e.To != nil {
			text += fmt.Sprintf(" to %s %q", e.To.Kind, e.To.Key)
		}
		if e.Name != "" {
			text += fmt.Sprintf(" named %q", e.Name)
		}
		r.add(true, e.Action, "%s", text)
	}
	r.add(t.EffectCount > len(t.Effects), "and", "%d more", t.EffectCount-len(t.Effects))
	r.add(t.Deferred, "answer", "deferred")
	if t.Answer != nil {
		r.add(true, "answer", "%s", shortMessage(*t.Answer))
	}
	return r
}

// writeWork writes what a key has beside its state and its pending work.
func (a kindCommands) writeWork(b *bytes.Buffer, kind string, key *client.Key) {
	for _, page := range [...]*client.PendingPage{key.Calls, key.Deferred} {
		if page == nil || len(page.Pending) == 0 {
			continue
		}
		b.WriteByte('\n')
		a.writePending(b, page.Pending)
		if page.Next != "" {
			fmt.Fprintf(b, "there are more: list them with \"rivven-node kinds pending %s --key KEY --place %s --limit 0\"\n", kind, command.Escape(string(page.Pending[0].Place)))
		}
	}
	if n := len(key.History); n > 0 {
		b.WriteByte('\n')
		a.writeTurns(b, key.History)
		if key.History[n-1].Number > 1 {
			fmt.Fprintf(b, "earlier turns may be kept: list them with \"rivven-node kinds history %s KEY\"\n", kind)
		}
	}
}

func writePause(b *bytes.Buffer, p *client.Pause) {
	if p == nil {
		return
	}
	what := "this key"
	if p.Key == "" {
		what = "the whole kind"
	}
	fmt.Fprintf(b, "%s has paused %s since %s\n", pausedBy(*p), what, p.Since.Format(time.RFC3339))
}
