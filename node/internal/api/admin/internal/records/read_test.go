package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const topicID = "000102030405060708090a0b0c0d0e0f"

// memoryLogs has one topic, whose offsets may have holes.
type memoryLogs struct {
	Logs
	events [][]topiclog.Event
	// start is the offset before which all partitions are trimmed, and down a partition that doesn't answer, or -1.
	start   uint64
	down    int
	fetches int
	fetched int // events
	onFetch func()
	// lostFrom is the offset from which epoch 2 has replaced the events of epoch 1, or nil.
	lostFrom *uint64
	// runs are the transactions of partition 0.
	runs []ledger.Run
	// waits counts the requests that have waited for records in partition 0.
	waits int
}

func (m *memoryLogs) topic() Topic {
	return Topic{Name: "orders", ID: topicID, Partitions: uint32(len(m.events)), HasRecords: true}
}

func (m *memoryLogs) Bounds(_ context.Context, _ string, number uint32) (start, end topiclog.Cursor, _ error) {
	if int(number) == m.down {
		return start, end, partition.ErrNoLeader
	}
	if events := m.events[number]; len(events) > 0 {
		end.Offset = events[len(events)-1].Offset + 1
	}
	end.Epoch = m.epochAt(math.MaxUint64)
	return topiclog.Cursor{Offset: m.start}, end, nil
}

func (m *memoryLogs) epochAt(offset uint64) uint64 {
	if m.lostFrom != nil && offset >= *m.lostFrom {
		return 2
	}
	return 1
}

func (m *memoryLogs) Fetch(_ context.Context, _ string, number uint32, from topiclog.Cursor,
	_ kafkabatch.Reading) (topiclog.Page, []kafkabatch.Stored, error) {
	if number == 0 {
		m.waits++
	}
	return topiclog.Page{Next: from}, nil, nil
}

func (m *memoryLogs) Inspect(_ context.Context, _ string, number uint32, from topiclog.Cursor, maxBytes int) (topiclog.Page, []ledger.Run, error) {
	m.fetches++
	if m.onFetch != nil {
		m.onFetch()
	}
	if int(number) == m.down {
		return topiclog.Page{}, nil, partition.ErrNoLeader
	}
	if m.lostFrom != nil && from.Epoch == 1 && from.Offset > *m.lostFrom {
		next := topiclog.Cursor{TopicID: topicID, Epoch: 1, Offset: *m.lostFrom}
		return topiclog.Page{}, nil, &topiclog.LostError{Why: "parted", Next: next}
	}
	if from.Offset < m.start {
		return topiclog.Page{}, nil, &topiclog.LostError{Why: "trimmed", Next: topiclog.Cursor{TopicID: topicID, Offset: m.start}}
	}
	out := topiclog.Page{Partition: number, Next: from}
	for _, e := range m.events[number] {
		if e.Offset < from.Offset {
			continue
		}
		maxBytes -= len(e.Data)
		if maxBytes < 0 && len(out.Events) > 0 {
			break
		}
		e.Next = topiclog.Cursor{TopicID: topicID, Epoch: m.epochAt(e.Offset), Offset: e.Offset + 1}
		out.Events = append(out.Events, e)
		out.Next = e.Next
	}
	m.fetched += len(out.Events)
	if number == 0 {
		return out, m.runs, nil
	}
	return out, nil, nil
}

var filler = []byte(strings.Repeat("x", 3<<20))

// drawLogs returns partitions with holes, equal times, and values of very different sizes.
func drawLogs(random *rand.Rand) *memoryLogs {
	m := &memoryLogs{events: make([][]topiclog.Event, 1+random.IntN(5)), down: -1}
	for i := range m.events {
		offset, millis := uint64(0), int64(1000)
		largest := []int{10, 10, 10_000, len(filler)}[random.IntN(4)]
		for range random.IntN(120) {
			offset += []uint64{0, 0, 0, 5, 100_000}[random.IntN(5)]
			millis += random.Int64N(3)
			e := topiclog.Event{Offset: offset, Time: time.UnixMilli(millis), Data: filler[:random.IntN(largest)]}
			e.Key = fmt.Appendf(nil, "key %d", random.IntN(8))
			m.events[i] = append(m.events[i], e)
			offset++
		}
	}
	return m
}

func readAll(t *testing.T, s *Service, topic Topic, q client.RecordQuery) (all []client.Record, skipped []client.SkippedRecords) {
	t.Helper()
	for range 100_000 {
		page, err := s.Read(t.Context(), t.Context(), topic, &q)
		if err != nil {
			t.Fatal(err)
		}
		weight := 0
		for _, r := range page.Records {
			weight += len(*r.Value)
			r.Value = nil
			all = append(all, r)
		}
		if len(page.Records) > max(q.Limit, defaultLimit) || len(page.Records) > 1 && weight > maxPageWeight {
			t.Fatalf("a page has %d records with %d bytes", len(page.Records), weight)
		}
		skipped = append(skipped, page.Skipped...)
		if q.Cursor = page.Next; q.Cursor == "" {
			return all, skipped
		}
	}
	t.Fatal("the read doesn't end")
	return nil, nil
}

func TestPagesHaveEachMatchOnceAndInOrder(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		logs := drawLogs(random)
		s := New(logs)
		s.work = []time.Duration{0, time.Hour}[random.IntN(2)] // with 0, each request takes one step
		q := client.RecordQuery{Limit: 1 + random.IntN(40), Whole: random.IntN(8) == 0}
		q.From = []client.RecordStart{client.FromNewest, client.FromOldest}[random.IntN(2)]
		if random.IntN(2) == 0 {
			q.Search = &client.RecordSearch{Text: "key 3", In: client.InKey}
		}
		if seed >= 30 { // a bulk read
			q = client.RecordQuery{From: client.FromOldest, Limit: minBulkLimit, Whole: seed%2 == 0}
		}
		got, _ := readAll(t, s, logs.topic(), q)
		if q.From == client.FromNewest {
			slices.Reverse(got)
		}
		if !slices.IsSortedFunc(got, func(a, b client.Record) int { return a.Time.Compare(b.Time) }) {
			t.Fatalf("seed %d: the records aren't in the order of their times", seed)
		}
		for number, events := range logs.events {
			var want, have []uint64
			for _, e := range events {
				if q.Search == nil || string(e.Key) == "key 3" {
					want = append(want, e.Offset)
				}
			}
			for _, r := range got {
				if int(r.Partition) == number {
					have = append(have, r.Offset)
				}
			}
			if !slices.Equal(have, want) {
				t.Fatalf("seed %d, partition %d: offsets %v, want %v", seed, number, have, want)
			}
		}
	}
}

// evenLogs returns partitions whose events all have one size.
func evenLogs(partitions, events, size int) *memoryLogs {
	m := &memoryLogs{events: make([][]topiclog.Event, partitions), down: -1}
	for i := range partitions * events {
		e := topiclog.Event{Offset: uint64(i / partitions), Time: time.UnixMilli(int64(i)), Data: filler[:size]}
		m.events[i%partitions] = append(m.events[i%partitions], e)
	}
	return m
}

func TestSearchStopsAtItsBound(t *testing.T) {
	for _, from := range []client.RecordStart{client.FromNewest, client.FromOldest} {
		logs := evenLogs(1, 1000, 1<<20)
		s := New(logs)
		s.work = time.Hour
		q := &client.RecordQuery{From: from, Search: &client.RecordSearch{Text: "tea", In: client.InKey}}
		page, err := s.Read(t.Context(), t.Context(), logs.topic(), q)
		if err != nil {
			t.Fatal(err)
		}
		if page.Next == "" || page.Total != 1000 || page.Remaining > 800 || page.ScannedBytes > maxScannedBytes+4*windowBytes {
			t.Errorf("from %s: %+v", from, page)
		}
	}
}

func TestSearchEndsWithItsCallerAndLetsOthersRead(t *testing.T) {
	logs := evenLogs(1, 1000, 1<<20)
	s := New(logs)
	ctx, leave := context.WithCancel(t.Context())
	logs.onFetch = func() {
		logs.onFetch = nil
		if _, err := s.Get(t.Context(), logs.topic(), 0, 7); err != nil {
			t.Errorf("a read beside the search: %v", err)
		}
		leave()
	}
	q := &client.RecordQuery{Search: &client.RecordSearch{Text: "tea"}}
	if _, err := s.Read(ctx, ctx, logs.topic(), q); !errors.Is(err, context.Canceled) || logs.fetches != 2 || s.searches.Taken() != 0 {
		t.Errorf("%v after %d fetches, with %d turns taken", err, logs.fetches, s.searches.Taken())
	}
}

func TestReadTellsWhatItLeavesOut(t *testing.T) {
	for _, from := range []client.RecordStart{client.FromNewest, client.FromOldest} {
		logs := evenLogs(2, 10, 1)
		logs.down = 0
		logs.onFetch = func() { logs.start = 4 }
		got, skipped := readAll(t, New(logs), logs.topic(), client.RecordQuery{From: from})
		want := []client.SkippedRecords{
			{Partition: 0, Unavailable: true, Why: partition.ErrNoLeader.Error()},
			{Partition: 1, From: 0, To: 4, Why: "trimmed"},
		}
		if len(got) != 6 || !slices.Equal(skipped, want) {
			t.Errorf("from %s: %d records, and skipped %+v", from, len(got), skipped)
		}
	}
}

func TestFilter(t *testing.T) {
	e := &topiclog.Event{Key: []byte("Käse"), Data: []byte("green\xff TEA"), Headers: []topiclog.Header{{Key: "trace", Value: []byte("4711")}}}
	for i, c := range []struct {
		search client.RecordSearch
		want   bool
	}{
		{client.RecordSearch{Text: "TEA"}, true},
		{client.RecordSearch{Text: "tea"}, false},
		{client.RecordSearch{Text: "tea", IgnoreCase: true}, true},
		{client.RecordSearch{Text: "KÄSE", IgnoreCase: true, Exact: true}, true},
		{client.RecordSearch{Text: "Käs", Exact: true}, false},
		{client.RecordSearch{Text: "TEA", In: client.InKey}, false},
		{client.RecordSearch{Text: "Käse", In: client.InValue}, false},
		{client.RecordSearch{Text: "trace", In: client.InHeaders}, true},
		{client.RecordSearch{Text: "471"}, true},
		{client.RecordSearch{TextBase64: []byte("N\xff"), IgnoreCase: true}, true},
		{client.RecordSearch{TextBase64: []byte("n\xfe"), IgnoreCase: true}, false},
		{client.RecordSearch{Text: "Käse", Tombstones: true}, false},
	} {
		if f, err := newFilter(&c.search); err != nil || f.keeps(e, false) != c.want {
			t.Errorf("case %d: want %t, error %v", i, c.want, err)
		}
	}
}

func TestLowerAgreesWithTheLibrary(t *testing.T) {
	var all strings.Builder
	for r := range rune(0x500) {
		all.WriteRune(r)
	}
	for shift := range 8 {
		text := all.String()[shift:]
		if got := string(appendLower(nil, []byte(text))); got != strings.ToLower(text) {
			t.Errorf("from byte %d: %q", shift, got)
		}
	}
}

func TestPreviewEndsBetweenCharacters(t *testing.T) {
	e := &topiclog.Event{Data: []byte("x" + strings.Repeat("€", 2000)), Headers: make([]topiclog.Header, 1000)}
	e.Key = []byte("x" + strings.Repeat("ü", 3000))
	e.ProducedAt = time.UnixMilli(1 << 60)
	r, _ := (&page{}).show(e, false)
	if !r.Cut || r.Key == nil || len(*r.Key) != 4095 || r.ValueSize != 6001 || len(r.Headers) > 50 || !r.ProducedAt.IsZero() {
		t.Errorf("%+v", r)
	}
}

func FuzzCursor(f *testing.F) {
	valid := &cursor{topicID: topicID, partitions: 3, total: 9, parts: []part{
		{partition: 0, from: 1, to: 5, rank: unknownRank},
		{partition: 2, epoch: 3, rank: -7, waitsFor: noAnswer},
	}}
	f.Add(valid.encode())
	f.Add(valid.encode()[:30])
	f.Add((&cursor{topicID: topicID, parts: []part{{partition: 3}}}).encode())
	f.Add((&cursor{topicID: topicID, parts: []part{{partition: 1}, {partition: 1}}}).encode())
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCursor(text, Topic{ID: topicID, Partitions: 3})
		if text == valid.encode() && (err != nil || !slices.Equal(c.parts, valid.parts)) {
			t.Fatalf("%+v, %v", c, err)
		}
		if err != nil {
			return
		}
		for i, p := range c.parts {
			if p.partition >= 3 || p.from > p.to || i > 0 && p.partition <= c.parts[i-1].partition {
				t.Fatalf("%+v", c)
			}
		}
	})
}

func TestReadBeyondTheEndGivesItsReason(t *testing.T) {
	logs := evenLogs(1, 3, 1)
	_, err := New(logs).Read(t.Context(), t.Context(), logs.topic(), &client.RecordQuery{Offset: new(uint64(99))})
	if failure, ok := errors.AsType[*client.Error](err); !ok || failure.Code != client.CodeInvalid || failure.Reason != client.ReasonBeyondEnd {
		t.Errorf("got %#v", err)
	}
}
