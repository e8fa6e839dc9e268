package ask

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/runplan"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// planForm describes the form of a command that makes a plan for many runs.
type planForm struct {
	args cobra.PositionalArgs
	// mend returns the action for the arguments after WORKFLOW.
	mend func(args []string) (client.Mend, error)
	// oneRunFlags names the flags that don't go with a plan.
	oneRunFlags []string
}

// planner makes one plan.
type planner struct {
	runFilter
	file, prefix string
	patience     time.Duration

	api      *client.Client
	requests *runRequests
	header   runplan.Header
	summary  planSummary
}

// withPlan adds --plan and the filters to a command for one run.
func (a runCommands) withPlan(o *command.Connection, c *cobra.Command, form planForm) *cobra.Command {
	var p planner
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	p.addFlags(own)
	own.StringVar(&p.file, "plan", "", "change nothing, and write a plan for many runs to this new `FILE`; \"-\" is the standard output")
	own.StringVar(&p.prefix, "prefix", "", "only the runs whose ids begin with this")
	own.Uint32Var(&p.limit, "limit", 0, "the most runs to select; 0: all")
	addPatienceFlag(own, &p.patience)
	c.Flags().AddFlagSet(own)
	c.Long = cmp.Or(c.Long, c.Short+".") + `

For many runs, leave out the ID, select them as for "runs list", and add --plan.
That shows what would happen, and "runs apply" then carries it out.`

	argsForOne, runForOne := c.Args, c.RunE
	c.Args = func(c *cobra.Command, args []string) error {
		var misplaced error
		plans := own.Changed("plan")
		c.Flags().Visit(func(f *pflag.Flag) {
			if plans && slices.Contains(form.oneRunFlags, f.Name) {
				misplaced = fmt.Errorf("--%s is for one run, and doesn't go with --plan", f.Name)
			} else if !plans && own.Lookup(f.Name) != nil {
				misplaced = fmt.Errorf("--%s is for many runs, and needs --plan FILE", f.Name)
			}
		})
		if !plans {
			return cmp.Or(misplaced, argsForOne(c, args))
		}
		if err := form.args(c, args); err != nil {
			return fmt.Errorf("with --plan the command takes no ID, and %w", err)
		}
		return misplaced
	}
	runForMany := o.Asking(func(ctx context.Context, api *client.Client, args []string) error {
		mend, err := form.mend(args[1:])
		if err := cmp.Or(err, p.check(false)); err != nil {
			return err
		}
		cluster, err := clusterOf(ctx, o)
		if err != nil {
			return err
		}
		p.api = api
		p.header = runplan.Header{ID: rand.Text(), Cluster: cluster, Created: time.Now().UTC().Truncate(time.Second), Workflow: args[0], Mend: p.restrict(mend)}
		return a.makePlan(ctx, &p)
	})
	c.RunE = func(c *cobra.Command, args []string) error {
		if own.Changed("plan") {
			return runForMany(c, args)
		}
		return runForOne(c, args)
	}
	return c
}

// restrict adds the filters that a run can stop matching, so that they are checked again when the plan is applied.
func (p *planner) restrict(m client.Mend) client.Mend {
	m.Phase, m.Attributes = p.phase, map[string]string{}
	for _, attribute := range p.attributes {
		name, value, _ := strings.Cut(attribute, "=")
		m.Attributes[name] = value
	}
	return m
}

func (a runCommands) makePlan(ctx context.Context, p *planner) (err error) {
	p.requests, ctx = a.newRunRequests(ctx, maxRunsAtOnce, p.patience)
	defer p.requests.stop(nil)
	p.summary = planSummary{Plan: p.header.ID, Groups: []planGroup{}}
	report := *a.Program
	if p.file == "-" {
		report.Out, report.Color = a.Err, false
		err = p.write(ctx, dataWriter(a))
	} else {
		err = command.CreateFile(p.file, func(f *os.File) error { return p.write(ctx, f) })
	}
	if err != nil {
		return err
	}
	if p.summary.Failed > 0 {
		err = unavailable("the plan leaves out %s that could not be examined", plural.Of(p.summary.Failed, "run"))
	}
	return cmp.Or(p.summary.print(&report, p.header.Mend.Action), err)
}

// write keeps only one page of runs in memory.
func (p *planner) write(ctx context.Context, out io.Writer) error {
	w, err := runplan.NewWriter(out, p.header)
	if err != nil {
		return err
	}
	index, q := p.indexQuery()
	q.Limit = pageRows
	for more := true; more; more = q.After != "" && !p.summary.More {
		var page *client.IndexEntries
		err := p.requests.repeat(ctx, func() (err error) {
			page, err = queryWorkflow(ctx, p.api.Durable(p.header.Workflow), index, q)
			return err
		})
		if err != nil {
			return err
		}
		q.After = page.Next
		ids, err := p.selectFrom(page.Entries)
		if err != nil {
			return err
		}
		if err := p.examine(ctx, ids, w); err != nil {
			return err
		}
		p.requests.progress("%s examined", plural.Of(p.summary.total(), "run"))
	}
	return w.End()
}

func (p *planner) selectFrom(entries []client.IndexEntry) (ids []string, _ error) {
	for _, entry := range entries {
		r, err := runIn(entry.Key, entry.State)
		switch {
		case err != nil:
			return nil, err
		case !p.selects(r) || !strings.HasPrefix(r.ID, p.prefix):
		case rowsLeft(p.limit, p.summary.total()+len(ids)) == 0:
			p.summary.More = true
		default:
			ids = append(ids, r.ID)
		}
	}
	return ids, nil
}

// examine asks the runs what would happen, and writes their lines in the order of ids.
func (p *planner) examine(ctx context.Context, ids []string, w *runplan.Writer) error {
	previews, failures := make([]client.MendPreview, len(ids)), make([]*client.Error, len(ids))
	for i, id := range ids {
		p.requests.start(ctx, func() (err error) {
			previews[i], err = p.api.PreviewMend(ctx, p.header.Workflow, id, p.header.Mend)
			return previewError(id, err)
		}, func(failure *client.Error) { failures[i] = failure })
	}
	if err := p.requests.wait(ctx); err != nil {
		return err
	}
	for i, preview := range previews {
		if failure := failures[i]; failure != nil {
			preview = client.MendPreview{Summary: "the run could not be examined", Reason: reasonOf(failure), Text: failure.Message}
			p.summary.Failed++
		} else if preview.Guard != "" && !p.selectsStart(preview.Started) {
			preview = client.MendPreview{Summary: "a later run has taken the id", Reason: "gone"}
		}
		p.summary.add(ids[i], preview)
		if err := w.Add(runplan.Line{Run: ids[i], Guard: preview.Guard, Reason: preview.Reason, Text: cmp.Or(preview.Text, preview.Summary)}); err != nil {
			return err
		}
	}
	return nil
}
