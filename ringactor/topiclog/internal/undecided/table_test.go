package undecided

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// model is a log with one record for each batch, its table, and the ledger.
type model struct {
	*Table
	numbers []uint64
	// fates has an element for each number. 0 stands for no transaction.
	fates   []ledger.Fate
	history uint64
	// meanwhile runs while the settler waits for the ledger.
	meanwhile func()
}

func newModel() *model {
	return &model{Table: new(Table), fates: []ledger.Fate{ledger.Committed}, history: 1, meanwhile: func() {}}
}

func (m *model) History() uint64 { return m.history }

func (m *model) Pending(context.Context) (*ledger.Pending, error) {
	p := &ledger.Pending{Open: map[string][]uint64{}, Status: &ledger.Status{IsSearching: slices.Contains(m.fates, ledger.Lost)}}
	for number, fate := range m.fates {
		if fate == ledger.Open {
			p.Open[""] = append(p.Open[""], uint64(number))
		}
	}
	m.meanwhile()
	return p, nil
}

func (m *model) Resolve(_ context.Context, _ topic.Key, runs []ledger.Run) error {
	for i, r := range runs {
		runs[i].Fate = m.fates[r.Number]
	}
	m.meanwhile()
	return nil
}

func (m *model) end() uint64 { return uint64(len(m.numbers)) }

func (m *model) begin() uint64 {
	m.fates = append(m.fates, ledger.Open)
	return uint64(len(m.fates) - 1)
}

func (m *model) write(number uint64) {
	m.Add([]*logpb.Batch{{Offset: m.end(), Count: 1, Transaction: &number}})
	m.numbers = append(m.numbers, number)
}

func (m *model) settle() {
	settle(context.Background(), m, []watched{{Table: m.Table, wake: func() {}}})
}

func (m *model) encode() []byte {
	m.hasCleared = true
	data, _ := m.Encode(m.end(), 1<<30)
	return data
}

// check requires that the table leads to each undecided record.
func (m *model) check(t *testing.T, seed uint64) {
	u := m.Before(m.end(), m.history)
	for i, number := range m.numbers {
		offset := uint64(i)
		isListed := slices.ContainsFunc(u.Firsts, func(f *logpb.FirstRecord) bool { return f.Transaction == number && f.Offset <= offset })
		isUnknown := u.UnknownFrom <= offset && offset < u.UnknownTo
		if (ledger.Run{Fate: m.fates[number]}).IsUndecided() && !isListed && !isUnknown {
			t.Fatalf("seed %d: %v misses the transaction %d at %d", seed, u, number, offset)
		}
	}
}

func (m *model) change(r *rand.Rand) {
	recent := uint64(max(len(m.fates)-1-r.IntN(4), 0))
	switch n := r.IntN(100); {
	case n < 15:
		m.write(m.begin())
	case n < 50:
		m.write(recent)
	case n < 94 && m.fates[recent] != ledger.Committed:
		m.fates[recent] = ledger.Committed
	case n >= 94 && n < 98:
		m.numbers = m.numbers[:max(len(m.numbers)-r.IntN(5), 0)]
		m.SetEnd(m.end())
	case n >= 98 && recent > 0:
		m.history++
		m.fates[recent] = ledger.Lost
	}
}

func TestTableNeverMissesAnUndecidedRecordAndEndsUpEmpty(t *testing.T) {
	for seed := range uint64(300) {
		r, m := rand.New(rand.NewPCG(seed, 0)), newModel()
		m.meanwhile = func() { m.change(r) }
		for range 100 {
			m.change(r)
			switch r.IntN(10) {
			case 0, 1:
				m.settle()
			case 2: // a crash, some appends after the table was saved
				saved, savedEnd := m.encode(), m.end()
				m.write(m.begin())
				m.Table = new(Table)
				m.Decode(saved, savedEnd)
				m.SetEnd(m.end())
			}
			m.check(t, seed)
		}
		m.meanwhile = func() {}
		for number := range m.fates {
			m.fates[number] = ledger.Aborted
		}
		if m.settle(); !m.isEmpty() {
			t.Fatalf("seed %d: the table still has %v", seed, m.Before(m.end(), m.history))
		}
	}
}

func TestBusyTopicGetsRidOfItsUnknownStretch(t *testing.T) {
	m := newModel()
	older := m.begin()
	m.numbers = []uint64{older}
	m.SetEnd(m.end())
	m.settle()
	newer := m.begin()
	m.write(newer)
	m.fates[older] = ledger.Committed
	m.settle()
	want := &logpb.Undecided{Firsts: []*logpb.FirstRecord{{Transaction: newer, Offset: 1}}}
	if got := m.Before(m.end(), m.history); !proto.Equal(got, want) {
		t.Errorf("the table has %v, want %v", got, want)
	}
}

func TestFullTableLeavesTheRestUnknown(t *testing.T) {
	m := newModel()
	for range maxFirsts + 10 {
		m.write(m.begin())
	}
	if u := m.Before(m.end(), m.history); len(u.Firsts) != maxFirsts || u.UnknownFrom != maxFirsts || u.UnknownTo != m.end() {
		t.Errorf("the table lists %d, and %d to %d is unknown", len(u.Firsts), u.UnknownFrom, u.UnknownTo)
	}
}

// golden is a table of RVTTXN01. It is never rewritten.
var golden = []byte{7, 2, 4, 0xe8, 0x07, 5, 9, 0xac, 0x02}

func TestGoldenTable(t *testing.T) {
	m := newModel()
	m.numbers = make([]uint64, 400)
	m.Decode(golden, m.end())
	want := &logpb.Undecided{UnknownFrom: 2, UnknownTo: 4, Firsts: []*logpb.FirstRecord{{Transaction: 1000, Offset: 5}, {Transaction: 9, Offset: 300}}}
	if got := m.Before(m.end(), 7); !proto.Equal(got, want) || !bytes.Equal(m.encode(), golden) {
		t.Errorf("the table has %v, and is stored as %x", got, m.encode())
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(golden)
	f.Fuzz(func(t *testing.T, data []byte) {
		var table Table
		table.Decode(data, 100)
		table.SetEnd(200)
		if u := table.Before(200, 1); u.UnknownFrom > 100 || u.UnknownTo != 200 || len(u.Firsts) > maxFirsts {
			t.Errorf("the table has %v", u)
		}
	})
}
