package ask

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

type archiveCommands struct{ *command.Program }

func (a archiveCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("archive", "See and manage the tiered storage of topics", a.status(&o), a.resume(&o), a.adopt(&o))
	c.Long = c.Short + `.
A topic with the setting log.local_age or log.local_bytes keeps only its recent
records on the disks. The others are in the archive, at backup.to.`
	return c
}

func (a archiveCommands) status(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show each tiered topic's local and archived bytes", Args: cobra.NoArgs,
		Long: `Show how much of each tiered topic is on the disks, and how much in the archive.
The sizes are those of one copy. PENDING waits for its upload. UNRELEASED is
uploaded, and stays on the disks until the next restore point.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.Archives(ctx)
			if err != nil {
				return err
			}
			out := archiveStatus{Archives: all}
			if status, err := c.Status(ctx); err != nil {
				out.FindingsError = err.Error()
			} else {
				out.addFindings(status.Diagnosis.Findings)
			}
			return a.Print(out, func(b *bytes.Buffer) {
				a.write(b, all)
				out.writeFindings(b)
			})
		}),
	}
}

func (a archiveCommands) write(b *bytes.Buffer, all *client.Archives) {
	t := command.Table{Header: []string{"TOPIC", "PARTITIONS", "LOCAL", "ARCHIVED", "PENDING", "UNRELEASED", "NOTES"}}
	for i := range all.Topics {
		topic := &all.Topics[i]
		t.Row(topic.Topic, topic.Partitions, plural.Bytes(topic.LocalBytes), plural.Bytes(topic.ArchivedBytes),
			plural.Bytes(topic.PendingBytes), plural.Bytes(topic.UnreleasedBytes), orDash(archiveNotes(topic)))
	}
	if t.Empty() {
		b.WriteString("no topic has an archive\n")
	} else {
		t.Write(b, a.Color)
	}
	if all.Paused != "" {
		fmt.Fprintf(b, "the archive is paused, because %s\n", all.Paused)
	}
	if all.Loss != "" {
		fmt.Fprintf(b, "the disks drop nothing until \"archive resume\", because of a loss: %s\n", all.Loss)
	}
	if all.BorrowedBytes > 0 {
		fmt.Fprintf(b, "%s are borrowed from the cluster from which this one was restored\n", plural.Bytes(all.BorrowedBytes))
	}
	if len(all.Adopted) > 0 {
		fmt.Fprintf(b, "it has adopted the archive of %s\n", strings.Join(all.Adopted, " and "))
	}
	if !all.Checked.IsZero() {
		fmt.Fprintf(b, "last checked at %s\n", all.Checked.Format(time.RFC3339))
	}
}

// archiveStatus is the output of "archive status".
type archiveStatus struct {
	*client.Archives
	Findings []client.Finding `json:"findings,omitempty"`
	// FindingsError says why the findings are unknown.
	FindingsError string `json:"findings_error,omitempty"`
}

// addFindings adds what single nodes have noticed. The archive is paused only when the next restore point is due.
func (s *archiveStatus) addFindings(findings []client.Finding) {
	for _, f := range findings {
		isOfNode := f.Cause == client.CauseArchiveBehind || f.Cause == client.CauseArchiveUnreadable
		if isOfNode || f.Cause == client.CauseArchiveFailing && s.Paused == "" {
			s.Findings = append(s.Findings, f)
		}
	}
}

func (s *archiveStatus) writeFindings(b *bytes.Buffer) {
	if s.FindingsError != "" {
		fmt.Fprintf(b, "the nodes' findings about the archive are unknown: %s\n", command.Escape(s.FindingsError))
	}
	for _, f := range s.Findings {
		fmt.Fprintf(b, "%s: %s\n", f.Cause, command.Escape(f.Message))
	}
}

func archiveNotes(t *client.ArchivedTopic) string {
	var notes []string
	if t.Deleted {
		notes = append(notes, "deleted, with the id "+t.TopicID)
	}
	if t.Unanswered > 0 {
		notes = append(notes, "no answer for "+plural.Of(t.Unanswered, "partition"))
	}
	if t.LostEvents > 0 {
		notes = append(notes, fmt.Sprintf("records lost: %d", t.LostEvents))
	}
	return strings.Join(notes, "; ")
}

func (a archiveCommands) resume(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "resume", Short: "Let the disks drop archived records again after a loss", Args: cobra.NoArgs,
		Long: `After the destination has lost archived records, the disks keep all that they
have. Run this once you have found and removed the cause. The cluster then checks
the archive again. Lost records stay lost until their objects are back, or until
you give them up with "topics accept-loss".

If the whole archive is gone for good, --accept-missing begins a new one at the
present destination. All records that are missing there then count as lost.`,
	}
	acceptsMissing := c.Flags().Bool("accept-missing", false, "go on at a destination that lacks the archive")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := c.ResumeArchive(ctx, *acceptsMissing); err != nil {
			return err
		}
		return a.PrintLine(struct{}{}, "the archive goes on with the next restore point")
	})
	return c
}

func (a archiveCommands) adopt(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "adopt", Short: "Take over the archive that a restored cluster has inherited", Args: cobra.NoArgs,
		Long: `A restored cluster reads the archive of the old one, but never deletes from it.
Run this if the old cluster has ended for good, and never in a copy for tests.
It is refused while the old cluster still writes restore points.

This cluster's retention then applies to those objects too, once you have deleted
the old cluster's restore points. If the old cluster does come back, it deletes
nothing any more.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if err := c.AdoptArchive(ctx); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, "the inherited archive is adopted")
		}),
	}
}

// damagedArchives returns the partitions of a topic whose archives have lost records. A node of feature level 13 knows none.
func damagedArchives(ctx context.Context, c *client.Client, name string) (partitions []uint32) {
	all, err := c.Archives(ctx)
	if err != nil {
		return nil
	}
	for i := range all.Topics {
		if t := &all.Topics[i]; t.Topic == name && !t.Deleted {
			partitions = t.Damaged
		}
	}
	return partitions
}
