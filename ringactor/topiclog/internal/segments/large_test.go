package segments

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// An older release refuses a head whose magic it doesn't know. It must keep opening a log until that has a batch with
// one byte or one event too many.
func TestLogWithALargeBatchHasMagicsOfItsOwn(t *testing.T) {
	plainKey := topic.Key{Topic: "orders", TopicID: "00112233445566778899aabbccddeeff"}
	half := make([]byte, storage.MaxBytes/2)
	halves, most := [][]byte{half, half}, make([][]byte, storage.MaxEvents)
	for _, test := range []struct {
		key           topic.Key
		ordinary      [][]byte
		before, after string
	}{
		{recordsKey, halves, "RVTLOG22", "RVTLOG32"},
		{plainKey, halves, "RVTLOG02", "RVTLOG42"},
		{recordsKey, most, "RVTLOG22", "RVTLOG52"},
		{plainKey, most, "RVTLOG02", "RVTLOG62"},
	} {
		host := topic.Host{Node: 1, DataDir: t.TempDir()}
		opened, err := InDirectory("events").Open(t.Context(), host, test.key, 1)
		must(t, err)
		batches := [][][]byte{test.ordinary, append(slices.Clip(test.ordinary), []byte{1})}
		for i, want := range []string{test.before, test.after} {
			b := logpb.Encode(batches[i], true)
			b.Epoch, b.Offset = 1, uint64(i*len(test.ordinary))
			must(t, opened.(Log).AppendPacked(t.Context(), []*logpb.Batch{b}))
			heads, _ := filepath.Glob(filepath.Join(host.DataDir, "events", "orders", "*.head"))
			if head, err := os.ReadFile(heads[0]); err != nil || string(head[:8]) != want {
				t.Fatalf("after batch %d, the head begins with %.8s, want %s: %v", i, head, want, err)
			}
		}
		must(t, opened.Sync(t.Context()))
		must(t, opened.Close())

		golden := filepath.Join("testdata", test.after)
		if _, err := os.Stat(golden); *record && err != nil {
			must(t, os.CopyFS(golden, os.DirFS(filepath.Join(host.DataDir, "events"))))
		}
		host.DataDir = t.TempDir()
		must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
		opened, err = InDirectory("events").Open(t.Context(), host, test.key, 2)
		must(t, err)
		got, err := opened.Read(t.Context(), uint64(len(test.ordinary)), 0)
		if err != nil || opened.ID() != 1 || !slices.EqualFunc(got[0].Events, batches[1], bytes.Equal) {
			t.Errorf("the golden log %s has lost its large batch: %v", test.after, err)
		}
		must(t, opened.Close())
	}
}

// Tiny events compress so well that their batch is a small write.
func TestManyEventsOutlastAPowerFailureInTheJournalAndInTheTableOfWriters(t *testing.T) {
	const count = 100_000
	boot := func(d *testDisk) *log {
		s := d.boot()
		s.journal.size = 64 << 10
		s.journal.smallWrite = 16 << 10
		s.segmentBytes = 1 << 20
		s.checkpointBytes = 1 << 20
		l := openShared(t, s, topic.Host{}, 1, 1, &tally{})[0]
		l.KeepWriters(writertable.Max)
		return l
	}
	d := newTestDisk(lost, 0)
	l := boot(d)
	for writer := range uint64(2) { // the log joins the journal with the first batch, which syncs its head
		b := logpb.Encode(make([][]byte, count), true)
		b.Epoch, b.Offset, b.Writer = 1, writer*count, writer
		must(t, l.AppendPacked(t.Context(), []*logpb.Batch{b}))
		must(t, l.Sync(t.Context()))
	}
	if head := d.files[l.files.headName]; len(head.synced) == len(head.visible) {
		t.Fatal("the last batch didn't go through the journal")
	}
	d.crash()
	d = d.clone()
	l = boot(d)
	if got, err := l.Read(t.Context(), 2*count-1, 0); err != nil || len(got[0].Events) != count {
		t.Fatalf("the last batch is lost: %v", err)
	}

	_, end := l.Bounds()
	must(t, l.TruncateStart(t.Context(), end))
	l = boot(d)
	must(t, l.LoadWriters(t.Context()))
	status, err := l.Settle(t.Context(), 0)
	must(t, err)
	_, stamp := status.Writers.Table.Find(writertable.Question{Writer: 1})
	if stamp.Events != count || status.Writers.Damage != nil {
		t.Errorf("the table has the stamp %+v, and the damage %v", stamp, status.Writers.Damage)
	}
}
