package worlds_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	logsReadable = "log backups: each can be read"
	logsReach    = "log backups: a log has the events that the saved state knows of"
	logsReturn   = "log backups: a restored log has its events, cursors and stamps"
	logsCatchUp  = "log backups: no log stays short"
)

// ackedEvent is an append that has succeeded.
type ackedEvent struct {
	topic     string
	partition uint32
	writer    uint64
	at        topiclog.Cursor
	ackedAt   time.Duration
	mayBeLost bool
}

func (e *ackedEvent) data() []byte {
	return fmt.Appendf(nil, "<event %d%s>", e.writer, strings.Repeat(" tea", int(e.writer%100)))
}

func (e *ackedEvent) appendTo(ctx context.Context, n *node.Node) (topiclog.Cursor, error) {
	return topiclog.NewClient(n).AppendStamped(ctx, e.topic, e.partition, topiclog.Stamp{Writer: e.writer}, e.data())
}

func (e *ackedEvent) isIn(l *recovery.Log) bool {
	return e.at.TopicID == l.TopicID && e.partition == l.Partition
}

// savedLogs is a restore point or a file.
type savedLogs struct {
	began   time.Duration
	table   metadata.State
	logs    []recovery.Log
	restore func(recovery.Target) (*recovery.NewCluster, error)
	isFile  bool
}

func (s *savedLogs) isShort(topics ...string) bool {
	return slices.ContainsFunc(s.logs, func(l recovery.Log) bool { return l.Short != "" && slices.Contains(topics, l.Topic) })
}

// onManifest checks a new point. It also reads the oldest one again, whose objects a sweep could have taken.
func (b *logBackups) onManifest(name string) {
	ctx := context.Background()
	all, _ := points.List(ctx, b.stored) // this bucket never fails
	newest := all[len(all)-1]
	if !strings.HasSuffix(name, newest.String()) {
		return
	}
	reader, err := points.Open(ctx, maps.Clone(b.stored), newest)
	if err = errors.Join(err, memory.ReadPoint(b.stored, all[0], nil), memory.ReadPoint(b.stored, newest, nil)); err != nil {
		b.Fail(logsReadable, "points %d and %d: %v", all[0].Ticket, newest.Ticket, err)
		return
	}
	machine := &metadata.Machine{}
	_, replayErr := points.Replay(ctx, reader, reader.Chains[0], machine, nil, applier.ReplayerOfSnapshot)
	logs, err := recovery.VerifyLogs(ctx, reader)
	b.Require(logsReadable, err == nil && replayErr == nil, "point %d: %v, %v", newest.Ticket, err, replayErr)
	if b.tally != nil { // a compacted log is replaced before it has that many
		b.Sometimes("the extents of a log are joined", slices.ContainsFunc(reader.Logs, func(l *points.Log) bool { return len(l.Extents) > 0 && l.Extents[0].Joins > 0 }))
	}
	b.check(&savedLogs{began: newest.Time.Sub(world.Epoch), table: machine.State(), logs: logs, restore: func(t recovery.Target) (*recovery.NewCluster, error) {
		return recovery.RestorePoint(ctx, reader, t)
	}})
}

// saveFile reads a backup while the world goes on. One that fails among the faults doesn't matter.
func (b *logBackups) saveFile(n *testkit.Node) {
	began := b.Now()
	var parts []*node.BackupPart
	var read func(id uint64)
	read = func(id uint64) {
		n.Request(actors.NameNode, &node.ReadBackup{ID: id, Partial: true, Timeout: 3 * time.Second}, 20*time.Second, func(answer any, _ error) {
			part, ok := answer.(*node.BackupPart)
			switch {
			case !ok || part.Err != nil || len(part.Omitted) > 0 || !b.isLoaded:
			case part.Done:
				err := b.checkFile(began, parts)
				b.Require(logsReadable, err == nil, "a file: %v", err)
			default:
				if part.Snapshot != nil || part.LogData != nil {
					parts = append(parts, part)
				}
				b.After(50*time.Millisecond+b.partDelay, func() { read(part.ID) })
			}
		})
	}
	read(0)
}

// checkFile expects each group in one part.
func (b *logBackups) checkFile(began time.Duration, parts []*node.BackupPart) error {
	var file bytes.Buffer
	w, err := recovery.NewWriter(&file, recovery.Header{HasLogs: parts[0].HasLogs})
	for _, part := range parts {
		if part.Snapshot != nil {
			err = errors.Join(err, w.Add(part.Snapshot, bytes.NewReader(part.Data)))
		} else {
			err = errors.Join(err, w.AddLogData(part.LogData))
		}
	}
	machine := &metadata.Machine{}
	if err := errors.Join(err, w.Close(), applier.Replay(machine, parts[0].Snapshot, bytes.NewReader(parts[0].Data), nil)); err != nil {
		return err
	}
	summary, err := recovery.Inspect(bytes.NewReader(file.Bytes()))
	if err != nil {
		return err
	}
	b.check(&savedLogs{began: began, table: machine.State(), logs: summary.Logs, isFile: true, restore: func(t recovery.Target) (*recovery.NewCluster, error) {
		return recovery.Restore(bytes.NewReader(file.Bytes()), t)
	}})
	return nil
}

// check requires all logs of a backup's metadata. Unless one is called short, it must have all events that were
// acknowledged before the backup, and all whose effects are in it.
func (b *logBackups) check(s *savedLogs) {
	b.saved = append(b.saved, s)
	for p := range s.table.Partitions() {
		id := hex.EncodeToString(s.table.Topic(p.Topic).Id)
		i := slices.IndexFunc(s.logs, func(l recovery.Log) bool { return l.TopicID == id && l.Partition == p.Partition })
		if i < 0 {
			b.Fail(logsReach, "the backup lacks %s/%d", p.Topic, p.Partition)
			return
		}
		l := &s.logs[i]
		b.Sometimes("a log is short", l.Short != "")
		if l.Short != "" {
			continue
		}
		for _, e := range b.acked {
			if e.isIn(l) && e.ackedAt < s.began && !e.mayBeLost && e.at.Offset >= l.End {
				b.Fail(logsReach, "%+v lacks %+v, and its backup began at %v", l, e, s.began)
			}
		}
		if l.Topic == tallyTopic {
			noted := notedEnd(s.table, l.Partition)
			b.Require(logsReach, l.Start == 0 && noted <= l.End, "the consumer has handled %d events of %+v", noted, l)
		}
	}
}

// notedEnd returns up to where a tally has noted the pages of a partition.
func notedEnd(table metadata.State, partition uint32) (highest uint64) {
	query := &metadata.ListConfig{Prefix: fmt.Sprintf("tally/%d/", partition)}
	for more := true; more; {
		answer, _ := table.Query(query)
		list := answer.(*metadata.ConfigList)
		for _, entry := range list.Entries {
			var first, end uint64
			fmt.Sscanf(entry.Key, query.Prefix+"%d-%d", &first, &end)
			highest, query.After = max(highest, end), entry.Key
		}
		more = list.More
	}
	return highest
}

func (b *logBackups) awaitWholePoint() {
	b.failures = 0
	since := b.Now()
	b.insist(logsCatchUp, func(context.Context, *node.Node) error {
		if len(b.saved) == 0 {
			return errors.New("there is no backup")
		}
		if last := b.saved[len(b.saved)-1]; last.began < since || last.isShort(tallyTopic, churnTopic, brittleTopic) {
			return fmt.Errorf("the last backup began at %v, and has %+v", last.began, last.logs)
		}
		return nil
	})
}

// destroyAndRestore may let the first node keep the consumer's topic, and may write the churning one on another node.
func (b *logBackups) destroyAndRestore() {
	usable := slices.DeleteFunc(slices.Clone(b.saved), func(s *savedLogs) bool { return len(s.logs) < tallyPartitions+2 || s.isShort(tallyTopic) })
	from := usable[max(b.rand.IntN(len(usable)), b.rand.IntN(len(usable)))]
	if i := slices.IndexFunc(usable, func(s *savedLogs) bool { return s.isFile }); i >= 0 && b.rand.IntN(3) == 0 {
		from = usable[i]
	}
	b.Sometimes("logs are restored from a file", from.isFile)
	b.restoreOntoEmptyDisks(from, churnTopic)
	for i := range from.logs {
		b.insist(logsReturn, func(ctx context.Context, n *node.Node) error { return b.checkRestored(ctx, n, &from.logs[i]) })
	}
	b.tally.awaitEffects()
}

// restoreOntoEmptyDisks may write the logs that match a pattern on another node than the rest.
func (b *logBackups) restoreOntoEmptyDisks(from *savedLogs, apart string) {
	b.isLoaded, b.settings = false, config.Backup{}
	first, survives := b.Node(1+b.rand.IntN(3)), b.rand.IntN(4) == 0
	disks := map[uint64]memory.Disk{1: {}, 2: {}, 3: {}}
	for _, n := range b.Nodes() {
		n.Wipe()
		for _, name := range n.AppDisk().Names() {
			if survives && n == first && strings.HasPrefix(name, tallyTopic) {
				disks[n.NodeID()][name] = n.AppDisk().Content(name)
			}
		}
		n.AppDisk().Format()
	}
	kinds := []ringactor.Kind{topiclog.Topics("*", topiclog.FilesOn(func(h topic.Host) storage.Disk { return disks[h.Node] }))}
	err := inside.OfNode(first).Restore(&inside.Backup{Table: from.table, Restore: func(t recovery.Target) (*recovery.NewCluster, error) {
		t.Logs.Kinds = kinds
		if other := t; b.rand.IntN(2) == 0 {
			other.NodeID = t.NodeID%3 + 1
			other.Logs.Only, t.Logs.Without = []string{apart}, []string{apart}
			if _, err := from.restore(other); err != nil {
				return nil, err
			}
		}
		return from.restore(t)
	}})
	b.Require(logsReadable, err == nil, "the restore: %v", err)
	for _, n := range b.Nodes() {
		for name, content := range disks[n.NodeID()] {
			n.AppDisk().SetContent(name, content)
		}
		n.Restart()
	}
	b.RunFor(5 * time.Second)
	for t := range from.table.Topics() {
		b.acceptLosses(t.Name, 0)
	}
}

// checkRestored reads each acknowledged event with its old cursor, and repeats the last append.
func (b *logBackups) checkRestored(ctx context.Context, n *node.Node, l *recovery.Log) error {
	logs := topiclog.NewClient(n)
	start, end, err := logs.Bounds(ctx, l.Topic, l.Partition)
	if err != nil || start.Offset != l.Start || end.Offset < l.End {
		return fmt.Errorf("%+v goes from %v to %v: %w", l, start, end, err)
	}
	events := slices.DeleteFunc(slices.Clone(b.acked), func(e *ackedEvent) bool { return !e.isIn(l) || e.at.Offset < l.Start || e.at.Offset >= l.End })
	var last *ackedEvent
	for _, e := range events {
		page, err := logs.Fetch(ctx, l.Topic, l.Partition, e.at, 1, 0)
		_, isLost := errors.AsType[*topiclog.LostError](err)
		// Of two events with one offset, the log has the one from the backup's side of the accepted loss.
		isContested := slices.ContainsFunc(b.acked, func(other *ackedEvent) bool {
			return other.isIn(l) && other.mayBeLost && (other == e || other.at.Epoch < e.at.Epoch && other.at.Offset >= e.at.Offset)
		})
		switch {
		case err == nil && bytes.Equal(page.Events[0].Data, e.data()):
			last = e
		case isContested && (isLost || err == nil && page.Events[0].Next.Epoch != e.at.Epoch):
			b.Sometimes("a restored log has an accepted gap", l.Topic == brittleTopic)
		default:
			return fmt.Errorf("%+v has %+v in place of %+v: %w", l, page.Events, e, err)
		}
	}
	if last == nil {
		return nil
	}
	at, err := last.appendTo(ctx, n)
	b.Require(logsReturn, err != nil || at == last.at, "%+v was stored again at %v", last, at)
	return err
}
