package command

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// mayBeEmpty are the flags for which an empty value means "none", and omits no safeguard.
var mayBeEmpty = []string{"after", "ca", "config", "host", "reason", "token-file", "without-groups"}

// CheckFlags refuses values that a command would take for something else. An empty one usually
// comes from a variable of the shell that is not set.
func CheckFlags(c *cobra.Command) error {
	var faults []error
	c.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), "")
		}
		switch {
		case value == "" && !slices.Contains(mayBeEmpty, f.Name):
			faults = append(faults, Usage("--%s is empty: give a value, or leave the flag out", f.Name))
		case f.Value.Type() == "duration" && strings.HasPrefix(value, "-"):
			faults = append(faults, Usage("--%s is %s, want a time that is not negative", f.Name, value))
		case (f.Name == "out" || f.Name == "data-dir") && strings.HasPrefix(value, "~"):
			if _, err := os.Stat(value); err != nil {
				faults = append(faults, Usage("--%s is %q, and the shell has not expanded \"~\": write the whole path", f.Name, value))
			}
		}
	})
	return errors.Join(faults...)
}

// DecimalFlags makes the flags of a command read 010 as ten, as its arguments do. pflag reads eight.
func DecimalFlags(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains([]string{"int", "uint32", "uint64"}, f.Value.Type()) {
			f.Value = decimal{f.Value}
		}
	})
}

type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		text = strconv.FormatUint(n, 10)
	}
	return d.Value.Set(text)
}
