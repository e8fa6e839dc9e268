package compacted

import (
	"context"
	"errors"
	"sort"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// largeLog is a cleaned table of 1 GiB in 4,096 carriers. Its batches hold only their headers, and it counts their full sizes.
type largeLog struct {
	batches   []*logpb.Batch
	sizes     []int
	visible   uint64
	end       uint64
	readBytes int
}

const (
	largeCarriers, perCarrier = 4096, 256
	largeHorizon              = largeCarriers * perCarrier
	largeEpoch                = 1
)

var someRecord = []byte("\xb3\x08\x01kv")

// newLargeLog puts some batches of 256 KiB after each carrier, and after the base. The carrier i has the time i.
func newLargeLog(between func(carrier int) int, after int) *largeLog {
	l := &largeLog{visible: largeHorizon, end: largeHorizon}
	l.addHidden(&Hidden{Kind: Opening}, 100)
	carrier := FirstCarrier(largeHorizon)
	for i := range largeCarriers {
		carrier.Add(Record{Offset: uint64(i+1)*perCarrier - 1, Epoch: largeEpoch, TimeMs: int64(i), Data: someRecord})
		l.addHidden(carrier, CarrierBytes)
		carrier = carrier.NextCarrier()
		l.addRecords(between(i))
	}
	l.addRecords(after)
	return l
}

func (l *largeLog) add(b *logpb.Batch, size int) {
	b.Epoch, b.Offset, b.Time = largeEpoch, l.end, largeCarriers
	l.batches, l.sizes, l.end = append(l.batches, b), append(l.sizes, size), b.End().Offset
}

func (l *largeLog) addHidden(h *Hidden, size int) {
	h.Epoch, h.At, h.Visible = largeEpoch, l.end, l.visible
	l.add(logpb.Encode([][]byte{h.Encode()}, false), size)
}

// Readers only weigh these batches, so they can share one body.
var recordsBody = make([]byte, CarrierBytes)

func (l *largeLog) addRecords(batches int) {
	for range batches {
		l.add(&logpb.Batch{Count: perCarrier, Events: recordsBody}, CarrierBytes)
		l.visible = l.end
	}
}

func (l *largeLog) answer() Answer {
	return Answer{Answer: &logpb.Answer{Start: &logpb.Mark{Offset: largeHorizon}, End: &logpb.Mark{Epoch: largeEpoch, Offset: l.end}}, Epoch: largeEpoch}
}

func (l *largeLog) Read(_ context.Context, q Query) (Answer, error) {
	a, first := l.answer(), 0
	if q.From != nil {
		first = sort.Search(len(l.batches), func(i int) bool { return l.batches[i].End().Offset > q.From.Offset })
	}
	for i := first; q.SkipsRecords && i < min(first+64, len(l.batches)) && l.batches[i].Count > 1; i++ {
		b := l.batches[i]
		a.Batches = append(a.Batches, &logpb.Batch{Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Count: b.Count})
		l.readBytes += 4 << 10
	}
	if len(a.Batches) > 0 {
		return a, nil
	}
	for i, size := first, 0; i < len(l.batches) && (i == first || size+l.sizes[i] <= q.MaxBytes); i++ {
		a.Batches = append(a.Batches, l.batches[i])
		size += l.sizes[i]
		l.readBytes += l.sizes[i]
	}
	return a, nil
}

// Ask answers a search for a time with the opening, because all of the table is older than that.
func (l *largeLog) Ask(context.Context, func() *logpb.Request) (Answer, error) {
	a := l.answer()
	a.At = a.Start
	return a, nil
}

func (*largeLog) Append(context.Context, []byte) (uint64, error) { return 0, errors.ErrUnsupported }

// cost fails unless a reader without any hints reads at most so many MB.
func (l *largeLog) cost(t *testing.T, what string, limitMB int, read func(*View)) {
	t.Helper()
	l.readBytes = 0
	read(new(Cache).View(topic.Key{}, l))
	if l.readBytes > limitMB*1e6 {
		t.Errorf("%s has cost %d MB, want at most %d", what, l.readBytes/1e6, limitMB)
	}
}

func TestReadersFindTheirCarrierWithFewReads(t *testing.T) {
	for name, row := range map[string]struct {
		between        func(int) int
		after, limitMB int
	}{
		"an idle table":          {func(int) int { return 0 }, 0, 10},
		"a table that has grown": {func(int) int { return 0 }, 4096, 15},
		"a busy pass":            {func(int) int { return 1 }, 4096, 20},
		"a pass amid bursts":     {func(i int) int { return 8 * (i % 16 / 15) }, 4096, 20}, // the log has 2.5 GiB
		"an outrun pass":         {func(int) int { return 8 }, 4096, 20},                   // the log has 10 GiB
	} {
		t.Run(name, func(t *testing.T) {
			l := newLargeLog(row.between, row.after)
			for _, target := range []int64{0, 1, 700, 2048, 3333, largeCarriers - 1} {
				want := uint64(target+1)*perCarrier - 1
				l.cost(t, "a reader", row.limitMB, func(v *View) {
					page, err := v.Read(t.Context(), Query{From: &topic.Position{Offset: want - 1}, MaxBytes: 1 << 20})
					if err != nil || len(page.Carried) == 0 || page.Carried[0].Offset != want {
						t.Fatalf("a reader before offset %d gets %+v: %v", want, page, err)
					}
				})
				l.cost(t, "a seek", row.limitMB, func(v *View) {
					if at, err := v.FindTime(t.Context(), target); err != nil || at.Offset != want {
						t.Fatalf("the time %d is found at %v, want %d: %v", target, at, want, err)
					}
				})
			}
			l.cost(t, "a check of the base", row.limitMB, func(v *View) {
				if err := v.CheckBase(t.Context()); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// This is a consumer that had read all records before the pass, and comes back for the newer ones.
func TestReaderAtTheHorizonPassesOverTheCarriers(t *testing.T) {
	l := newLargeLog(func(int) int { return 0 }, 100)
	l.cost(t, "the reader", 10, func(v *View) {
		page, err := v.Read(t.Context(), Query{From: &topic.Position{Offset: largeHorizon}, MaxBytes: 1 << 20})
		if want := uint64(largeHorizon + 1 + largeCarriers); err != nil || len(page.Batches) == 0 || page.Batches[0].Offset != want {
			t.Fatalf("the reader doesn't get the record at %d: %v", want, err)
		}
	})
}
