package ask

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a program) status() *cobra.Command {
	var o command.Connection
	var all bool
	c := &cobra.Command{
		Use: "status", Short: "Show the cluster as one node sees it, and what is wrong with it", Args: cobra.NoArgs,
		Long: `Show the cluster as one node sees it: nodes, leader, kinds and topics. The last
lines say whether the cluster works and, for each problem, its cause and what
to do about it, the most urgent first.

It counts the partitions of topics, and lists at most 20 topics and the 20
partitions in the worst states. --all and -o json list every partition.

The exit code is 0 if the cluster is healthy. Otherwise it is that of the most
urgent problem:
` + causesHelp() + `
1 to 7 mean that no node could be asked: see "rivven-node --help".`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			read := c.StatusSummary
			if all || a.Output == command.FormatJSON {
				read = c.Status
			}
			status, err := read(ctx)
			if err != nil {
				return err
			}
			err = a.Print(status, func(b *bytes.Buffer) {
				StatusTables(b, status, nil, 0, a.Color)
				b.WriteByte('\n')
				writeTopicHealth(b, status, a.Color)
				writeZones(b, status.Zones)
				for _, n := range status.Notes {
					writeNote(b, n.Message, n.NextStep)
					b.WriteByte('\n')
				}
				if status.BalancePaused {
					b.WriteString(balancePaused + "\n\n")
				}
				writeDiagnosis(b, &status.Diagnosis, a.Color)
			})
			if err == nil && len(status.Diagnosis.Findings) > 0 {
				return &command.ExitError{Code: status.Diagnosis.Findings[0].Cause.ExitCode()}
			}
			return err
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "list every partition of every topic")
	o.Flags(c)
	return c
}

func causesHelp() string {
	var b strings.Builder
	for t := range finding.All() {
		fmt.Fprintf(&b, "  %d  %-20s %s\n", t.ExitCode, t.Cause, t.Summary)
	}
	return b.String()
}

// writeTopicHealth lists the partitions of tracked topics that are not healthy, if there are any.
func writeTopicHealth(b *bytes.Buffer, s *client.Status, color bool) {
	table, rows := command.Table{Header: []string{"TOPIC", "PARTITION", "STATE", "DETAIL"}}, 0
	for _, t := range s.TopicHealth {
		for _, p := range t.Unhealthy {
			state := command.Cell{Text: string(p.State), Color: command.Yellow}
			if p.State == client.PartitionOffline || p.State == client.PartitionBelowMinimum {
				state.Color = command.Red
			}
			table.Row(t.Name, p.Partition, state, p.Detail)
			rows++
		}
	}
	if rows > 0 {
		table.Write(b, color)
		if more := unhealthyPartitions(s.Redundancy) - rows; more > 0 {
			fmt.Fprintf(b, "and %d more; --all lists them\n", more)
		}
		b.WriteByte('\n')
	}
}

// writeDiagnosis writes the verdict, and a line with the remedy for each problem.
func writeDiagnosis(b *bytes.Buffer, d *client.Diagnosis, color bool) {
	paint := map[client.Verdict]command.Color{client.VerdictHealthy: command.Green, client.VerdictDegraded: command.Yellow, client.VerdictUnavailable: command.Red}[d.Verdict]
	fmt.Fprintf(b, "the cluster is %s\n", command.Cell{Text: string(d.Verdict), Color: paint}.Paint(color))
	for _, f := range d.Findings {
		fmt.Fprintf(b, "%s: %s. Next step: %s.\n", f.Cause, command.Escape(f.Message), command.Escape(f.NextStep))
	}
}

// StatusTables shows a status; admin, where given, are the nodes' admin addresses. Where width is not 0, the less important columns
// are left out until the tables are at most that wide.
func StatusTables(b *bytes.Buffer, s *client.Status, admin map[uint64]string, width int, color bool) {
	leader := "unknown" // other nodes may have one
	if s.Leader != 0 {
		leader = fmt.Sprint(s.Leader)
	}
	fmt.Fprintf(b, "cluster %s, leader %s, term %d\n\n", orNone(s.ClusterID), leader, s.Term)
	if s.Backup != nil {
		b.WriteString(backupLine(s.Backup) + "\n\n")
	}
	nodes := command.Table{Header: []string{"ID", "NAME", "STATE", "ROLE", "APPLIED", "ADDRESS", "GOSSIP"}}
	if admin != nil {
		nodes.Header = append(nodes.Header, "ADMIN")
	}
	for _, n := range s.Nodes {
		state := command.StateCell(n.State)
		if n.Draining {
			state = command.Cell{Text: string(n.State) + ", draining", Color: command.Yellow}
		}
		applied := fmt.Sprint(n.AppliedIndex)
		if n.RaftRole == client.RoleUnknown {
			applied = "-"
		}
		row := []any{n.ID, n.Name, state, command.RoleCell(n.RaftRole), applied, n.Address, n.GossipAddress}
		if admin != nil {
			row = append(row, admin[n.ID])
		}
		nodes.Row(row...)
	}
	if width > 0 {
		nodes.Fit(width, "GOSSIP", "ADDRESS", "APPLIED", "NAME")
	}
	nodes.Write(b, color)
	if len(s.Kinds) > 0 {
		b.WriteByte('\n')
		kindTable(b, s.Kinds, color)
	}
	writeTopicSummary(b, s, color)
	if len(s.Topics) == 0 {
		return
	}
	b.WriteByte('\n')
	topics := command.Table{Header: []string{"TOPIC", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR"}}
	tracked := map[string]bool{}
	for _, t := range s.TopicHealth {
		tracked[t.Name] = true
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			partitionRow(&topics, t.Name, tracked[t.Name], p)
		}
	}
	if width > 0 {
		topics.Fit(width, "EPOCH", "REPLICAS")
	}
	topics.Write(b, color)
}

func backupLine(s *client.BackupStatus) string {
	line := fmt.Sprintf("backups to %s: no restore point yet", s.To)
	if s.Point != 0 {
		line = fmt.Sprintf("backups to %s: point %d is %v old", s.To, s.Point, (time.Duration(s.AgeMs) * time.Millisecond).Round(time.Second))
	}
	if s.Encrypted {
		line += "; encrypted"
	}
	if u := s.Upload; u.Bytes > 0 {
		line += fmt.Sprintf("; the next point has uploaded %s of logs, with %s left", plural.Bytes(u.Bytes), plural.Of(int64(u.EventsLeft), "event"))
	}
	if s.Broken != "" {
		line += "; broken points: " + s.Broken
	}
	if s.Error != "" {
		line += "; last error: " + s.Error
	}
	line = command.Escape(line)
	if s.Logs != nil {
		line += backupTopicLines(s.Logs.Topics)
	}
	return line
}

// shownBackupTopics keeps the status short where logs.defaults puts every topic into the backups.
const shownBackupTopics = 10

// backupTopicLines names the first topics, which include those with short logs, and sums up the others.
func backupTopicLines(topics []client.BackupTopic) (lines string) {
	var others client.BackupTopic
	for i, t := range topics {
		if i < shownBackupTopics {
			lines += "\n" + backupTopicLine("topic "+t.Topic, t)
			continue
		}
		others.Logs += t.Logs
		others.Events += t.Events
		others.Bytes += t.Bytes
		others.Short += t.Short
		others.Missing += t.Missing
	}
	if others.Logs > 0 {
		lines += "\n" + backupTopicLine("other topics", others)
	}
	return lines
}

func backupTopicLine(title string, t client.BackupTopic) string {
	line := fmt.Sprintf("  %s: %s with %s, %s", title, plural.Of(t.Logs, "log"), plural.Of(int64(t.Events), "event"), plural.Bytes(t.Bytes))
	if t.Short > 0 {
		line += fmt.Sprintf("; %d short", t.Short)
	}
	if t.Missing > 0 {
		line += fmt.Sprintf(", by %s", plural.Of(int64(t.Missing), "event"))
	}
	return command.Escape(line)
}

func partitionRow(t *command.Table, topic string, tracked bool, p client.Partition) {
	isr := command.Cell{Text: "untracked"}
	if tracked {
		isr.Text = orDash(plural.IDs(p.ISR))
	}
	if len(p.ISR) < len(p.Replicas) {
		isr.Color = command.Yellow
	}
	t.Row(topic, p.Partition, command.LeaderCell(p.Leader), p.LeaderEpoch, plural.IDs(p.Replicas), isr)
}

func (a program) members() *cobra.Command {
	var o command.Connection
	var watch bool
	c := &cobra.Command{
		Use: "members", Short: "Show the membership as one node sees it", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if watch {
				return a.watchMembers(ctx, c)
			}
			members, err := c.Members(ctx)
			if err != nil {
				return err
			}
			return a.Print(members, func(b *bytes.Buffer) { a.memberTable(b, members) })
		}),
	}
	c.Flags().BoolVarP(&watch, "watch", "w", false, "then show each change until Ctrl-C")
	c.AddCommand(a.membersCanStop(&o), a.membersDrain(&o), a.membersUndrain(&o), a.membersRemove(&o), a.membersBlock(&o), a.membersUnblock(&o), a.membersBlocked(&o))
	o.Flags(c)
	return c
}

func (a program) ring() *cobra.Command {
	var o command.Connection
	owner := &cobra.Command{
		Use: "owner KEY", Short: "Show the member that the hash ring assigns a key to", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			member, err := c.KeyOwner(ctx, args[0])
			if err != nil {
				return err
			}
			return a.Print(member, func(b *bytes.Buffer) { a.memberTable(b, &client.Members{Members: []client.Member{*member}}) })
		}),
	}
	c := o.Group("ring", "Look up keys on the hash ring over the members that are alive", owner)
	c.Long = c.Short + ".\nApps use the ring to shard work that needs no consensus. The partitions of topics are placed by the cluster's metadata\n" +
		"instead: see \"topics describe\"."
	return c
}

func (a program) memberTable(b *bytes.Buffer, m *client.Members) {
	t := command.Table{Header: []string{"ID", "NAME", "STATE", "ADDRESS", "GOSSIP", "RTT", "VERSION"}}
	for _, n := range m.Members {
		name, rtt := n.Name, "-"
		if n.ID == m.Self {
			name += " (asked)"
		}
		if n.RTTMicros > 0 {
			rtt = (time.Duration(n.RTTMicros) * time.Microsecond).String()
		}
		t.Row(n.ID, name, command.StateCell(n.State), n.Address, n.GossipAddress, rtt, orDash(n.Tags["version"]))
	}
	t.Write(b, a.Color)
}

func orNone(s string) string {
	if s == "" {
		return "none yet"
	}
	return s
}

func writeNote(b *bytes.Buffer, message, nextStep string) {
	fmt.Fprintf(b, "note: %s. Next step: %s.\n", command.Escape(message), command.Escape(nextStep))
}
