package ask

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// writeTopicSummary writes a row for each topic that a summary lists, and the totals if it leaves some out.
func writeTopicSummary(b *bytes.Buffer, s *client.Status, color bool) {
	summary := s.TopicSummary
	if summary == nil || summary.Topics == 0 {
		return
	}
	table := command.Table{Header: []string{"TOPIC", "PARTITIONS", "STATES"}}
	for _, t := range summary.Listed {
		states := command.Cell{Text: "untracked"}
		if t.Tracked {
			states = partitionsCell(t.States)
		}
		table.Row(t.Name, t.Partitions, states)
	}
	b.WriteByte('\n')
	table.Write(b, color)
	if more := summary.Topics - len(summary.Listed); more > 0 {
		fmt.Fprintf(b, "and %d more; %s have %s", more, plural.Of(summary.Topics, "topic"), plural.Of(summary.Partitions, "partition"))
		if r := s.Redundancy; r != nil && r.TopicPartitions != (client.PartitionCounts{}) {
			fmt.Fprintf(b, " (tracked: %s)", partitionsCell(r.TopicPartitions).Paint(color))
		}
		b.WriteByte('\n')
	}
}

// partitionsCell names the states that occur, and has the colour of the worst.
func partitionsCell(c client.PartitionCounts) (cell command.Cell) {
	var parts []string
	add := func(n int, state client.PartitionState, color command.Color) {
		if n > 0 {
			parts, cell.Color = append(parts, fmt.Sprintf("%d %s", n, state)), color
		}
	}
	add(c.Healthy, client.PartitionHealthy, command.Green)
	add(c.Moving, client.PartitionMoving, command.Yellow)
	add(c.UnderReplicated, client.PartitionUnderReplicated, command.Yellow)
	add(c.MoveStuck, client.PartitionMoveStuck, command.Yellow)
	add(c.Unknown, client.PartitionUnknown, command.Yellow)
	add(c.BelowMinimum, client.PartitionBelowMinimum, command.Red)
	add(c.Offline, client.PartitionOffline, command.Red)
	cell.Text = strings.Join(parts, ", ")
	return cell
}

// unhealthyPartitions counts the partitions of tracked topics that are not healthy. r may be nil.
func unhealthyPartitions(r *client.Redundancy) int {
	if r == nil {
		return 0
	}
	c := r.TopicPartitions
	return c.Moving + c.UnderReplicated + c.MoveStuck + c.Unknown + c.BelowMinimum + c.Offline
}
