package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// subjectOf names the kind or the key in the arguments NAME [KEY].
func subjectOf(args []string) string {
	if len(args) == 1 {
		return "kind " + args[0]
	}
	return fmt.Sprintf("key %q", args[1])
}

func (a kindCommands) pause(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "pause NAME [KEY]", Short: "Stop the turns of a key, or of all keys of a durable kind", Args: cobra.RangeArgs(1, 2),
		Long: `Stop the turns of a key, or of all keys of a durable kind, until "kinds resume".
Nothing is lost: messages, results, reminders and activities wait, and requests
fail without an effect. Attempts of activities that are running go on.`,
		RunE: a.settingPause(o, client.Durable.Pause, client.Durable.PauseKey, func(set *client.PauseSet) string {
			if !set.Changed {
				return "was paused already"
			}
			return "is paused"
		}),
	}
}

func (a kindCommands) resume(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "resume NAME [KEY]", Short: "Let a paused key or kind go on", Args: cobra.RangeArgs(1, 2),
		Long: `Let a paused key or kind go on with the work that has waited. Resuming a kind
leaves the keys paused that were paused one by one; "kinds paused" lists them.`,
		RunE: a.settingPause(o, client.Durable.Resume, client.Durable.ResumeKey, func(set *client.PauseSet) string {
			switch {
			case set.Paused:
				return "stays paused until its whole kind is resumed"
			case !set.Changed:
				return "was not paused"
			}
			return "is resumed"
		}),
	}
}

func (a kindCommands) settingPause(o *command.Connection,
	ofKind func(client.Durable, context.Context) (*client.PauseSet, error),
	ofKey func(client.Durable, context.Context, string) (*client.PauseSet, error),
	describe func(*client.PauseSet) string,
) func(*cobra.Command, []string) error {
	return o.Asking(func(ctx context.Context, c *client.Client, args []string) (err error) {
		var set *client.PauseSet
		if len(args) == 1 {
			set, err = ofKind(c.Durable(args[0]), ctx)
		} else {
			set, err = ofKey(c.Durable(args[0]), ctx, args[1])
		}
		if err != nil {
			return err
		}
		return a.Print(set, func(b *bytes.Buffer) { fmt.Fprintln(b, subjectOf(args), describe(set)) })
	})
}

func (a kindCommands) paused(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "paused NAME", Short: "List the keys of a durable kind that are paused one by one", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.Pause](0)
			for p.needsPage() {
				page, err := c.Durable(args[0]).Pauses(ctx, p.last.Key, p.pageSize())
				if err != nil {
					return err
				}
				p.add(page.Pauses, page.More)
			}
			all := client.Pauses{Pauses: p.rows}
			stats, lacks := c.Durable(args[0]).Stats(ctx) // they say whether the whole kind is paused
			if lacks == nil {
				lacks = lacksPartitions(args[0], stats.Unanswered)
			}
			return printPartial(a.Program, all, lacks, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"KEY", "SINCE", "BY"}}
				for _, p := range all.Pauses {
					t.Row(p.Key, p.Since.Format(time.RFC3339), pausedBy(p))
				}
				t.Write(b, a.Color)
				if stats != nil {
					stats.Paused.Keys = 0 // they are in the table
					writePaused(b, args[0], &stats.Paused)
				}
			})
		}),
	}
}

func pausedBy(p client.Pause) string {
	if p.ForPurge {
		return "a purge"
	}
	return "an operator"
}

// describedKind is the output of "kinds describe". Paused is nil if that is unknown, or the kind is not durable.
type describedKind struct {
	*client.Kind
	Paused *client.KindPaused `json:"paused,omitempty"`
}

// pauseTimeout is for how long "kinds describe" waits for the partitions. It must also work if they are down.
const pauseTimeout = 4 * time.Second

func withPauses(ctx context.Context, c *client.Client, kind *client.Kind) describedKind {
	out := describedKind{Kind: kind}
	if kind.Type == "durable" {
		ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
		defer cancel()
		if stats, err := c.Durable(kind.Name).Stats(ctx); err == nil {
			out.Paused = &stats.Paused
		}
	}
	return out
}

// writePaused writes nothing if nothing is paused. p may be nil.
func writePaused(b *bytes.Buffer, name string, p *client.KindPaused) {
	if p == nil {
		return
	}
	if p.Since != nil {
		fmt.Fprintf(b, "\nThe kind is paused in %s, since %s: lift that with \"rivven-node kinds resume %s\".\n", plural.Of(p.Partitions, "partition"), p.Since.Format(time.RFC3339), name)
	}
	if p.Keys > 0 {
		fmt.Fprintf(b, "\nThe kind has %s: see \"rivven-node kinds paused %s\".\n", plural.Of(int(p.Keys), "paused key"), name)
	}
}

func (a kindCommands) purge(o *command.Connection) *cobra.Command {
	var options client.PurgeOptions
	var all bool
	c := &cobra.Command{
		Use: "purge NAME [KEY]", Short: "Remove all pending work of a key or a durable kind for good", Args: cobra.RangeArgs(1, 2),
		Long: `Remove all pending work of a key for good, or with --all that of a whole kind:
messages, activities, reminders, dead letters, unanswered calls and deferred
requests, and the messages that are on their way to it. States and items stay.

The purged keys are not told. Other keys that have called them receive a
Failure, and deferred requests are rejected. The keys are paused while the
command runs, and stay so if it is interrupted.

It exits with 5 if it had to leave work: that of keys which transactions have
locked, or messages from kinds that don't answer.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) (err error) {
			if all != (len(args) == 1) {
				return command.Usage("give either a key, or --all for the whole kind")
			}
			progress := a.progress("record")
			defer progress.end()
			options.Progress = func(p client.Purged) { progress.add(totalOf(p) - progress.count) }
			var purged client.Purged
			if all {
				purged, err = c.Durable(args[0]).Purge(ctx, options)
			} else {
				purged, err = c.Durable(args[0]).PurgeKey(ctx, args[1], options)
			}
			progress.end()
			if purged.Paused && err != nil || errors.Is(err, client.CodeUnknownOutcome) || errors.Is(err, client.CodeUnavailable) {
				return fmt.Errorf("%w\n%s before that; %s may be paused now, so repeat the purge or resume it", err, removedBy(purged), subjectOf(args))
			} else if err != nil {
				return err
			}
			return printPartial(a.Program, purged, leftByPurge(args[0], purged), func(b *bytes.Buffer) { writePurged(b, subjectOf(args), purged) })
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "purge all keys of the kind")
	c.Flags().BoolVar(&options.KeepReminders, "keep-reminders", false, "leave the reminders")
	return c
}

func totalOf(p client.Purged) (total int) {
	for _, count := range p.Removed {
		total += int(count)
	}
	return total
}

func removedBy(p client.Purged) string {
	if len(p.Removed) == 0 {
		return "nothing removed"
	}
	var parts []string
	for _, place := range slices.Sorted(maps.Keys(p.Removed)) {
		parts = append(parts, fmt.Sprintf("%s %d", command.Escape(string(place)), p.Removed[place]))
	}
	return fmt.Sprintf("%d removed (%s)", totalOf(p), strings.Join(parts, ", "))
}

// leftByPurge returns nil if the purge is complete.
func leftByPurge(kind string, p client.Purged) error {
	switch {
	case len(p.Locked) > 0:
		return unavailable(`the purge is incomplete: repeat it when "rivven-node kinds locks %s" no longer lists these keys`, kind)
	case len(p.Unreached) > 0:
		return unavailable(`the purge is incomplete: see "rivven-node status", and repeat it when all kinds deliver their messages`)
	}
	return nil
}

func writePurged(b *bytes.Buffer, subject string, p client.Purged) {
	state := "purged"
	if len(p.Locked)+len(p.Unreached) > 0 {
		state = "partly purged"
	}
	fmt.Fprintf(b, "%s is %s: %s\n", subject, state, removedBy(p))
	for _, key := range p.Locked {
		fmt.Fprintf(b, "key %q keeps its work, because a transaction has locked it\n", key)
	}
	for _, kind := range p.Unreached {
		fmt.Fprintf(b, "messages from kind %s may still arrive, because a partition of it doesn't answer or deliver\n", command.Escape(kind))
	}
	if p.Paused {
		b.WriteString("it stays paused until you resume it\n")
	}
}
