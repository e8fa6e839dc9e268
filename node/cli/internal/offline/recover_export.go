package offline

import (
	"bytes"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

func (a recoverCommands) export() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use: "export FILE --config CONFIG", Short: "Step 1: write the replicas of a stopped node to a file, for a recovery on another node", Args: cobra.ExactArgs(1),
		RunE: withConfig(&file, func(cfg config.Config, args []string) error {
			var plan *recovery.Plan
			if err := command.CreateFile(args[0], func(f *os.File) (err error) {
				plan, err = a.survivor(cfg).Export(f)
				return err
			}); err != nil {
				return err
			}
			return a.Print(plan, func(b *bytes.Buffer) {
				groups := make([]recovery.SelectedGroup, len(plan.Groups))
				for i, g := range plan.Groups {
					groups[i] = recovery.SelectedGroup{NodeID: plan.NodeID, GroupPlan: g}
				}
				a.replicaTable(b, plan, groups)
				fmt.Fprintf(b, "copy %s to the node that will begin the new cluster, and pass it to \"recover plan --from\" there\n", args[0])
			})
		}),
	}
	configFlag(c, &file)
	return c
}
