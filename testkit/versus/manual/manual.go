// Package manual measures the tables of docs/performance.md, and writes them into that page.
package manual

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// Main is the command "manual". It changes the page only if every table could be measured.
func Main(ctx context.Context, args []string, progress io.Writer) error {
	flags := flag.NewFlagSet("versus manual", flag.ExitOnError)
	path := flags.String("page", "../../docs/performance.md", "the page to write")
	keep := flags.String("keep", "", "a folder that keeps each finished table, so that an interrupted run can go on")
	only := flags.String("only", "", "measure and write only the tables with these names or of these suites, separated by commas")
	further := flags.String("flags", "", "further flags for the suites, which the page then shows in each table's command")
	_ = flags.Parse(args) // it exits
	if flags.NArg() > 0 {
		return fmt.Errorf("manual takes no argument such as %q", flags.Arg(0))
	}
	all := slices.Clone(tables)
	for i := range all {
		all[i].command = strings.TrimSpace(all[i].command + " " + *further)
	}
	chosen, err := choose(all, *only)
	if err != nil {
		return err
	}
	if *keep != "" {
		if err := os.MkdirAll(*keep, 0o750); err != nil {
			return err
		}
	}
	measured := map[string][]runner.Row{}
	for _, t := range chosen {
		rows, err := t.measure(ctx, *keep, progress)
		if err != nil {
			return fmt.Errorf("measuring the table %s: %w", t.name, err)
		}
		measured[t.name] = rows
	}
	old, err := os.ReadFile(*path)
	if err != nil {
		return err
	}
	page, err := rewrite(string(old), all, measured, runner.Machine())
	if err != nil {
		return fmt.Errorf("%s: %w", *path, err)
	}
	if !strings.Contains(page, runner.Machine()) {
		_, _ = fmt.Fprintln(progress, "The page names another machine. Add that these tables were measured on", runner.Machine())
	}
	return os.WriteFile(*path, []byte(page), 0o600)
}

// choose returns the tables for a list of names and suites, or all for an empty list.
func choose(tables []table, list string) (chosen []table, _ error) {
	if list == "" {
		return tables, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		before := len(chosen)
		for _, t := range tables {
			if t.name == name || strings.Fields(t.command)[0] == name {
				chosen = append(chosen, t)
			}
		}
		if len(chosen) == before {
			return nil, fmt.Errorf("the page has no table or suite %q", name)
		}
	}
	return chosen, nil
}

func (t table) measure(ctx context.Context, keep string, progress io.Writer) ([]runner.Row, error) {
	kept := filepath.Join(keep, t.name+".json")
	if lines, err := os.ReadFile(kept); keep != "" && err == nil {
		return parseRows(lines)
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, t.arguments()...)
	cmd.Stderr, cmd.Cancel = progress, func() error { return cmd.Process.Signal(os.Interrupt) }
	lines, err := cmd.Output()
	if err == nil && keep != "" {
		err = os.WriteFile(kept, lines, 0o600)
	}
	if err != nil {
		return nil, err
	}
	return parseRows(lines)
}

func (t table) arguments() []string {
	var cases, systems []string
	for _, l := range t.lines {
		cases = append(cases, l.name)
	}
	for _, c := range t.columns {
		systems = append(systems, c.system)
	}
	return slices.Concat(strings.Fields(t.command), []string{"-o", "json", "--case", strings.Join(cases, ","), "--system", strings.Join(systems, ",")})
}

func parseRows(lines []byte) (rows []runner.Row, _ error) {
	for line := range bytes.Lines(lines) {
		var r runner.Row
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, err
		}
		rows = append(rows, r)
	}
	return rows, nil
}
