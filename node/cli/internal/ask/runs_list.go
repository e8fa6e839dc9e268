package ask

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

var phases = []string{"running", "parked", "completed", "failed", "cancelled", "killed", "erased"}

// runList collects the runs that its flags select, until it is full.
type runList struct {
	Runs []run `json:"runs"`
	More bool  `json:"more"`

	runFilter
}

// runFilter contains the flags that select runs, for a list or a plan.
type runFilter struct {
	phase         string
	attributes    []string // NAME=VALUE
	since, before timeFlag
	oldestFirst   bool
	limit         uint32
}

func (a runCommands) list(o *command.Connection) *cobra.Command {
	l := runList{Runs: []run{}}
	c := &cobra.Command{
		Use: "list WORKFLOW [PREFIX]", Short: "List runs by phase, time and attributes, the newest first", Args: cobra.RangeArgs(1, 2),
		Long: `List runs by phase, time and attributes, the newest first. With a PREFIX it reads
all runs whose ids begin with that instead, and lists them by id.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			err := l.check(len(args) > 1)
			switch {
			case err != nil:
			case len(args) > 1:
				_, err = c.Durable(args[0]).Export(ctx, &l, args[1])
			default:
				err = l.query(ctx, c.Durable(args[0]))
			}
			if err != nil && !l.More {
				return err
			}
			return a.Print(l, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"ID", "PHASE", "VERSION", "STEPS", "STARTED", "ATTRIBUTES", "PROBLEM"}}
				for _, r := range l.Runs {
					t.Row(r.ID, r.Phase, r.Version, r.Steps, r.Started.Format(time.RFC3339), cmp.Or(r.attributes(), "-"), cmp.Or(r.remarks(), "-"))
				}
				if t.Write(b, a.Color); l.More {
					b.WriteString("more runs follow: use --limit 0 for all\n")
				}
			})
		}),
	}
	l.addFlags(c.Flags())
	limitFlag(a.Program, c, &l.limit, "runs")
	return c
}

// addFlags adds all flags but --limit, whose default depends on the command.
func (l *runFilter) addFlags(f *pflag.FlagSet) {
	f.StringVar(&l.phase, "phase", "", "only the runs that are running, parked, completed, failed,\ncancelled, killed or erased")
	f.StringArrayVar(&l.attributes, "attribute", nil, "only those with this NAME=VALUE; can be repeated")
	f.Var(&l.since, "since", "only those that started at this time or later: as in\nRFC 3339, or how long ago, such as 2h")
	f.Var(&l.before, "before", "only those that started before this time")
	f.BoolVar(&l.oldestFirst, "oldest-first", false, "begin with the oldest run")
}

func (l *runFilter) check(byID bool) error {
	if l.phase != "" && !slices.Contains(phases, l.phase) {
		return command.Usage("--phase is %q, want one of %s", l.phase, strings.Join(phases, ", "))
	}
	for _, attribute := range l.attributes {
		if name, value, _ := strings.Cut(attribute, "="); name == "" || value == "" {
			return command.Usage("--attribute is %q, want NAME=VALUE", attribute)
		}
	}
	if byID && l.oldestFirst {
		return command.Usage("--oldest-first doesn't go with a PREFIX, which lists the runs by id")
	}
	return nil
}

// indexQuery chooses one of the indexes that package workflow declares.
func (l *runFilter) indexQuery() (string, client.IndexQuery) {
	index, q := "started", client.IndexQuery{AtLeast: l.since.bound(), Below: l.before.bound(), Descending: !l.oldestFirst}
	switch {
	case len(l.attributes) > 0:
		name, value, _ := strings.Cut(l.attributes[0], "=")
		index, q.Equal = "attribute", []string{strconv.Quote(name), strconv.Quote(value)}
	case l.phase != "":
		index, q.Equal = "phase", []string{l.phase}
	}
	return index, q
}

func (l *runList) query(ctx context.Context, kind client.Durable) error {
	index, q := l.indexQuery()
	q.Limit = min(rowsLeft(l.limit, 0)+1, pageRows)
	for more := true; more; more = q.After != "" {
		page, err := queryWorkflow(ctx, kind, index, q)
		if err != nil {
			return err
		}
		for _, entry := range page.Entries {
			if err := l.add(entry.Key, entry.State); err != nil {
				return err
			}
		}
		q.After, q.Limit = page.Next, pageRows
	}
	return nil
}

// Write takes a page of an export.
func (l *runList) Write(page []byte) (int, error) {
	for text := range bytes.Lines(page) {
		var line struct {
			Key   string
			State *client.Payload
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return 0, err
		}
		if err := l.add(line.Key, line.State); err != nil {
			return 0, err
		}
	}
	return len(page), nil
}

// add returns an error, and sets More, for a run beyond the limit.
func (l *runList) add(id string, state *client.Payload) error {
	r, err := runIn(id, state)
	switch {
	case err != nil:
		return err
	case !l.selects(r):
	case rowsLeft(l.limit, len(l.Runs)) == 0:
		l.More = true
		return errors.New("the list is full")
	default:
		l.Runs = append(l.Runs, r)
	}
	return nil
}

// runIn returns a run without a phase if the key has no state.
func runIn(id string, state *client.Payload) (run, error) {
	if state == nil || len(state.Value) == 0 {
		return run{}, nil
	}
	r, err := storedRun(state.Value)
	if err != nil {
		return run{}, fmt.Errorf("the kind is no workflow: key %.100q: %w", id, err)
	}
	r.ID = id
	return r, nil
}

func storedRun(state []byte) (run, error) {
	var s struct {
		run
		Signalled                map[string]int `json:"UnreadSignals"`
		NotUndone                *runError
		CancelledBefore, GivenUp bool
	}
	err := json.Unmarshal(state, &s)
	s.Cancelled, s.UnreadSignals, s.CompensationError, s.givenUp = s.Cancelled || s.CancelledBefore, s.Signalled, s.NotUndone, s.GivenUp
	return s.run, err
}

// remarks says what the phase of a run doesn't.
func (r run) remarks() string {
	var all []string
	if r.Problem != "" {
		all = append(all, r.Problem)
	}
	switch {
	case r.givenUp:
		all = append(all, "a failed compensation was given up")
	case r.CompensationError != nil:
		all = append(all, "a compensation has failed")
	case r.Cancelled && (!r.hasEnded() || r.Phase == "completed"):
		all = append(all, "was asked to end")
	}
	if len(r.UnreadSignals) > 0 {
		all = append(all, "unread signals: "+r.unread())
	}
	return strings.Join(all, "; ")
}

func (l *runFilter) selects(r run) bool {
	lacks := func(attribute string) bool {
		name, value, _ := strings.Cut(attribute, "=")
		return r.Attributes[name] != value
	}
	return slices.Contains(phases, r.Phase) && (l.phase == "" || r.Phase == l.phase) && !slices.ContainsFunc(l.attributes, lacks) &&
		l.selectsStart(r.Started)
}

func (l *runFilter) selectsStart(at time.Time) bool {
	return !at.Before(l.since.at) && (l.before.at.IsZero() || at.Before(l.before.at))
}

func (r run) attributes() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(r.Attributes)) {
		all = append(all, name+"="+r.Attributes[name])
	}
	return strings.Join(all, ", ")
}

// timeFlag is a time, which may be given as how long ago it was.
type timeFlag struct{ at time.Time }

func (*timeFlag) Type() string { return "time" }

func (f *timeFlag) String() string { return strings.Join(f.bound(), "") }

func (f *timeFlag) Set(text string) (err error) {
	f.at, err = spelling.LocalTime(text, time.Now())
	return err
}

// bound returns the values for a query of an index.
func (f *timeFlag) bound() []string {
	if f.at.IsZero() {
		return nil
	}
	return []string{f.at.UTC().Format(time.RFC3339Nano)}
}
