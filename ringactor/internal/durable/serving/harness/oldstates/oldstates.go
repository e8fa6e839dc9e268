// Package oldstates gives tests the states that partitions had at feature levels which no longer exist. No program can
// write these states any more, so their files are never rewritten.
package oldstates

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
)

// file is what a harness had stored at a time.
type file struct {
	Now time.Time
	// Snapshots has the snapshot of each kind, by its name.
	Snapshots map[string][]byte
}

// Load lets a harness go on from the states in testdata/old/NAME.json, as if its cluster had been upgraded since.
func Load(tb testing.TB, l *harness.Local, name string) {
	tb.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "old", name+".json")) //nolint:gosec // a test names the file
	if err != nil {
		tb.Fatal(err)
	}
	var f file
	if err := json.Unmarshal(data, &f); err != nil {
		tb.Fatalf("%s: %v", name, err)
	}
	states := map[string]replica.State{}
	for kind, snapshot := range f.Snapshots {
		if states[kind], err = replica.ReadState(bytes.NewReader(snapshot)); err != nil {
			tb.Fatalf("%s: kind %s: %v", name, kind, err)
		}
	}
	harness.Resume(l, f.Now, states)
}
