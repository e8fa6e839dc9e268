package writertable

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// The model is the whole log. Whatever the table has evicted, missed or taken back, what it claims must be true.
func TestVerdictsAreTrue(t *testing.T) {
	type batch struct{ writer, sequence uint64 }
	for seed := range uint64(50) {
		random, table := rand.New(rand.NewPCG(seed, 0)), New()
		table.SetLimit(Count{2 + random.IntN(8), 1 + random.IntN(4)})
		var log []batch
		lastOf := func(writer uint64) uint64 {
			for _, b := range slices.Backward(log) {
				if b.writer == writer {
					return b.sequence
				}
			}
			return 0
		}
		drawWriter := func() uint64 { return random.Uint64N(1 << random.IntN(6)) }
		for range 500 {
			writer := drawWriter()
			log = append(log, batch{writer, lastOf(writer) + 1 + random.Uint64N(2)})
			switch random.IntN(60) {
			case 0:
				table.SkipTo(at(uint64(len(log))))
			case 1:
				log = log[:max(0, len(log)-1-random.IntN(30))]
				table.Rewind(at(uint64(len(log))))
				table = reload(t, table)
			default:
				add(table, writer, lastOf(writer), 1<<20)
			}
			writer = drawWriter()
			q := Question{Writer: writer, Sequence: lastOf(writer) + 1 - random.Uint64N(1+min(20, lastOf(writer))), Rises: random.IntN(4) > 0}
			offset := slices.Index(log, batch{writer, q.Sequence})
			if !q.Rises || random.IntN(2) == 0 {
				q.HasFloor, q.EndsAtFloor = true, !q.Rises
				q.Floor = at(uint64(max(offset, 0)))
			}
			verdict, s := table.Find(q)
			last, known := table.Last(writer)
			isSearchable := offset >= 0 && len(log)-offset <= Window>>20
			if verdict == Stored && int(s.At.Offset) != offset || verdict == Absent && offset >= 0 || known && last != lastOf(writer) ||
				verdict == Stranger && (isSearchable || q.HasFloor && offset >= 0) || verdict == Overtaken && lastOf(writer) <= q.Sequence {
				t.Fatalf("seed %d: %+v is at %d of %d, but has the verdict %d, %+v and the last sequence %d", seed, q, offset, len(log), verdict, s, last)
			}
		}
	}
}

func TestTablesShareTheNodesBudget(t *testing.T) {
	var budget Budget
	sizes := make([]Count, 100)
	for range 2 { // each table takes all that it may
		for i, before := range sizes {
			sizes[i] = budget.Limit(before)
			budget.Update(before, sizes[i])
		}
	}
	if used := budget.Used(); used.Lasting > nodeLasting || used.Single > nodeSingle {
		t.Errorf("the tables have %+v", used)
	}
	for _, size := range sizes {
		if size.Lasting < nodeLasting/101 || size.Single < nodeSingle/101 {
			t.Errorf("a table has only %+v", size)
		}
	}
}

func TestExportKeepsLastingWriters(t *testing.T) {
	table := New()
	for i := range uint64(20_000) {
		add(table, max(i, 1), i, 10)
	}
	data, _ := table.Export(table.Through(), 100_000)
	got, err := Decode(data)
	if err != nil || len(data) > 100_000 {
		t.Fatalf("it has %d bytes; error %v", len(data), err)
	}
	if verdict, _ := got.Find(Question{Writer: 2, Sequence: 2, Rises: true}); verdict != Unsure || got.Count().Lasting != 1 {
		t.Errorf("%+v are left, and one that isn't has the verdict %d", got.Count(), verdict)
	}
}

func FuzzDecode(f *testing.F) {
	table := New()
	for i := range uint64(12) {
		add(table, i/11, i, 1<<19)
	}
	f.Add(table.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := Decode(data)
		if err != nil {
			return
		}
		table.Rewind(at(5))
		add(table, 1, 1, 10)
		if !bytes.Equal(reload(t, table).Encode(), table.Encode()) {
			t.Error("the table has changed")
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	table := New()
	for i := uint64(0); b.Loop(); i++ {
		add(table, i%64, i, 1024)
	}
}
