package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (a topicCommands) elect(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "elect NAME [PARTITION]", Short: "Choose the leader of a partition", ValidArgsFunction: o.CompleteTopics,
		Long: `Make an in-sync replica the preferred leader of a partition. The present leader
then hands over to it. Without --node the cluster chooses again.

An offline partition waits for one of its in-sync replicas. If none will return,
--accept-loss lets it go on with the data of --node, or else with the running
replica whose log ends highest. Acknowledged writes that this node lacks are
lost for good, even if the other replicas return later. Add --dry-run to see the
copies and the choice first. Without PARTITION, the loss is accepted for all
offline partitions of the topic. With --all in place of NAME, it is accepted for
all topics, as a restore needs. That is refused until all nodes have joined.

In a compacted topic, a copy that had not caught up can also lack old keys.`,
	}
	var election client.ElectLeader
	c.Flags().Uint64Var(&election.Node, "node", 0, "id of the node that should lead")
	c.Flags().BoolVar(&election.AcceptLoss, "accept-loss", false, uncleanHelp)
	dryRun := c.Flags().Bool("dry-run", false, "show what --accept-loss would choose, and change\nnothing")
	all := c.Flags().Bool("all", false, "with --accept-loss: all offline partitions of\nall topics")
	c.Args = func(c *cobra.Command, args []string) error {
		if *all {
			return nil
		}
		return cobra.RangeArgs(1, 2)(c, args)
	}
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		switch {
		case *dryRun && !election.AcceptLoss:
			return command.Usage("--dry-run shows what --accept-loss would do: give both")
		case *all && (len(args) > 0 || !election.AcceptLoss || election.Node != 0):
			return command.Usage("--all needs --accept-loss, and takes neither a topic nor --node")
		case *all:
			return a.acceptAllLosses(ctx, c, *dryRun)
		case len(args) == 1 && (!election.AcceptLoss || election.Node != 0):
			return command.Usage("PARTITION is missing: only --accept-loss without --node takes a whole topic")
		}
		partitions, err := chosenPartitions(ctx, c, args)
		if err != nil {
			return err
		}
		hidden := func(p client.Partition) bool {
			_, chosen := slices.BinarySearch(partitions, p.Partition)
			return !chosen
		}
		if election.AcceptLoss {
			if t, err := c.Topic(ctx, args[0]); err == nil { // otherwise the election reports the error
				a.warnOfOldKeys(*t)
			}
		}
		if *dryRun {
			return a.showCopies(ctx, c, args[0], election.Node, hidden)
		}
		for i, partition := range partitions {
			if err := c.ElectLeader(ctx, args[0], partition, election); err != nil && i > 0 {
				return fmt.Errorf("the loss is accepted for %d of %d partitions, so repeat the command for the others: %w", i, len(partitions), err)
			} else if err != nil {
				return err
			}
		}
		return a.showChanged(ctx, c, args[0], hidden)
	})
	return c
}

// chosenPartitions returns the partition that follows the topic's name in args, or else all that are offline, in ascending order.
func chosenPartitions(ctx context.Context, c *client.Client, args []string) (partitions []uint32, _ error) {
	if len(args) == 2 {
		partition, err := parsePartition(args[1])
		return []uint32{partition}, err
	}
	t, err := c.Topic(ctx, args[0])
	if err != nil {
		return nil, err
	}
	for i := range t.Partitions {
		if p := &t.Partitions[i]; isOffline(p) {
			partitions = append(partitions, p.Partition)
		}
	}
	if len(partitions) == 0 {
		return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("no partition of topic %q is offline, so there is no loss to accept", t.Name)}
	}
	return partitions, nil
}

func isOffline(p *client.Partition) bool {
	return p.State == string(topic.Offline) || p.State == string(topic.Recovering)
}

// showCopies prints the copies of some partitions, and which of them would go on. named is the node that the operator has chosen, or 0.
func (a topicCommands) showCopies(ctx context.Context, c *client.Client, name string, named uint64, hidden func(client.Partition) bool) error {
	t, err := c.Topic(ctx, name)
	if err != nil {
		return err
	}
	if t.Partitions = slices.DeleteFunc(t.Partitions, hidden); len(t.Partitions) == 0 {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("topic %q has no such partition", name)}
	}
	return a.Print(t, func(b *bytes.Buffer) {
		table := command.Table{Header: []string{"TOPIC", "PARTITION", "NODE", "EPOCH", "OFFSET", "CHOICE"}}
		offline := 0
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if isOffline(p) {
				offline++
			}
			addCopies(&table, t.Name, p, named)
		}
		table.Write(b, a.Color)
		fmt.Fprintf(b, "\noffline: %s; nothing was changed\n", plural.Of(offline, "partition"))
	})
}

// addCopies adds a row for each node that stores a partition, or would go on with it.
func addCopies(table *command.Table, name string, p *client.Partition, named uint64) {
	choice := p.BestCopy
	if isHeld := func(c client.ReplicaCopy) bool { return c.Node == named && c.Held }; named != 0 && (isOffline(p) || slices.ContainsFunc(p.Copies, isHeld)) {
		choice = named
	}
	nodes := slices.Concat(p.Replicas, []uint64{choice})
	for _, c := range p.Copies {
		nodes = append(nodes, c.Node)
	}
	slices.Sort(nodes)
	for _, node := range slices.DeleteFunc(slices.Compact(nodes), func(node uint64) bool { return node == 0 }) {
		epoch, offset, verdict := "unknown", "unknown", "-"
		if i := slices.IndexFunc(p.Copies, func(c client.ReplicaCopy) bool { return c.Node == node }); i >= 0 {
			epoch, offset = fmt.Sprint(p.Copies[i].Epoch), fmt.Sprint(p.Copies[i].Offset)
		}
		switch {
		case node == choice && offset == "unknown":
			verdict = "would go on, but may have no data"
		case node == choice:
			verdict = "would go on"
		case node == p.Leader:
			verdict = "leads"
		}
		table.Row(name, p.Partition, node, epoch, offset, verdict)
	}
}
