package recovery_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var ordersKey = logcopy.Key{Topic: "orders", TopicID: "00112233445566778899aabbccddeeff", Partition: 2}

// wholeLog is what contentOf says about the log of ordersPieces.
const wholeLog = `1/10 at 110 by 7#10 ["tea" ""]; 3/12 at 112 by 7#12 []; 3/12 at 112 by 7#12 ["milk"]; 13 is damaged; 3/14 at 114 by 7#14 ["salt"]; `

func batchOf(epoch, offset uint64, events ...string) logcopy.Batch {
	b := logcopy.Batch{Epoch: epoch, Offset: offset, Time: 100 + int64(offset), Writer: 7, Sequence: offset, Count: uint32(len(events))}
	for _, event := range events {
		b.Events = append(binary.AppendUvarint(b.Events, uint64(len(event))), event...)
	}
	return b
}

// ordersPieces is a trimmed log with an election, a compressed batch and an accepted gap.
func ordersPieces() []logcopy.Piece {
	milk, salt := batchOf(3, 12, "milk"), batchOf(3, 14, "salt")
	milk.Events, milk.Compressed = s2.EncodeSnappy(nil, milk.Events), true
	salt.Skip = 80
	first := logcopy.Piece{From: logcopy.Position{Epoch: 1, Offset: 10}, Batches: []logcopy.Batch{batchOf(1, 10, "tea", "")}}
	return []logcopy.Piece{first, {From: first.End(), Batches: []logcopy.Batch{batchOf(3, 12), milk}}, {From: milk.End(), Batches: []logcopy.Batch{salt}}}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refuses(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("the error is %v, want one with %q", err, text)
	}
}

// fileOf returns a backup with one log, whose plan asks for so much further room.
func fileOf(t testing.TB, further int64, pieces ...logcopy.Piece) []byte {
	var file bytes.Buffer
	w, err := recovery.NewWriter(&file, recovery.Header{ClusterID: "cluster", HasLogs: true})
	check(t, err)
	for _, record := range recordsOf(further, pieces) {
		check(t, w.AddLogData(record))
	}
	check(t, w.Close())
	return file.Bytes()
}

func recordsOf(further int64, pieces []logcopy.Piece) (records [][]byte) {
	saved := logcopy.Log{Key: ordersKey}
	for _, piece := range pieces {
		saved.Add(piece)
		records = append(records, logcopy.PieceRecord(piece))
	}
	plan := saved
	plan.Start, plan.Bytes = pieces[0].From, plan.Bytes+further
	return slices.Concat([][]byte{logcopy.PlanRecord(plan)}, records, [][]byte{logcopy.ResultRecord(saved)})
}

// writePoint gives each of ordersPieces an object of its own.
func writePoint(t *testing.T, dir string) {
	w := &points.Writer{Bucket: bucket.Directory(dir), Series: "cluster", Ticket: 1, Token: 0xabc}
	l := &points.Log{Log: logcopy.Log{Key: ordersKey, Short: "it was offline", Missing: 4}}
	l.Reset(ordersPieces()[0].From)
	for i, piece := range ordersPieces() {
		plain := piece.AppendTo(nil)
		packed, err := w.Recipients.Pack(nil, plain)
		check(t, err)
		extent, err := w.AddOfTopic(t.Context(), fmt.Sprint(i), packed, int64(len(plain)))
		check(t, err)
		l.Put(piece.From, points.LogExtent{Extent: extent, End: piece.End(), Bytes: piece.Bytes(), Joins: i})
	}
	meta := &points.Chain{Group: actors.GroupMeta, Snapshot: points.Snapshot{Index: 1, Term: 1}, End: points.Position{Index: 1, Term: 1}}
	check(t, w.Close(t.Context(), points.Name{Ticket: 1, Token: 0xabc, Time: time.UnixMilli(0)}, &points.Manifest{Chains: []*points.Chain{meta}, Logs: []*points.Log{l}}))
}

func openPoint(t *testing.T, dir string) *points.Reader {
	all, err := points.List(t.Context(), bucket.Directory(dir))
	check(t, err)
	r, err := points.Open(t.Context(), bucket.Directory(dir), all[0])
	check(t, err)
	r.Parallel = 16
	return r
}

func logTarget(t *testing.T) recovery.Target {
	to := target(t.TempDir())
	to.Logs = recovery.LogOptions{Kinds: []ringactor.Kind{topiclog.Topics("*", topiclog.Files("events"))}, Only: []string{"ord*/1-2"}}
	return to
}

func restoreFile(file []byte, to recovery.Target) error {
	_, err := recovery.Restore(bytes.NewReader(file), to)
	return err
}

// contentOf describes the log as a node would find it.
func contentOf(t *testing.T, to recovery.Target) (text string) {
	files, host := topiclog.Files("events"), topic.Host{Node: to.NodeID, DataDir: to.DataDir}
	keys, err := files.List(t.Context(), host)
	if err != nil {
		return err.Error()
	}
	if len(keys) == 0 {
		return ""
	}
	log, err := files.Open(t.Context(), host, topic.Key(ordersKey), 1)
	check(t, err)
	defer log.Close()
	for at, end := log.Bounds(); at.Offset < end.Offset; {
		batches, err := log.Read(t.Context(), at.Offset, 1<<20)
		if errors.Is(err, storage.ErrDamaged) {
			text += fmt.Sprintf("%d is damaged; ", at.Offset)
			at.Offset++
			continue
		}
		check(t, err)
		for _, b := range batches {
			text += fmt.Sprintf("%d/%d at %d by %d#%d %q; ", b.Epoch, b.Offset, b.Time, b.Writer, b.Sequence, b.Events)
			at = b.End()
		}
	}
	return text
}

func hasLog(t *testing.T, to recovery.Target, want string) {
	t.Helper()
	if got := contentOf(t, to); got != want {
		t.Fatalf("the log has\n%s\nwant\n%s", got, want)
	}
}

// The golden data has the formats RVBACK02 to RVBACK04, and RVPOIN02 to RVPOIN04. It is never rewritten: a new format gets data of its own.
func TestGoldenLogsAreRestored(t *testing.T) {
	golden, err := os.ReadFile("testdata/logs-format2.backup")
	check(t, err)
	golden3, err := os.ReadFile("testdata/logs-format3.backup")
	check(t, err)
	golden4, err := os.ReadFile("testdata/logs-format4.backup")
	check(t, err)
	for _, file := range [][]byte{golden, golden3, golden4, fileOf(t, 0, ordersPieces()...)} {
		to := logTarget(t)
		check(t, restoreFile(file, to))
		hasLog(t, to, wholeLog)
	}
	fresh := t.TempDir()
	writePoint(t, fresh)
	if point := openPoint(t, fresh); !point.HasNewBatches || !point.HasLargeBatches {
		t.Error("a new point with logs doesn't have the fourth format")
	}
	for _, dir := range []string{"testdata/logs-format2", "testdata/logs-format3", "testdata/logs-format4", fresh} {
		to := logTarget(t)
		result, err := recovery.RestorePoint(t.Context(), openPoint(t, dir), to)
		check(t, err)
		hasLog(t, to, wholeLog)
		if l := result.Logs[0]; l.Start != 10 || l.End != 15 || l.Short != "it was offline" || l.Missing != 4 {
			t.Errorf("%s: the restore reports %+v", dir, l)
		}
	}
}

func TestGoldenBackupThatRefersToArchivesIsRestored(t *testing.T) {
	golden, err := os.ReadFile("testdata/logs-format6.backup")
	check(t, err)
	var fresh bytes.Buffer
	_, err = recovery.NewWriter(&fresh, recovery.Header{ClusterID: "cluster", HasLogs: true, RefersToArchives: true})
	check(t, err)
	if !bytes.HasPrefix(golden, fresh.Bytes()) || !bytes.HasPrefix(golden, []byte("RVBACK06")) {
		t.Errorf("such a backup begins with %q, unlike the golden one", fresh.Bytes())
	}
	to := logTarget(t)
	check(t, restoreFile(golden, to))
	hasLog(t, to, wholeLog)
}

// The golden data has the formats RVBACK05 and RVPOIN05, and one batch with 100,000 empty events from offset 10 on.
func TestGoldenBatchOfManyRecordsIsRestored(t *testing.T) {
	file, err := os.ReadFile("testdata/logs-format5.backup")
	check(t, err)
	point, fromFile, fromPoint := openPoint(t, "testdata/logs-format5"), logTarget(t), logTarget(t)
	if !bytes.HasPrefix(file, []byte("RVBACK05")) || !point.HasManyRecords {
		t.Error("the golden data doesn't have the fifth formats")
	}
	check(t, restoreFile(file, fromFile))
	_, err = recovery.RestorePoint(t.Context(), point, fromPoint)
	check(t, err)
	want := fmt.Sprintf("1/10 at 110 by 7#10 %q; ", make([]string, 100_000))
	if contentOf(t, fromFile) != want || contentOf(t, fromPoint) != want {
		t.Error("a restored log has other events")
	}
}

func TestLostObjectsNameTheirEvents(t *testing.T) {
	for name, harm := range map[string]func(string) error{"is missing": os.Remove, "is damaged": func(path string) error { return os.Truncate(path, 3) }} {
		dir, to := t.TempDir(), logTarget(t)
		writePoint(t, dir)
		point := openPoint(t, dir)
		check(t, harm(filepath.Join(dir, "cluster", "data", point.Logs[0].Extents[1].Object)))
		logs, err := recovery.VerifyLogs(t.Context(), point)
		check(t, err)
		if losses := logs[0].Losses; len(losses) != 1 || !strings.Contains(losses[0], "from offset 12 up to 13") || !strings.Contains(losses[0], name) {
			t.Errorf("the object %s, and the losses are %q", name, losses)
		}
		_, err = recovery.RestorePoint(t.Context(), point, to)
		refuses(t, err, `partition 2 of topic "orders": the events from offset 12 up to 13 are lost`)
		hasLog(t, to, "")
		to.Logs.SkipDamaged = true
		_, err = recovery.RestorePoint(t.Context(), point, to)
		check(t, err)
		hasLog(t, to, `1/10 at 110 by 7#10 ["tea" ""]; 12 is damaged; 13 is damaged; 3/14 at 114 by 7#14 ["salt"]; `)
	}
}

func TestDamagedFilesLeaveNoLog(t *testing.T) {
	file := fileOf(t, 0, ordersPieces()...)
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 3
		for _, damaged := range [][]byte{flipped, file[:i]} {
			if _, err := recovery.Inspect(bytes.NewReader(damaged)); !errors.Is(err, recovery.ErrDamaged) && !errors.Is(err, recovery.ErrNewerFormat) {
				t.Fatalf("damage at byte %d gives %v", i, err)
			}
		}
	}
	to := logTarget(t)
	refuses(t, restoreFile(bytes.Replace(file, []byte("salt"), []byte("malt"), 1), to), `partition 2 of topic "orders": from offset 13 on`)
	hasLog(t, to, "")
}

func TestSurvivingCopiesKeepTheirEvents(t *testing.T) {
	to, pieces := logTarget(t), ordersPieces()
	check(t, restoreFile(fileOf(t, 0, pieces[0]), to))
	older := contentOf(t, to)
	otherHistory := logcopy.Piece{From: pieces[0].From, Batches: []logcopy.Batch{batchOf(2, 10, "coffee")}}
	for _, misfit := range []logcopy.Piece{pieces[2], otherHistory} {
		refuses(t, restoreFile(fileOf(t, 0, misfit), to), "has an older copy, which ends at offset 12")
		hasLog(t, to, older)
	}
	for _, file := range [][]byte{fileOf(t, 0, pieces...), fileOf(t, 0, pieces[0])} {
		check(t, restoreFile(file, to))
		hasLog(t, to, wholeLog)
	}
}

// A cluster that was restored without a log has an empty copy with a later epoch, which would lead.
func TestNewerCopyThatLacksSavedEventsIsReported(t *testing.T) {
	pieces := ordersPieces()
	for _, newer := range []logcopy.Piece{
		{Batches: []logcopy.Batch{batchOf(9, 0)}},
		{From: pieces[0].From, Batches: []logcopy.Batch{pieces[0].Batches[0], batchOf(9, 12, "a", "b", "c", "d")}},
	} {
		to := logTarget(t)
		check(t, restoreFile(fileOf(t, 0, newer), to))
		before := contentOf(t, to)
		refuses(t, restoreFile(fileOf(t, 0, pieces...), to), fmt.Sprintf("without the backup's events from offset %d up to 15", max(newer.Batches[len(newer.Batches)-1].Offset, 10)))
		hasLog(t, to, before)
	}
}

func TestLogThatLosesItsLastObjectIsShort(t *testing.T) {
	dir, to := t.TempDir(), logTarget(t)
	writePoint(t, dir)
	point := openPoint(t, dir)
	point.Logs[0].Short = ""
	check(t, os.Remove(filepath.Join(dir, "cluster", "data", point.Logs[0].Extents[2].Object)))
	to.Logs.SkipDamaged = true
	result, err := recovery.RestorePoint(t.Context(), point, to)
	check(t, err)
	if l := result.Logs[0]; l.End != 13 || l.Short == "" || l.Missing != 4+2 {
		t.Errorf("the restore reports %+v", l)
	}
}

func TestLogBeginsAgainIfTheRetentionHasOvertakenItsBackup(t *testing.T) {
	to, later := logTarget(t), logcopy.Piece{From: logcopy.Position{Epoch: 3, Offset: 20}, Batches: []logcopy.Batch{batchOf(3, 20, "rice")}}
	check(t, restoreFile(fileOf(t, 0, ordersPieces()[0], later), to))
	hasLog(t, to, `3/20 at 120 by 7#20 ["rice"]; `)
}

// From any of its steps on, a restore can change nothing more, as if it had been killed.
func TestHalfARestoredLogIsNeverUsed(t *testing.T) {
	file, marked := fileOf(t, 0, ordersPieces()...), 0
	for steps, err := 0, io.EOF; err != nil; steps += 7 {
		to, left := logTarget(t), steps
		stop := filesystem.Intercept(func(_, path string) error {
			if !strings.HasPrefix(path, filepath.Join(to.DataDir, "events")) {
				return nil
			}
			if left--; left < 0 {
				return errors.New("killed")
			}
			return nil
		})
		err = restoreFile(file, to)
		stop()
		if got := contentOf(t, to); strings.Contains(got, "a restore was interrupted") {
			marked++
		} else if got != "" && got != wholeLog {
			t.Fatalf("after %d steps, the log has %s", steps, got)
		}
		check(t, restoreFile(file, to))
		hasLog(t, to, wholeLog)
	}
	if marked == 0 {
		t.Error("no restore was interrupted in the middle")
	}
}

func TestRestoreOfLogsRefuses(t *testing.T) {
	file := fileOf(t, 0, ordersPieces()...)
	for pattern, want := range map[string]string{"orders/3": "has no log that matches", "orders/3-1": "the lower partition first", "a,b": "want one such as", "": "want one such as"} {
		to := logTarget(t)
		to.Logs.Only = []string{pattern}
		refuses(t, restoreFile(file, to), want)
	}
	refuses(t, restoreFile(file, target(t.TempDir())), "doesn't know their folder")
	to := logTarget(t)
	if _, isKnown := filesystem.VolumeOf(to.DataDir); isKnown {
		refuses(t, restoreFile(fileOf(t, 1<<60, ordersPieces()...), to), "which has room for")
	}
	to.Logs.Without = []string{"order"}
	refuses(t, restoreFile(file, to), "has no log that matches")
	to.Logs.Without = []string{"*"}
	refuses(t, restoreFile(file, to), "leave no log")
	hasLog(t, to, "")
}

// FuzzLogRecords gets past the checksums of the frames, which FuzzInspect rarely does.
func FuzzLogRecords(f *testing.F) {
	for _, piece := range ordersPieces() {
		records := recordsOf(0, []logcopy.Piece{piece})
		f.Add(records[0], records[1], records[2])
	}
	f.Fuzz(func(t *testing.T, plan, piece, result []byte) {
		var file bytes.Buffer
		w, err := recovery.NewWriter(&file, recovery.Header{HasLogs: true})
		check(t, errors.Join(err, w.AddLogData(plan), w.AddLogData(piece), w.AddLogData(result), w.Close()))
		if _, err := recovery.Inspect(&file); err != nil && !errors.Is(err, recovery.ErrDamaged) {
			t.Fatal(err)
		}
	})
}
