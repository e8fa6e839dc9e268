package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a runCommands) rewind(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "rewind WORKFLOW ID --to ACTIVITY", Short: "Take a run back to an activity, and run that again", Args: cobra.ExactArgs(2),
		Long: `Take a run back to before the last outcome of an activity, and run that again.

The run discards its later steps. Name each activity and call among them with
--may-repeat. By that you declare that its effect may stay, may happen again,
and undoes no step that the run keeps. A refusal names the step in the way.
A step that was compensated can't be kept, and needs --activity-id new.`,
	}
	var r client.Rewind
	f := c.Flags()
	f.StringVar(&r.To, "to", "", "the `ACTIVITY` that runs again")
	f.StringSliceVar(&r.MayRepeat, "may-repeat", nil, "the `NAME` of a later activity or call that may be discarded; can be repeated")
	f.StringVar(&r.ID, "activity-id", "", "same or new: the id under which the activity runs again if it had succeeded or was compensated")
	f.Int64Var(&r.Lifetime, "lifetime", 0, "refuse unless the run still has this lifetime, which --check shows; makes it safe to repeat the command")
	step := f.Int("step", 0, "the number of the activity's step in \"runs show\", if you don't mean the last one")
	onlyCheck := f.Bool("check", false, "show what would happen to one run, and change nothing")
	command.Must(c.MarkFlagRequired("to"))

	mend := func([]string) (client.Mend, error) {
		switch {
		case r.ID != "" && r.ID != "same" && r.ID != "new":
			return client.Mend{}, command.Usage("--activity-id is %q, want same or new", r.ID)
		case *step < 0:
			return client.Mend{}, command.Usage("--step is %d, want 0 or more", *step)
		case f.Changed("step"):
			r.Step = step
		}
		return client.Mend{Action: client.MendRewind, Rewind: r}, nil
	}
	c.RunE = o.Asking(func(ctx context.Context, api *client.Client, args []string) error {
		m, err := mend(nil)
		if err != nil {
			return err
		}
		preview, err := api.PreviewRewind(ctx, args[0], args[1], m.Rewind)
		if err != nil {
			return previewError(args[1], err)
		}
		if *onlyCheck {
			return a.printRewound(fmt.Sprintf("run %q would be rewound", args[1]), preview)
		}
		m.Rewind.Lifetime = preview.Lifetime
		done, err := api.Rewind(ctx, args[0], args[1], m.Rewind)
		if errors.Is(err, client.CodeUnknownOutcome) {
			return fmt.Errorf("%w\nthe rewind may take effect: repeat the command with --lifetime %d, which is refused if it has", err, preview.Lifetime)
		}
		if err != nil {
			return err
		}
		return a.printRewound(fmt.Sprintf("run %q is rewound", args[1]), done)
	})
	return a.withPlan(o, c, planForm{args: cobra.ExactArgs(1), mend: mend, oneRunFlags: []string{"check", "lifetime"}})
}

// shownRewind is the output of "runs rewind" for one run.
type shownRewind struct {
	Step     int         `json:"step"`
	Name     string      `json:"name"`
	Outcome  string      `json:"outcome"`
	KeepsID  bool        `json:"keeps_id"`
	Shed     []shownShed `json:"shed"`
	Signals  int         `json:"signals"`
	Lifetime int64       `json:"lifetime"`
}

type shownShed struct {
	Sort    string `json:"sort"`
	Name    string `json:"name,omitempty"`
	Count   int    `json:"count"`
	KeepsID bool   `json:"keeps_id"`
}

func (s shownShed) String() string {
	text := s.Sort
	if s.Name != "" {
		text += " " + s.Name
	}
	text += " (" + plural.Of(s.Count, "step") + ")"
	switch {
	case s.KeepsID:
		return text + ": a second effect if it comes again with another input"
	case s.Sort == "activity" || s.Sort == "call" || s.Sort == "signal":
		return text + ": a second effect if it comes again"
	}
	return text
}

func (a runCommands) printRewound(heading string, r client.Rewound) error {
	shown := shownRewind{Step: r.Step, Name: r.Name, Outcome: r.Outcome, KeepsID: r.KeepsID, Shed: []shownShed{}, Signals: r.Signals, Lifetime: r.Lifetime}
	var about rows
	about.add(true, "to", "step %d, %s (%s)", r.Step, r.Name, r.Outcome)
	about.add(r.KeepsID, "repeats", "the activity under the same id")
	about.add(!r.KeepsID, "repeats", "the activity under a new id")
	for _, steps := range r.Shed {
		shown.Shed = append(shown.Shed, shownShed(steps))
		about.add(true, "sheds", "%v", shownShed(steps))
	}
	about.add(r.Signals > 0, "keeps", "%s", plural.Of(r.Signals, "later signal"))
	about.add(true, "lifetime", "%d before the rewind", r.Lifetime)
	return a.Print(shown, func(b *bytes.Buffer) { kindCommands(a).writeBlock(b, command.Cell{Text: heading}, about) })
}
