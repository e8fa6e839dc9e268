package ask

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// cleaningTable prints nothing unless the topic is compacted.
func (a topicCommands) cleaningTable(b *bytes.Buffer, d describedTopic) {
	if !isCompacted(d.Topic) {
		return
	}
	t := command.Table{Header: []string{"PARTITION", "CLEANED", "KEPT RECORDS", "KEPT SIZE", "PROBLEM"}}
	for _, p := range d.Log.Partitions {
		for _, r := range p.Replicas {
			switch c := r.Cleaning; {
			case c == nil || !r.Leads:
			case !c.Last.IsZero():
				t.Row(p.Partition, c.Last.Format(time.RFC3339), c.KeptRecords, plural.Bytes(c.KeptBytes), cleaningProblem(c))
			case r.Start == 0:
				t.Row(p.Partition, "never", "-", "-", cleaningProblem(c))
			default:
				t.Row(p.Partition, "unknown", "-", "-", cleaningProblem(c))
			}
		}
	}
	b.WriteByte('\n')
	t.Write(b, a.Color)
}

func cleaningProblem(c *client.LogCleaning) string {
	switch {
	case c.Incomplete:
		return "some older keys are lost"
	case c.NeededBytes > 0:
		return "needs " + plural.Bytes(c.NeededBytes) + " of room"
	}
	return orDash(c.Stalled)
}

func isCompacted(t *client.Topic) bool { return t.Settings[kafkasettings.CompactKey] == "true" }

// warnOfOldKeys corrects the expectation that accepting a loss costs only the latest writes.
func (a topicCommands) warnOfOldKeys(topics ...client.Topic) {
	var names []string
	for i := range topics {
		if isCompacted(&topics[i]) {
			names = append(names, topics[i].Name)
		}
	}
	if len(names) == 0 {
		return
	}
	subject := "topic " + names[0] + " is"
	if len(names) > 1 {
		subject = fmt.Sprintf("%d topics, such as %s, are", len(names), names[0])
	}
	_, _ = fmt.Fprintf(a.Err, "warning: %s compacted, so a copy that had not caught up can also lack old keys. "+
		`"status" then reports topic_events_lost.`+"\n", subject)
}

// checkGrowth refuses to add partitions to a compacted topic, because a tombstone deletes its key only in its own partition.
func checkGrowth(t *client.Topic, total uint32) error {
	if !isCompacted(t) || int(total) <= len(t.Partitions) {
		return nil
	}
	return command.Usage("nothing was changed, because topic %q is compacted: producers would send many keys to other "+
		"partitions, and their old values would stay until you write tombstones to the old ones; "+
		"copy the records to a larger topic, or add --accept-old-values", t.Name)
}
