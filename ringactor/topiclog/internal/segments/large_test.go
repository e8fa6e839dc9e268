package segments

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Release 0.11 refuses a head whose magic it doesn't know. It must keep opening a log until that has a batch with one byte too many.
func TestLogWithALargeBatchHasMagicsOfItsOwn(t *testing.T) {
	plainKey := topic.Key{Topic: "orders", TopicID: "00112233445566778899aabbccddeeff"}
	for _, test := range []struct {
		key           topic.Key
		before, after string
	}{{recordsKey, "RVTLOG22", "RVTLOG32"}, {plainKey, "RVTLOG02", "RVTLOG42"}} {
		host := topic.Host{Node: 1, DataDir: t.TempDir()}
		opened, err := InDirectory("events").Open(t.Context(), host, test.key, 1)
		must(t, err)
		half := make([]byte, storage.MaxBytes/2)
		batches := [][][]byte{{half, half}, {half, half, {1}}}
		for i, want := range []string{test.before, test.after} {
			b := logpb.Encode(batches[i], true)
			b.Epoch, b.Offset = 1, uint64(2*i)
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
		got, err := opened.Read(t.Context(), 2, 0)
		if err != nil || opened.ID() != 1 || !bytes.Equal(bytes.Join(got[0].Events, nil), bytes.Join(batches[1], nil)) {
			t.Errorf("the golden log %s has lost its large batch: %v", test.after, err)
		}
		must(t, opened.Close())
	}
}
