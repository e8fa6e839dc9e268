package recovery

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// logsAtOnce is the number of logs that a restore downloads and writes at the same time.
const logsAtOnce = 4

// LogOptions says what a restore does with the logs of topics.
//
// A pattern is the name of a topic, in which "*" stands for any text. It may end with partitions, as "orders/3" and
// "orders/0-99" do.
type LogOptions struct {
	// Kinds are the node's kinds. The results of topiclog.Topics among them say where the logs belong. The restore fails if
	// none of them keeps a wanted log in topiclog.Files.
	Kinds []ringactor.Kind
	// Without has the patterns of the logs to leave out.
	Without []string
	// Only, unless it is empty, limits the restore to the logs that match these patterns. The node must be stopped, but may
	// have a state, which stays as it is. No cluster is created, so the result has only NodeID and Logs.
	Only []string
	// SkipDamaged restores a log even if its restore point has lost some of its objects. Their events become an accepted gap,
	// or make the log short if they were its last.
	SkipDamaged bool
}

// Log describes the log of one partition in a backup.
type Log struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition uint32 `json:"partition"`
	// Start is the offset of its first event, and End the offset after its last one.
	Start uint64 `json:"start"`
	End   uint64 `json:"end"`
	// Bytes is about the room that one copy takes on a disk.
	Bytes int64 `json:"bytes"`
	// Short says why the log may lack events that the backup's cursors and actors know of. It is empty otherwise.
	// Missing counts those events, if the backup could find out where the log ended.
	Short   string `json:"short,omitempty"`
	Missing uint64 `json:"missing,omitempty"`
	// IsDeleted means that it is short because its topic was deleted while the backup was taken. A restore deletes the topic.
	IsDeleted bool `json:"deleted,omitempty"`
	// Losses describes the events whose objects are damaged or missing.
	Losses []string `json:"losses,omitempty"`

	// Folder is where a restore has put the log.
	Folder string `json:"folder,omitempty"`
	// Survived means that a restore has found a copy on the node, and has kept it. If that copy was older than the
	// backup, it has got the events that it lacked.
	Survived bool `json:"survived,omitempty"`
	// HasArchive means that the log is tiered. Any events before Start are in the archive, which the backup refers to.
	// Archived counts those events.
	HasArchive bool   `json:"has_archive,omitempty"`
	Archived   uint64 `json:"archived,omitempty"`

	// removed is the offset before which the events of a tiered log were deleted.
	removed uint64
}

func logOf(r logcopy.Result) Log {
	l := Log{
		Topic: r.Topic, TopicID: r.TopicID, Partition: r.Partition, Start: r.FirstOffset(), End: r.End.Offset, Bytes: r.Bytes,
		Short: r.Short, Missing: r.Missing, IsDeleted: r.IsDeleted, Folder: r.Folder, Survived: r.Survived,
	}
	if r.Archive != nil {
		l.HasArchive, l.removed = true, r.Archive.Removed
		l.Archived = l.Start - min(l.removed, l.Start)
	}
	return l
}

// withoutLogs removes the topics of some logs from a list of names, unless a backup could read nothing of them.
func withoutLogs(topics []string, logs []Log) []string {
	saved := map[string]bool{}
	for i := range logs {
		if logs[i].Short == "" || logs[i].End > 0 || logs[i].IsDeleted {
			saved[logs[i].Topic] = true
		}
	}
	return slices.DeleteFunc(topics, func(name string) bool { return saved[name] })
}

func (t *Target) newLogRestore() (*logcopy.Restore, error) {
	selection, err := logcopy.Select(t.Logs.Only, t.Logs.Without)
	storeOf := func(topic string) logcopy.Store { return ringactor.InspectLogs(t.Logs.Kinds, topic) }
	return &logcopy.Restore{Selection: selection, StoreOf: storeOf, Node: t.NodeID, DataDir: t.DataDir, Seed: t.DirectoryID.String()}, err
}

// readLogs reads the rest of a backup, given the first frame after its groups.
func (r *Reader) readLogs(kind frameKind, body []byte) error {
	isFirst := true
	section := logcopy.Section{Damaged: ErrDamaged, Next: func() (_ []byte, err error) {
		if !isFirst {
			kind, body, err = r.frame()
		}
		isFirst = false
		switch {
		case err != nil:
			return nil, err
		case kind == frameEnd:
			return nil, io.EOF
		case kind != frameLog || len(body) == 0 || !r.head.HasLogs:
			return nil, r.damaged("kind %d with %d bytes after the groups", kind, len(body))
		}
		return body, nil
	}}
	results, err := section.Read(context.Background(), r.restore)
	if err != nil {
		r.failed = err
		return err
	}
	for _, result := range results {
		r.logs = append(r.logs, logOf(result))
	}
	return r.end(body)
}

func (f backupFile) restoreLogs(_ context.Context, into *logcopy.Restore) ([]Log, error) {
	r, err := NewReader(f.in)
	if err != nil {
		return nil, err
	}
	r.restore = into
	for err == nil {
		_, _, err = r.Next()
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return r.logs, nil
}

func (point restorePoint) restoreLogs(ctx context.Context, into *logcopy.Restore) ([]Log, error) {
	if err := point.beginLogs(ctx, into); err != nil {
		return nil, err
	}
	return point.writeLogs(ctx, into)
}

func (point restorePoint) beginLogs(ctx context.Context, into *logcopy.Restore) error {
	plans := make([]logcopy.Log, len(point.Logs))
	for i, l := range point.Logs {
		plans[i] = l.Log
	}
	return into.Begin(ctx, plans)
}

func (point restorePoint) writeLogs(ctx context.Context, into *logcopy.Restore) ([]Log, error) {
	wanted := slices.DeleteFunc(slices.Clone(point.Logs), func(l *points.Log) bool { return !into.Writes(l.Key) })
	return eachLog(point.Reader, wanted, func(l *points.Log, onLoss func(*points.LogLossError)) (logcopy.Result, error) {
		if !point.skipDamaged {
			onLoss = nil
		}
		return into.Write(ctx, l.Log, point.Pieces(ctx, l, onLoss))
	})
}

// VerifyLogs reads and checks all logs of a restore point. It goes on after a damaged or missing object, and lists that in
// [Log.Losses]. It is for "rivven-node backup verify", which apps get with package node/cli.
func VerifyLogs(ctx context.Context, point *points.Reader) ([]Log, error) {
	return eachLog(point, point.Logs, func(l *points.Log, onLoss func(*points.LogLossError)) (logcopy.Result, error) {
		for _, err := range point.Pieces(ctx, l, onLoss) {
			if err != nil {
				return logcopy.Result{}, err
			}
		}
		return logcopy.Result{Log: l.Log}, nil
	})
}

// eachLog reads several logs at a time, if the point's reader may start goroutines.
func eachLog(point *points.Reader, logs []*points.Log, read func(*points.Log, func(*points.LogLossError)) (logcopy.Result, error)) (all []Log, _ error) {
	for batch := range slices.Chunk(logs, min(max(point.Parallel, 1), logsAtOnce)) {
		described := make([]Log, len(batch))
		failures := fanout.Wait(len(batch), len(batch), func(i int) error {
			var losses []string
			result, err := read(batch[i], func(loss *points.LogLossError) { losses = append(losses, loss.Error()) })
			described[i] = logOf(result)
			described[i].Losses = losses
			return err
		})
		if err := cmp.Or(failures...); err != nil {
			return nil, err
		}
		all = append(all, described...)
	}
	return all, nil
}
