package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// These limits keep the note within the size of a key's value.
	notedTopicsMax, lostObjectsMax = 64, 128
	// otherTopics stands for all topics beyond notedTopicsMax.
	otherTopics = "*"
)

// logsNote is the part of the note about the logs of topics. Its JSON is a stored format.
type logsNote struct {
	// Topics describes the newest point, and Short says why its first short log is short.
	Topics []client.BackupTopic `json:"topics,omitempty"`
	Short  string               `json:"short,omitempty"`
	// Upload is the progress of the latest attempt, while that takes long.
	Upload client.BackupUpload `json:"upload,omitzero"`
	// Renew is the highest ticket of the points whose logs must not be continued. Logs can be far larger than the groups, so
	// they aren't uploaded again for a wipe, or for the loss of a group's object.
	Renew uint64 `json:"renew,omitempty"`
	// Lost has the lost objects of logs, each with the highest ticket of a point that may need it.
	Lost map[string]uint64 `json:"lost,omitempty"`
	// FullSince is the first of the points that are short because the destination is full, or 0 if the newest isn't.
	FullSince uint64 `json:"full_since,omitempty"`
	// Outlived is the point that is kept only because it is the last complete one. Released is one that an operator has given up.
	Outlived uint64 `json:"outlived,omitempty"`
	Released uint64 `json:"released,omitempty"`
	// Purged is the elapsed time of the last point that has replaced all objects with trimmed events.
	Purged time.Duration `json:"purged,omitempty"`
}

// addLost records objects that the point newest needs, while the attempt with the ticket latest may continue it.
func (n *logsNote) addLost(objects []string, newest, latest uint64) {
	if n.Renew >= newest {
		return
	}
	if n.Lost == nil {
		n.Lost = map[string]uint64{}
	}
	for _, object := range objects {
		n.Lost[object] = cmp.Or(n.Lost[object], latest)
	}
	if len(n.Lost) > lostObjectsMax {
		n.Lost, n.Renew = nil, latest
	}
}

// brokenThrough returns the highest ticket of the points whose logs need a new upload.
func (n *logsNote) brokenThrough() uint64 {
	return slices.Max(append(slices.Sorted(maps.Values(n.Lost)), n.Renew))
}

func (n *logsNote) tidy(oldest uint64) {
	maps.DeleteFunc(n.Lost, func(_ string, through uint64) bool { return through < oldest })
}

// summarize describes the logs of a point by topic. The topics with short logs come first.
func summarize(logs []*points.Log) (topics []client.BackupTopic, short string) {
	for i, l := range logs {
		if i == 0 || l.Topic != logs[i-1].Topic {
			topics = append(topics, client.BackupTopic{Topic: l.Topic})
		}
		one := client.BackupTopic{Logs: 1, Events: l.End.Offset - l.FirstOffset(), Bytes: l.Bytes, Missing: l.Missing}
		if l.Short != "" && !l.IsDeleted {
			one.Short = 1
			short = cmp.Or(short, fmt.Sprintf("%v, which ends at offset %d: %s", l.Key, l.End.Offset, l.Short))
		}
		addUp(&topics[len(topics)-1], one)
	}
	slices.SortStableFunc(topics, func(a, b client.BackupTopic) int { return cmp.Compare(b.Short, a.Short) })
	if len(topics) <= notedTopicsMax {
		return topics, short
	}
	others := client.BackupTopic{Topic: otherTopics}
	for _, t := range topics[notedTopicsMax:] {
		addUp(&others, t)
	}
	return append(topics[:notedTopicsMax], others), short
}

func addUp(sum *client.BackupTopic, t client.BackupTopic) {
	sum.Logs += t.Logs
	sum.Events += t.Events
	sum.Bytes += t.Bytes
	sum.Short += t.Short
	sum.Missing += t.Missing
}

func shortfallOf(n *logsNote) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseBackupShort)}
	var all client.BackupTopic
	for _, t := range n.Topics {
		addUp(&all, t)
	}
	if all.Short > 0 {
		p.Message = fmt.Sprintf("the newest restore point lacks the end of %d of its %s, such as %s", all.Short, plural.Of(all.Logs, "log"), n.Short)
		p.NextStep = `wait while "rivven-node status" shows fewer missing events with each point; otherwise do what the reason says, or back up fewer topics`
	}
	if all.Short > 0 && n.FullSince != 0 {
		p.NextStep = "give the destination more room, or set log.backup=false on topics, or shorten backup.keep"
	}
	if all.Short > 0 && n.Outlived != 0 {
		p.Message += fmt.Sprintf("; point %d has outlived backup.keep, because it is the last with complete logs", n.Outlived)
		p.NextStep += `; "rivven-node backup expire" deletes that point`
	}
	return p
}

// topicMeters publishes the topics of the note.
type topicMeters struct {
	metrics actors.Metrics
	shown   []client.BackupTopic
}

func (m *topicMeters) show(topics []client.BackupTopic) {
	if slices.Equal(topics, m.shown) {
		return
	}
	remover, canRemove := m.metrics.(logwatch.SeriesRemover)
	for _, old := range m.shown {
		if canRemove && !slices.ContainsFunc(topics, func(t client.BackupTopic) bool { return t.Topic == old.Topic }) {
			for _, name := range []string{"rivven_backup_logs", "rivven_backup_log_events", "rivven_backup_log_bytes", "rivven_backup_short_logs", "rivven_backup_missing_events"} {
				remover.RemoveSeries(name, "topic", old.Topic)
			}
		}
	}
	m.shown = topics
	for _, t := range topics {
		m.metrics.Gauge("rivven_backup_logs", "Logs of a topic in the newest restore point.", "topic", t.Topic).Set(float64(t.Logs))
		m.metrics.Gauge("rivven_backup_log_events", "Events of a topic in the newest restore point.", "topic", t.Topic).Set(float64(t.Events))
		m.metrics.Gauge("rivven_backup_log_bytes", "Room that a restore of the newest point needs for one copy of a topic.", "topic", t.Topic).Set(float64(t.Bytes))
		m.metrics.Gauge("rivven_backup_short_logs", "Logs of a topic whose ends the newest restore point lacks.", "topic", t.Topic).Set(float64(t.Short))
		m.metrics.Gauge("rivven_backup_missing_events", "Events that the short logs of a topic lack, as far as their ends are known.", "topic", t.Topic).Set(float64(t.Missing))
	}
}
