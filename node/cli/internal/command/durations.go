package command

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// SpellDurations lets all flags of a command and its subcommands that take a duration take days and weeks, too.
func SpellDurations(c *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			f.Value = durationFlag{f.Value}
			if f.DefValue == "0s" { // the help leaves out only this form of zero for a type that it doesn't know
				f.DefValue = "0"
			}
		})
	}
	for _, sub := range c.Commands() {
		SpellDurations(sub)
	}
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	if f.Value.Set(text) == nil { // an app's own flag may know further spellings
		return nil
	}
	d, err := spelling.Duration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}
