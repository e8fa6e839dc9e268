package offline

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

type recoverCommands struct{ program }

func (a recoverCommands) command() *cobra.Command {
	c := command.Group("recover", "Recover a cluster that permanently lost a majority of its nodes", a.export(), a.plan(), a.apply(), a.reset(), a.skip())
	c.Long = `Recover a cluster that permanently lost a majority of its nodes. If a majority can still be started, start it instead.

 1. Stop the remaining nodes, and choose one to begin the new cluster. On each
    of the others, run "recover export nodeN.export --config FILE", and copy
    the file to the chosen node.
 2. There, run "recover plan --config FILE --from nodeN.export,… --out plan.json".
    It takes each group from the node that has most of it, and names the
    partitions that no node has.
 3. Run "recover apply --config FILE --plan plan.json". The node becomes the
    first one of a new cluster, and its old data is archived. Partitions that no
    node has need --accept-loss, and groups whose replicas all have a problem
    need --without-groups GROUP. The group meta can't be left out.
 4. Start it. On each of the others, run "recover reset --config FILE", and then
    start it. It archives the node's old state and keeps its certificates, so
    that the node joins the new cluster.
 5. If partitions are missing, see "repair plan".

Acknowledged writes may be lost if none of the remaining nodes has them.`
	return c
}

func (a recoverCommands) survivor(cfg config.Config) recovery.Survivor {
	return recovery.Survivor{DataDir: cfg.DataDir, NodeID: cfg.ID, Now: time.Now(), Progress: a.progress()}
}

func (a recoverCommands) progress() func(recovery.Progress) {
	report := a.Progress()
	return func(p recovery.Progress) { report("%s, %.1f MiB read", p.Step, float64(p.Bytes)/(1<<20)) }
}

func (a recoverCommands) plan() *cobra.Command {
	var file, out string
	var compare, from []string
	c := &cobra.Command{
		Use: "plan --config CONFIG", Short: "Step 2: show what can be recovered from a stopped node and the exports of the others", Args: cobra.NoArgs,
		RunE: withConfig(&file, func(cfg config.Config, _ []string) error {
			plan, err := a.survivor(cfg).MakePlan(from)
			if err != nil {
				return err
			}
			if out != "" {
				if err := writePlan(out, plan); err != nil {
					return err
				}
			}
			behind, err := compared(plan, compare)
			if err != nil {
				return err
			}
			if err := a.Print(plan, func(b *bytes.Buffer) { a.planTable(b, plan, out) }); err != nil {
				return err
			}
			return behind
		}),
	}
	configFlag(c, &file)
	c.Flags().StringVar(&out, "out", "", "file for the plan, which apply asks for")
	c.Flags().StringSliceVar(&from, "from", nil, "what recover export wrote on the other nodes that are left")
	c.Flags().StringSliceVar(&compare, "compare", nil, "plans of the other nodes that are left; fails where one of them has more")
	return c
}

func writePlan(path string, plan *recovery.Plan) error {
	return command.CreateFile(path, func(f *os.File) error { return plan.Write(f) })
}

func readPlan(path string) (*recovery.Plan, error) {
	f, err := os.Open(path) //nolint:gosec // a path of the operator's own
	if err != nil {
		return nil, command.Usage("%w", err)
	}
	plan, err := recovery.ReadPlan(f)
	return plan, errors.Join(err, f.Close())
}

// compared says, in behind, where other surviving nodes have more.
func compared(plan *recovery.Plan, paths []string) (behind, err error) {
	var faults []error
	for _, path := range paths {
		other, err := readPlan(path)
		if err != nil {
			return nil, err
		}
		if err := plan.CheckMostComplete(other); err != nil {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...), nil
}

// unacceptedLoss returns the missing partitions that the operator has not left out by name.
func unacceptedLoss(plan *recovery.Plan, withoutGroups []string) []string {
	if plan.Selection == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(plan.Selection.Missing), func(g string) bool { return slices.Contains(withoutGroups, g) })
}

func (a recoverCommands) planTable(b *bytes.Buffer, p *recovery.Plan, out string) {
	a.replicaTable(b, p, p.Selection.Groups)
	writeGaps(b, "the new cluster", p.Selection.Gaps)
	if incomplete := p.Selection.Incomplete; len(incomplete) > 0 {
		fmt.Fprintf(b, "missing because their replicas have only a part of their keys, which a split was copying: %s\n", groupList(incomplete))
	}
	for _, d := range p.Selection.Derived {
		if d.From == "" {
			fmt.Fprintf(b, "%s was being split off: its split begins again, and nothing is lost\n", groupList([]string{d.Group}))
		} else {
			fmt.Fprintf(b, "because of a split, %s comes from %s on node %d, up to index %d; later writes may be lost\n",
				groupList([]string{d.Group}), groupList([]string{d.From}), d.NodeID, d.LastIndex)
		}
	}
	if unused := p.Selection.Unused; len(unused) > 0 {
		fmt.Fprintf(b, "left out, because the metadata don't name them: %s\n", groupList(unused))
	}
	if len(p.Selection.Exports) == 0 {
		b.WriteString("the plan uses only this node: if others are left, pass their exports with --from\n")
	}
	b.WriteString(saved.ConsumersWarning)
	if out != "" {
		fmt.Fprintf(b, "nothing has changed yet; next: recover apply --plan %s\n", out)
	}
}

func (a recoverCommands) replicaTable(b *bytes.Buffer, p *recovery.Plan, groups []recovery.SelectedGroup) {
	fmt.Fprintf(b, "node %d of cluster %s\n\n", p.NodeID, p.ClusterID)
	t := command.Table{Header: []string{"GROUP", "LAST TERM", "LAST INDEX", "COMMIT", "SNAPSHOT", "ENTRIES", "VOTERS", "FROM NODE", "PROBLEM"}}
	for _, g := range groups {
		t.Row(g.Group, g.LastTerm, g.LastIndex, g.Commit, g.Snapshot, g.Entries, nodeList(g.LastVoters()), g.NodeID, command.Cell{Text: g.Problem, Color: command.Red})
	}
	t.Write(b, a.Color)
	b.WriteByte('\n')
}

func (a recoverCommands) apply() *cobra.Command {
	var file, planFile string
	var compare []string
	var acceptLoss bool
	var withoutGroups []string
	c := &cobra.Command{
		Use: "apply --config CONFIG --plan PLAN", Short: "Step 3: make the node the first one of a new cluster, and archive its old data", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			plan, err := readPlan(planFile)
			if err != nil {
				return err
			}
			behind, err := compared(plan, compare)
			if err != nil {
				return err
			}
			if behind != nil && !acceptLoss {
				return fmt.Errorf("%w: make a plan --from that node's export, or say --accept-loss", behind)
			}
			if lost := unacceptedLoss(plan, withoutGroups); len(lost) > 0 && !acceptLoss {
				return fmt.Errorf("no node of the plan has the groups %s: make a plan --from the exports of all nodes that are left, or say --accept-loss", groupList(lost))
			}
			target, err := targetOf(file)
			if err != nil {
				return err
			}
			target.WithoutGroups, target.Progress = withoutGroups, a.progress()
			created, err := plan.Apply(target)
			if errors.Is(err, recovery.ErrUnusable) {
				return fmt.Errorf("%w (--without-groups GROUP)", err)
			}
			if err != nil {
				return err
			}
			return a.printNewCluster(created, target, saved.ConsumersWarning)
		},
	}
	configFlag(c, &file)
	c.Flags().StringVar(&planFile, "plan", "", "what recover plan wrote")
	c.Flags().StringSliceVar(&compare, "compare", nil, "plans of the other nodes that are left; refuses where one of them has more")
	c.Flags().BoolVar(&acceptLoss, "accept-loss", false, "go on although another node has more, or partitions are missing")
	c.Flags().StringSliceVar(&withoutGroups, "without-groups", nil, "groups with a problem that the new cluster begins without; their data stays in the archive")
	command.Must(c.MarkFlagRequired("plan"))
	return c
}

func (a recoverCommands) skip() *cobra.Command {
	var file, groupName string
	var index uint64
	c := &cobra.Command{
		Use: "skip --config CONFIG --group GROUP --index INDEX", Short: "Take one command out of a group's log, at which all its replicas halt", Args: cobra.NoArgs,
		Long: `Take one command out of a group's log. Only for a group that halted on all its replicas: raft status names the index.

Where a newer version wrote the command, run that version instead. Otherwise stop the nodes that have a replica of the group, run this on each of
them with the same group and index, and start them. A node that is left out halts again. The command has no effect; everything else is kept.`,
		RunE: withConfig(&file, func(cfg config.Config, _ []string) error {
			skipped, err := recovery.Skip(cfg.DataDir, cfg.ID, groupName, index, time.Now())
			if err != nil {
				return err
			}
			return a.Print(skipped, func(b *bytes.Buffer) {
				if skipped.Bytes == 0 {
					fmt.Fprintf(b, "entry %d of group %s on node %d was empty already\n", index, groupName, cfg.ID)
					return
				}
				fmt.Fprintf(b, "entry %d of group %s is empty on node %d now, it was a command of type %s\n", index, groupName, cfg.ID, skipped.Command)
				b.WriteString("do the same on all nodes that have the group, then start them\n")
			})
		}),
	}
	configFlag(c, &file)
	c.Flags().StringVar(&groupName, "group", "", "group that halted, as raft status names it")
	c.Flags().Uint64Var(&index, "index", 0, "index of the command, as the reason of the halt names it")
	command.Must(c.MarkFlagRequired("group"))
	command.Must(c.MarkFlagRequired("index"))
	return c
}

// withConfig runs a command with the configuration that its configFlag names.
func withConfig(file *string, run func(cfg config.Config, args []string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		cfg, err := config.Load(*file)
		if err != nil {
			return command.Usage("%w", err)
		}
		return run(cfg, args)
	}
}
