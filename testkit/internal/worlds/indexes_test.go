package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const (
	indexesRight  = "indexes: a query has each key once, with the state of its last answered write"
	indexesSettle = "indexes: at rest each index equals a scan, and all visits have expired"
	visitsLast    = "indexes: no key expires early"
)

// TestIndexes changes and queries keys under the faults of TestSplits, while the nodes restart with programs
// that add, change and remove indexes and expiry.
func TestIndexes(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyIndexes, Parallel: true})
}

func varyIndexes(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload, s.Chaos.Jump, s.Chaos.Skew = testkit.Workload{}, 0, 0 // expiry needs clocks that agree
	s.Chaos.Split = time.Duration(r.IntN(4)) * s.For / 8
	b := &board{period: s.For, running: map[int]int{}, first: r.IntN(len(boardPrograms)), last: 1 + r.IntN(len(boardPrograms)-1)}
	s.KindsOf = func(id int) []ringactor.Kind {
		if _, chosen := b.running[id]; !chosen {
			b.running[id] = b.first
		}
		return boardPrograms[b.running[id]].kinds
	}
	s.Setup = b.start
}

// memo is the state of a key after a number of writes.
type memo struct {
	Write int
	Group string
	Rank  int
	Tags  []string
	Text  string `json:",omitempty"`
}

// memoAfter is the model. It returns nil where the key has no state.
func memoAfter(key string, writes int) *memo {
	r := rand.New(rand.NewPCG(xxhash.Sum64String(key), uint64(writes)))
	if writes == 0 || r.IntN(6) == 0 {
		return nil
	}
	m := &memo{Write: writes, Group: []string{"", "a", "a", "b"}[r.IntN(4)], Rank: r.IntN(5), Text: load.Ballast(key)}
	for range r.IntN(4) {
		m.Tags = append(m.Tags, string(rune('a'+r.IntN(3))))
	}
	return m
}

// memoIndex is an index with its function. All its tuples are a letter and a digit.
type memoIndex struct {
	*ringactor.DeclaredIndex[memo]
	name   string
	tuples func(*memo) []ringactor.Tuple
}

// entriesOf describes the entries of a key that begin with a letter, or all for "". The texts have their order.
func (x memoIndex) entriesOf(key string, m *memo, letter string) (all []string) {
	if m == nil {
		return nil
	}
	for _, tuple := range x.tuples(m) {
		if letter == "" || tuple[0] == letter {
			all = append(all, fmt.Sprint(tuple[0], " ", tuple[1], " ", key))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// boardProgram is one version of the app. Memos have indexes, and visits expire.
type boardProgram struct {
	kinds   []ringactor.Kind
	memos   *ringactor.Typed[memo]
	visits  *ringactor.Typed[int]
	write   *ringactor.Method[memo, int, struct{}]
	visit   *ringactor.Method[int, int, int]
	indexes []memoIndex
	counts  *ringactor.DeclaredIndex[int]
}

const visitLifetime = 2 * time.Second

var boardPrograms = [...]*boardProgram{newBoardProgram(0), newBoardProgram(1), newBoardProgram(2)}

func newBoardProgram(version int) *boardProgram {
	p := &boardProgram{memos: ringactor.Define[memo]("memo"), visits: ringactor.Define[int]("visit", ringactor.ExpireAfter(time.Duration(version)*visitLifetime))}
	p.write = ringactor.Handle(p.memos, "Write", func(t *ringactor.Turn, m *memo, number int) (struct{}, error) {
		if next := memoAfter(t.Key(), number); next != nil {
			*m = *next
		} else {
			t.Delete()
		}
		return struct{}{}, nil
	})
	pages := ringactor.DefineItems[uint64, int](p.visits, "pages")
	p.visit = ringactor.Handle(p.visits, "Visit", func(t *ringactor.Turn, count *int, add int) (int, error) {
		if add > 0 {
			pages.Put(t, uint64(pages.Len(t)), 1)
			*count += int(t.Key()[0] % 2) // the other keys have only items
		}
		return pages.Len(t), nil
	})
	p.kinds = []ringactor.Kind{p.memos.Kind, p.visits.Kind}
	if version == 0 {
		return p
	}
	declare := func(name string, version int, tuples func(*memo) []ringactor.Tuple) {
		p.indexes = append(p.indexes, memoIndex{ringactor.IndexEach(p.memos, name, tuples, ringactor.IndexVersion(uint32(version))), name, tuples})
	}
	declare("group", version, func(m *memo) []ringactor.Tuple {
		if m.Group == "" {
			return nil
		}
		return []ringactor.Tuple{{m.Group, m.Rank * version % 5}}
	})
	declare("tags", 1, func(m *memo) (all []ringactor.Tuple) {
		for _, tag := range m.Tags {
			all = append(all, ringactor.Values(tag, m.Rank))
		}
		return all
	})
	p.counts = ringactor.Index(p.visits, "count", func(count *int) ringactor.Tuple { return ringactor.Values(*count) })
	return p
}

// board is the workload of TestIndexes.
type board struct {
	*testkit.World
	rand        *rand.Rand
	period      time.Duration
	running     map[int]int // the program of each node at its next start
	first, last int         // the programs of all nodes at the beginning and at the end

	begun, answered [24]int // the writes of each memo
	open            int     // clients that have not ended
}

func memoKey(i int) string { return string(rune('A' + i)) }

func (b *board) start(w *testkit.World) {
	b.World, b.rand = w, w.Rand("board")
	inside.Of(w).LowerLimits(0)
	for i := range b.begun {
		b.open++
		w.After(time.Second, func() { b.write(i) })
	}
	for i := range 4 {
		b.open++
		w.After(time.Second, func() { b.visit(fmt.Sprint(i), 0, 0) })
	}
	for at := time.Second; at < b.period; at += b.period / 40 {
		w.After(at, func() { b.anyNode().Go("query", b.query) })
	}
	for range b.rand.IntN(6) {
		w.After(time.Duration(b.rand.Int64N(int64(b.period))), func() { b.deploy(b.anyNode(), b.rand.IntN(len(boardPrograms))) })
	}
	w.After(b.period*3/4, func() { b.anyNode().Go("rebuild", b.rebuild) })
	w.Eventually(indexesSettle, 3*time.Minute, b.settled())
}

func (b *board) anyNode() *testkit.Node { return b.Nodes()[b.rand.IntN(len(b.Nodes()))] }

func (b *board) deploy(n *testkit.Node, program int) {
	if old := b.running[n.ID()]; old != program {
		if b.running[n.ID()] = program; n.Up() {
			n.Restart()
		}
	}
}

// afterPause goes on with a client, or ends it with the faults.
func (b *board) afterPause(most time.Duration, next func()) {
	pause := time.Duration(b.rand.Int64N(int64(most)))
	if b.Now()+pause >= b.period {
		b.open--
		return
	}
	b.After(pause, next)
}

func (b *board) write(i int) {
	b.begun[i]++
	number := b.begun[i]
	repeatOnAnyNode(b.World, b.rand, func(ctx context.Context, n *node.Node) error {
		_, err := boardPrograms[0].write.Request(ctx, n, memoKey(i), number, ringactor.WithRequestID(fmt.Sprint(number)))
		return err
	}, func() {
		b.answered[i] = number
		b.afterPause(b.period/2, func() { b.write(i) })
	})
}

// visit reads or adds a page. The key had so many after a change that began at a time.
func (b *board) visit(key string, pages int, changed time.Duration) {
	add, began, got := b.rand.IntN(3), b.Now(), 0
	repeatOnAnyNode(b.World, b.rand, func(ctx context.Context, n *node.Node) error {
		answer, err := boardPrograms[0].visit.Request(ctx, n, key, add, ringactor.WithRequestID(began.String()))
		if err == nil {
			got = answer
		}
		return err
	}, func() {
		kept := got == pages+min(add, 1)
		b.Sometimes("indexes: a key expires between two visits", !kept)
		b.Require(visitsLast, kept || got == min(add, 1) && b.Now()-changed >= visitLifetime-100*time.Millisecond, "%s had %d pages %v ago, and has %d", key, pages, b.Now()-changed, got)
		if add > 0 {
			changed = began
		}
		b.afterPause(visitLifetime, func() { b.visit(key, got, changed) })
	})
}

// query goes through an index in small pages, with pauses in which it may split.
func (b *board) query(ctx context.Context, n *node.Node) error {
	x, letter := boardPrograms[1+b.rand.IntN(2)].indexes[b.rand.IntN(2)], []string{"", "a", "b"}[b.rand.IntN(3)]
	var options []ringactor.QueryOption
	if letter != "" {
		options = append(options, ringactor.Equal(letter))
	}
	descending := b.rand.IntN(2) == 0
	if descending {
		options = append(options, ringactor.Descending())
	}
	before, size := b.answered, 1+b.rand.IntN(12)
	var found []ringactor.Found[memo]
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := x.Page(ctx, n, size, append(options, ringactor.AfterCursor(cursor))...)
		b.Sometimes("indexes: a query meets an index that is not ready", errors.Is(err, ringactor.ErrIndexNotReady))
		b.Require(indexesRight, !errors.Is(err, ringactor.ErrInvalid), "%v", err)
		if err != nil || testkit.Sleep(ctx, time.Duration(b.rand.IntN(40))*time.Millisecond) != nil {
			return nil //nolint:nilerr // faults may end a query, and only whole ones are checked
		}
		found, cursor = append(found, page.Found...), page.Next
	}
	if descending {
		slices.Reverse(found)
	}
	err := b.check(x, letter, before, found)
	b.Require(indexesRight, err == nil, "index %s, %q, pages of %d: %v", x.name, letter, size, err)
	b.Count("indexes: a query is answered")
	return nil
}

// check compares the result of a query with the model. before has the writes that were answered when it began.
func (b *board) check(x memoIndex, letter string, before [24]int, found []ringactor.Found[memo]) error {
	var got, entries, want []string
	for _, f := range found {
		i := int(f.Key[0] - 'A')
		if f.State.Write < before[i] || !reflect.DeepEqual(f.State, memoAfter(f.Key, f.State.Write)) || len(x.entriesOf(f.Key, f.State, letter)) == 0 {
			return fmt.Errorf("it has %s with %+v after write %d", f.Key, f.State, before[i])
		}
		if before[i] == b.begun[i] {
			got = append(got, f.Key)
		}
	}
	for i, writes := range before {
		if writes == b.begun[i] {
			entries = append(entries, x.entriesOf(memoKey(i), memoAfter(memoKey(i), writes), letter)...)
		}
	}
	slices.Sort(entries)
	for _, entry := range entries {
		want = append(want, entry[len(entry)-1:])
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("of the keys that have not changed it has %v, want %v", got, entries)
	}
	return nil
}

func (b *board) rebuild(ctx context.Context, n *node.Node) error {
	if kind, err := ringactor.Inspect(ctx, n, "memo"); err == nil {
		_ = kind.RebuildIndex(ctx, "tags") // the leaders may not have it
	}
	return nil
}

// settled deploys the last program once the clients have ended, and then audits until that succeeds.
func (b *board) settled() func(testkit.View) error {
	result, auditing := errors.New("clients are still running"), false
	return func(testkit.View) error {
		if b.open == 0 && !auditing {
			auditing = true
			b.After(0, func() {
				for _, n := range b.Nodes() {
					b.deploy(n, b.last)
				}
				passed := false
				repeatOnAnyNode(b.World, b.rand, func(ctx context.Context, n *node.Node) error {
					err := b.audit(ctx, n)
					if !passed && err != nil {
						result = err
					}
					return err
				}, func() { passed, result = true, nil })
			})
		}
		return result
	}
}

func (b *board) audit(ctx context.Context, n *node.Node) error {
	p := boardPrograms[b.last]
	if err := b.auditVisits(ctx, n, p); err != nil {
		return err
	}
	kind, err := ringactor.Inspect(ctx, n, "memo")
	if err != nil {
		return err
	}
	for _, x := range p.indexes {
		var found []ringactor.Found[memo]
		for f, err := range x.Find(ctx, n) {
			if err != nil {
				return err
			}
			found = append(found, f)
		}
		scanned := 0
		for m, err := range p.memos.Scan(ctx, n) {
			if err != nil {
				return err
			}
			scanned += len(x.entriesOf(m.Key, &m.State, ""))
		}
		count, err := x.Count(ctx, n)
		verified, failure := kind.VerifyIndex(ctx, x.name, "")
		if err = errors.Join(err, failure); err != nil {
			return err
		}
		err = b.check(x, "", b.answered, found)
		b.Require(indexesSettle, err == nil && scanned == len(found) && count == scanned && len(verified.Faults) == 0,
			"index %s has %d entries and counts %d, a scan gives %d; verifying finds %v: %v", x.name, len(found), count, scanned, verified.Faults, err)
	}
	return nil
}

// auditVisits has no turns, which would make the keys expire.
func (*board) auditVisits(ctx context.Context, n *node.Node, p *boardProgram) error {
	for visit, err := range p.visits.Scan(ctx, n) {
		return errors.Join(err, fmt.Errorf("visit %q has not expired", visit.Key))
	}
	if count, err := p.counts.Count(ctx, n); err != nil || count > 0 {
		return errors.Join(err, fmt.Errorf("the visits have %d entries", count))
	}
	kind, err := ringactor.Inspect(ctx, n, "visit")
	for i := 0; i < 4 && err == nil; i++ {
		if key, failure := kind.Key(ctx, fmt.Sprint(i)); !errors.Is(failure, ringactor.ErrNotFound) {
			err = errors.Join(failure, fmt.Errorf("a visit has not expired: %+v", key))
		}
	}
	return err
}
