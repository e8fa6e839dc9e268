package segments

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// A copy has stopped anywhere, perhaps with batches that the log doesn't have. It must give all common batches, and no other.
func TestStoppedCopyFillsAGapAcrossElections(t *testing.T) {
	for seed := range await.ScaleLong[uint64](50, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, ctx := rand.New(rand.NewPCG(seed, 2)), t.Context()
			all := history(r)
			common := 2 + r.IntN(50)
			own := slices.Clone(all[:common])
			if all[common].Count == 0 {
				stray := logpb.Encode([][]byte{[]byte("stray")}, false)
				stray.Epoch, stray.Offset = own[common-1].Epoch, own[common-1].End().Offset
				own = append(own, stray)
			}
			stopped := open(t, newTestDisk(lost, 0).storage(), 1)
			must(t, errors.Join(stopped.AppendPacked(ctx, own), stopped.Sync(ctx)))

			d := newTestDisk(lost, 0)
			l := open(t, d.storage(), 2)
			must(t, errors.Join(l.AppendPacked(ctx, all), l.Sync(ctx)))
			if r.IntN(2) == 0 { // a log from before the landmarks learns them in a scrub
				for _, name := range []string{l.files.headName, l.files.stateName()} {
					d.put(name, withoutLandmarks(d.files[name].visible))
				}
				l = open(t, d.storage(), 9)
				scrubAll(t, l)
			}
			for _, s := range l.segments.all[r.IntN(2) : len(l.segments.all)-1] {
				delete(d.files, s.name)
			}
			l = open(t, d.storage(), 9)
			mendFrom(t, l, stopped)
			got := contents(t, l)
			has := func(batches []*logpb.Batch, b *logpb.Batch) bool {
				return slices.ContainsFunc(batches, func(a *logpb.Batch) bool { return a.End() == b.End() && bytes.Equal(a.Events, b.Events) })
			}
			for _, b := range slices.Concat(all[:common], got) {
				if b.Count > 0 && !(has(got, b) && has(all, b)) {
					t.Fatalf("the batch up to %v is missing or wrong; the gaps are %v, and the epochs end at %v", b.End(), l.gaps.all, l.head.epochEnds)
				}
			}
		})
	}
}

// A gap may hide an election at any time, so a power failure must not make the log forget it. That takes one more sync.
func TestEndOfAnEpochOutlastsAPowerFailure(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := open(t, d.storage(), 1)
	fill(t, l, 1, 9, 20)
	before := l.files.syncs
	fill(t, l, 3, 1, 20)
	if syncs := l.files.syncs - before; syncs != 4 {
		t.Errorf("three writes with an election between them took %d syncs, want 4", syncs)
	}
	d.crash()
	d.flip(l.files.headName, headSize+10*93)
	want := []cursor{{10 * 93, topic.Position{Epoch: 1, Offset: 10}}}
	if got := open(t, d.storage(), 2).head.epochEnds; !slices.Equal(got, want) {
		t.Errorf("the epochs end at %v, want %v", got, want)
	}
}

func TestTruncationForgetsTheEndsOfEpochs(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := open(t, d.storage(), 1)
	fill(t, l, 1, 400, 20)
	must(t, l.TruncateEnd(t.Context(), topic.Position{Epoch: 18, Offset: 180}))
	want := []cursor{{160 * 93, topic.Position{Epoch: 16, Offset: 160}}, {170 * 93, topic.Position{Epoch: 17, Offset: 170}}}
	if !slices.Equal(l.head.epochEnds, want) {
		t.Errorf("the epochs end at %v, want %v", l.head.epochEnds, want)
	}
}

func goldenLandmarks() state {
	s := state{id: 12, salt: 13, saves: 3, synced: 1 << 41}
	s.landmarks = landmarks{isStartExact: true, epochEnds: []cursor{{930, topic.Position{Epoch: 1, Offset: 10}}, {1 << 40, goldenStart}}}
	return s
}

func TestGoldenLandmarks(t *testing.T) {
	want, name := goldenLandmarks(), filepath.Join("testdata", landmarksMagic)
	if _, err := os.Stat(name); *record && err != nil {
		must(t, os.WriteFile(name, want.encode(), 0o644))
	}
	slot, err := os.ReadFile(name)
	must(t, err)
	if got, ok := decodeState(slot); !ok || !got.isStartExact || !slices.Equal(got.epochEnds, want.epochEnds) || !bytes.Equal(slot, want.encode()) {
		t.Errorf("the slot has %+v, or the format needs a new version", got)
	}
	want.saves++
	copy(slot, want.encode()[:stateSize2])
	if got, ok := decodeState(slot); !ok || got.epochEnds != nil {
		t.Errorf("after a torn write, the slot has %+v", got)
	}
}

func FuzzLandmarks(f *testing.F) {
	s := goldenLandmarks()
	golden := s.encode()
	const landmarksBodyAt = stateSize2 + landmarksHeaderSize
	f.Add(golden[landmarksBodyAt-2 : len(golden)-4])
	f.Fuzz(func(t *testing.T, data []byte) {
		slot := slices.Concat(golden[:landmarksBodyAt-2], data)
		got, ok := decodeState(le.AppendUint32(slot, landmarksSum(slot, stateSize2)))
		if size := len(got.encode()); !ok || size > slotSize {
			t.Errorf("the state is lost, or takes %d bytes", size)
		}
	})
}
