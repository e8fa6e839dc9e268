package topicsuite

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func TestEachSystemReturnsWhatWasAppended(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, system := range []string{rivven, example, natsSystem} {
		t.Run(system, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), roundTimeout)
			defer cancel()
			var d deployment
			defer d.close()
			// A partition gets more than one page.
			j, err := d.startServers(ctx, runner.Round{Suite: "topic", System: system}, traffic{Callers: 1, Batch: 64, Partitions: 2})
			if err != nil {
				t.Fatal(err)
			}
			c, err := connect(ctx, j)
			if err != nil {
				t.Fatal(err)
			}
			defer c.close()
			if err := fillAndTour(ctx, newCallers(*j.Traffic, c), 40); err != nil {
				t.Error(err)
			}
		})
	}
}

// fillAndTour appends batches one after the other, and reads one more than that, so that the tour begins again.
func fillAndTour(ctx context.Context, cs *callers, batches int) error {
	for range batches {
		if err := cs.append(ctx, 0); err != nil {
			return err
		}
	}
	if err := cs.check(ctx); err != nil {
		return err
	}
	for err := range cs.tour(ctx, 0) {
		if batches--; err != nil || batches < 0 {
			return err
		}
	}
	return nil
}

// faultyLog is one partition in memory. fault changes its batches after the third append.
type faultyLog struct {
	batches [][]byte
	appends int
	fault   func([][]byte) [][]byte
}

func (l *faultyLog) append(_ context.Context, _ int, batch []byte) (place, error) {
	at := place{index: uint64(len(l.batches))}
	l.batches = append(l.batches, slices.Clone(batch))
	if l.appends++; l.appends == 3 {
		l.batches = l.fault(l.batches)
	}
	return at, nil
}

func (l *faultyLog) read(_ context.Context, _ int, from place) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for event := range slices.Chunk(slices.Concat(l.batches[from.index:]...), eventBytes) {
			if !yield(event, nil) {
				return
			}
		}
	}
}

func (*faultyLog) close() {}

func TestWrongAnswersAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		appends int
		fault   func([][]byte) [][]byte
		want    string
	}{
		"overwritten":  {4, func(b [][]byte) [][]byte { return b[:2] }, "as number 2 of log 0, want 3"},
		"stored twice": {4, func(b [][]byte) [][]byte { return append(b, b[2]) }, "as number 4 of log 0, want 3"},
		"lost":         {3, func(b [][]byte) [][]byte { return b[:2] }, "ends before its batch 2"},
		"swapped":      {3, func(b [][]byte) [][]byte { return [][]byte{b[1], b[0], b[2]} }, "batch 1 of log 0 has an event that was not appended"},
		"changed":      {3, func(b [][]byte) [][]byte { b[0][2*eventBytes-1]++; return b }, "batch 0 of log 0 has an event that was not appended"},
	} {
		cs := newCallers(traffic{Callers: 1, Batch: 2, Partitions: 1}, &faultyLog{fault: c.fault})
		if err := fillAndTour(t.Context(), cs, c.appends); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestOrdersAreJSONThatShrinksAsTheManualSays(t *testing.T) {
	batch := payload.Orders(64)
	for event := range slices.Chunk(batch, eventBytes) {
		if !json.Valid(event) {
			t.Fatalf("%s", event)
		}
	}
	ratio := float64(len(batch)) / float64(len(s2.EncodeSnappy(nil, batch)))
	if t.Log(ratio); ratio < 2.5 || ratio > 2.8 {
		t.Errorf("S2 shrinks them %.2f times", ratio)
	}
}
