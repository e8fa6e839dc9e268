package offline

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// problemsShown limits the lines about short and damaged logs.
const problemsShown = 20

// byTopic divides the logs of a backup, in which those of one topic follow each other.
func byTopic(logs []recovery.Log) (topics [][]recovery.Log) {
	for len(logs) > 0 {
		count := slices.IndexFunc(logs, func(l recovery.Log) bool { return l.Topic != logs[0].Topic })
		if count < 0 {
			count = len(logs)
		}
		topics, logs = append(topics, logs[:count]), logs[count:]
	}
	return topics
}

func hasArchive(logs []recovery.Log) bool {
	return slices.ContainsFunc(logs, func(l recovery.Log) bool { return l.HasArchive })
}

// writeLogs prints a row for each topic, and then names the logs that are short or damaged.
func (a program) writeLogs(b *bytes.Buffer, logs []recovery.Log) {
	if len(logs) == 0 {
		return
	}
	table := command.Table{Header: []string{"TOPIC", "ID", "LOGS", "EVENTS", "SIZE", "SHORT"}}
	showsArchives := hasArchive(logs)
	if showsArchives {
		table.Header = append(table.Header, "ARCHIVED")
	}
	var losses, shorts []string
	for _, topic := range byTopic(logs) {
		var events, archived uint64
		var size int64
		before := len(shorts)
		for _, l := range topic {
			events += l.End - l.Start
			archived += l.Archived
			size += l.Bytes
			name := fmt.Sprintf("partition %d of topic %q", l.Partition, l.Topic)
			for _, loss := range l.Losses {
				losses = append(losses, name+": "+loss)
			}
			if l.Short != "" && !l.IsDeleted {
				shorts = append(shorts, fmt.Sprintf("%s is short, and ends at offset %d: %s", name, l.End, l.Short))
			}
		}
		row := []any{topic[0].Topic, topic[0].TopicID, len(topic), events, plural.Bytes(size), len(shorts) - before}
		if hasArchive(topic) {
			row = append(row, archived)
		} else if showsArchives {
			row = append(row, "-")
		}
		table.Row(row...)
	}
	b.WriteByte('\n')
	table.Write(b, a.Color)
	b.WriteByte('\n')
	if showsArchives {
		b.WriteString("ARCHIVED counts the older events that are only in the archive, and that EVENTS and SIZE leave out\n")
	}
	writeProblems(b, losses)
	writeProblems(b, shorts)
	var deleted []string
	for _, name := range recovery.DeletedTopics(logs) {
		deleted = append(deleted, fmt.Sprintf("topic %q was deleted during the backup, so a restore leaves it out", name))
	}
	writeProblems(b, deleted)
	if len(shorts) > 0 {
		b.WriteString("after a restore, consumers and groups that are past the end of a short log stop until you reset them; an earlier backup may have it whole\n")
	}
}

func writeProblems(b *bytes.Buffer, lines []string) {
	for _, line := range lines[:min(len(lines), problemsShown)] {
		b.WriteString(command.Escape(line) + "\n")
	}
	if len(lines) > problemsShown {
		fmt.Fprintf(b, "and %d more, which -o json lists\n", len(lines)-problemsShown)
	}
}

// writeRestoredLogs also says where the logs are.
func (a program) writeRestoredLogs(b *bytes.Buffer, logs []recovery.Log) {
	a.writeLogs(b, logs)
	var folders []string
	survivors := 0
	for _, l := range logs {
		if !slices.Contains(folders, l.Folder) {
			folders = append(folders, l.Folder)
		}
		if l.Survived {
			survivors++
		}
	}
	for _, folder := range folders {
		fmt.Fprintf(b, "the logs are in %s\n", folder)
	}
	if hasArchive(logs) {
		b.WriteString("tiered topics read any older events from the archive, so keep backup.to as it was\n")
	}
	if survivors > 0 {
		fmt.Fprintf(b, "the node still had copies of %s, which keep all their events\n", plural.Of(survivors, "log"))
	}
}

func (a program) printOnlyLogs(logs []recovery.Log) error {
	return a.Print(map[string][]recovery.Log{"logs": logs}, func(b *bytes.Buffer) {
		fmt.Fprintf(b, "%s restored, and nothing else was changed\n", plural.Of(len(logs), "log"))
		a.writeRestoredLogs(b, logs)
		b.WriteString("start the node; if a topic was deleted, then run \"topics create TOPIC --partitions COUNT --adopt ID\"\n")
		if hasArchive(logs) {
			b.WriteString("for a tiered topic, add its local limit to that: --set log.local_age=AGE or --set log.local_bytes=SIZE\n")
		}
	})
}
