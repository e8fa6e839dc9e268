package segments

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// logWithFloor has the batches 0 to 9 and 10 to 19 of epoch 3, and the floor 15.
func logWithFloor(t *testing.T, host topic.Host) Log {
	t.Helper()
	l := openInDirectory(t, host)
	must(t, l.Append(t.Context(), []storage.Batch{
		{Epoch: 3, Events: make([][]byte, 10)},
		{Epoch: 3, Offset: 10, Events: make([][]byte, 10)},
	}))
	must(t, l.Sync(t.Context()))
	must(t, l.TruncateStart(t.Context(), topic.Position{Epoch: 3, Offset: 10}))
	must(t, l.RaiseFloor(t.Context(), 15))
	return l
}

func openInDirectory(t *testing.T, host topic.Host) Log {
	t.Helper()
	opened, err := InDirectory("events").Open(t.Context(), host, recordsKey, 1)
	must(t, err)
	return opened.(Log)
}

func expectFloor(t *testing.T, l Log, want topic.Position) {
	t.Helper()
	if status, err := l.Settle(t.Context(), 0); err != nil || status.Floor != want {
		t.Errorf("the floor is %v, want %v: %v", status.Floor, want, err)
	}
}

func TestGoldenFloorOpens(t *testing.T) {
	golden := filepath.Join("testdata", "RVTLOG25")
	if _, err := os.Stat(golden); *record && err != nil {
		host := topic.Host{Node: 1, DataDir: t.TempDir()}
		must(t, logWithFloor(t, host).Close())
		must(t, os.CopyFS(golden, os.DirFS(filepath.Join(host.DataDir, "events"))))
	}
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
	l := openInDirectory(t, host)
	defer l.Close()
	expectFloor(t, l, topic.Position{Epoch: 3, Offset: 15})
}

func TestFloorGoesOnlyWithItsBatch(t *testing.T) {
	ctx := t.Context()
	for name, c := range map[string]struct {
		change func(Log) error
		want   topic.Position
	}{
		"a lower floor":  {func(l Log) error { return l.RaiseFloor(ctx, 12) }, topic.Position{Epoch: 3, Offset: 15}},
		"a higher floor": {func(l Log) error { return l.RaiseFloor(ctx, 19) }, topic.Position{Epoch: 3, Offset: 19}},
		"beyond the end": {func(l Log) error { return l.RaiseFloor(ctx, 20) }, topic.Position{Epoch: 3, Offset: 15}},
		"a trim":         {change: func(l Log) error { return l.TruncateStart(ctx, topic.Position{Epoch: 3, Offset: 20}) }},
		"a truncation":   {change: func(l Log) error { return l.TruncateEnd(ctx, topic.Position{Epoch: 3, Offset: 10}) }},
		"a reset":        {change: func(l Log) error { return l.Reset(ctx, topic.Position{Epoch: 4, Offset: 2}) }},
	} {
		t.Run(name, func(t *testing.T) {
			host := topic.Host{Node: 1, DataDir: t.TempDir()}
			l := logWithFloor(t, host)
			must(t, c.change(l))
			_, end := l.Bounds()
			must(t, l.Append(ctx, []storage.Batch{{Epoch: 5, Offset: end.Offset, Events: make([][]byte, 30)}}))
			must(t, l.Sync(ctx))
			must(t, l.Close())
			l = openInDirectory(t, host)
			defer l.Close()
			expectFloor(t, l, c.want)
		})
	}
}
