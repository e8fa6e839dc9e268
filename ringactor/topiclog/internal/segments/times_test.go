package segments

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// timedEvent is a record with a time and a value.
func timedEvent(ms int64) []byte {
	return append(binary.AppendVarint([]byte{0xb1}, ms), make([]byte, 400)...)
}

// timedBatch has that record in each form in turn: plain, in S2, and as one of Kafka's batches.
func timedBatch(at topic.Position, ms int64) *logpb.Batch {
	b := logpb.Encode([][]byte{timedEvent(ms)}, at.Offset%3 == 1)
	if at.Offset%3 == 2 {
		records := (&kmsg.Record{Length: 407, Value: make([]byte, 400)}).AppendTo(nil)
		raw := (&kmsg.RecordBatch{Length: int32(49 + len(records)), Magic: 2, FirstTimestamp: ms, MaxTimestamp: ms, NumRecords: 1, Records: records}).AppendTo(nil)
		b = logpb.WrapKafka([]kafkabatch.Checked{{Batch: raw, EventBytes: len(raw)}})
	}
	b.Epoch, b.Offset = at.Epoch, at.Offset
	return b
}

// timedLog is a log with the times of its events.
type timedLog struct {
	*log
	t     *testing.T
	disk  *testDisk
	epoch uint64
	times []int64
}

func newTimedLog(t *testing.T) *timedLog {
	l := &timedLog{t: t, disk: newTestDisk(lost, 0), epoch: 1}
	l.reopen()
	return l
}

func (l *timedLog) reopen() {
	opened, err := l.disk.storage().Open(l.t.Context(), topic.Host{}, recordsKey, 12)
	must(l.t, err)
	l.log = opened.(*log)
}

func (l *timedLog) add(ms int64) {
	b := timedBatch(topic.Position{Epoch: l.epoch, Offset: uint64(len(l.times))}, ms)
	must(l.t, errors.Join(l.AppendPacked(l.t.Context(), []*logpb.Batch{b}), l.Sync(l.t.Context())))
	l.times = append(l.times, ms)
}

// expectSeek returns the number of bytes that the search has read.
func (l *timedLog) expectSeek(ms int64) int {
	l.t.Helper()
	at, before := l.head.readableStart().end.Offset, l.disk.read
	want := at + uint64(slices.IndexFunc(append(slices.Clone(l.times[at:]), ms), func(t int64) bool { return t >= ms }))
	for {
		next, _, err := l.SkipOlder(l.t.Context(), at, ms)
		must(l.t, err)
		if next == at {
			break
		}
		at = next
	}
	if at != want {
		l.t.Fatalf("the search for %d stops at offset %d, want %d", ms, at, want)
	}
	return l.disk.read - before
}

func (l *timedLog) positionAt(offset uint64) topic.Position {
	at, err := l.StartFor(l.t.Context(), offset)
	must(l.t, err)
	return at
}

func TestSearchByTimeSurvivesEveryChangeOfTheLog(t *testing.T) {
	for seed := range uint64(20) {
		l, r := newTimedLog(t), rand.New(rand.NewPCG(seed, 0))
		for step := range int64(400) {
			start := l.head.readableStart().end.Offset
			some := start + r.Uint64N(uint64(len(l.times))-start+1)
			switch r.IntN(40) {
			case 0: // later events at the same offsets have higher times than the file says
				must(t, l.TruncateEnd(t.Context(), l.positionAt(some)))
				l.times = l.times[:some]
				l.epoch++
			case 1:
				must(t, l.TruncateStart(t.Context(), l.positionAt((start+some)/2)))
			case 2:
				l.reopen()
			case 3:
				if f := l.disk.files[l.files.timesName()]; f != nil {
					f.visible[r.IntN(len(f.visible))] ^= 1
				}
			default:
				l.add(step + r.Int64N(30))
			}
			l.expectSeek(step + 30 - r.Int64N(90))
		}
		must(t, l.Close())
		must(t, l.disk.storage().Drop(t.Context(), topic.Host{}, recordsKey))
		if names := l.disk.names(); len(names) > 0 {
			t.Fatalf("a dropped log leaves %q", names)
		}
	}
}

func TestSearchByTimeReadsLittle(t *testing.T) {
	const count = 15_000 // the file gets full several times
	l := newTimedLog(t)
	for i := range int64(count) {
		l.add(i ^ 7)
	}
	expectLittle := func(when string) {
		for _, ms := range []int64{count / 3, count - 100, 2 * count} {
			if read := l.expectSeek(ms); read > l.disk.bytes()/10 {
				t.Errorf("%s, the search for %d reads %d of %d bytes", when, ms, read, l.disk.bytes())
			}
		}
		if size := len(l.disk.files[l.files.timesName()].visible); size > maxStretches*stretchSize {
			t.Errorf("%s, the file has %d bytes", when, size)
		}
	}
	l.reopen()
	l.options.checkpointBytes = 64 << 10 // real stretches are much larger than their file too
	expectLittle("after a restart")
	delete(l.disk.files, l.files.timesName())
	l.expectSeek(2 * count)
	expectLittle("once an old log has been searched")
}

func TestLogWithKafkasBatchesHasMagicsOfItsOwn(t *testing.T) {
	l := newTimedLog(t)
	for i := range int64(12) {
		l.add(1000 - i)
		for _, name := range []string{l.files.headName, l.files.stateName()} {
			if got := l.disk.files[name].synced[:8]; string(got) != "RVTLOG22" {
				t.Fatalf("after batch %d, %s begins with %s, want RVTLOG22", i, name, got)
			}
		}
	}
	must(t, l.Close())

	golden := filepath.Join("testdata", "RVTLOG22")
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
	opened, err := InDirectory("events").Open(t.Context(), host, recordsKey, 1)
	must(t, err)
	defer opened.Close()
	for offset, ms := range l.times {
		batches, err := opened.Read(t.Context(), uint64(offset), 0)
		if err != nil || !bytes.Equal(batches[0].Events[0], timedEvent(ms)) {
			t.Fatalf("the golden log has %v at offset %d: %v", batches, offset, err)
		}
	}
	if got := opened.(*log).times.loadStretches(t.Context()); len(got) == 0 || got[0].from != 2 || got[0].latest != 998 {
		t.Errorf("the golden log has the stretches %+v", got)
	}
}
