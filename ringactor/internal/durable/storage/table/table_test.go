package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// sorted is a stored.Tree that counts its searches, and the records that they visit.
type sorted struct {
	stored.List
	reads, visits int
}

func (s *sorted) with(t *testing.T, changes stored.Changes) *sorted {
	for c := range changes.All() {
		if _, had := s.Search(c.Key); c.Deleted && !had {
			t.Fatalf("%q is deleted and not there", c.Key)
		}
	}
	next := &sorted{List: s.With(changes)}
	if growth := next.Size() - s.Size(); growth != changes.Growth {
		t.Fatalf("the records grow by %d, not by %d", growth, changes.Growth)
	}
	return next
}

func (s *sorted) version() *stored.Version { return stored.NewVersion(s, nil) }

func (s *sorted) Get(key string) (value []byte, ok bool, err error) {
	s.reads++
	return s.List.Get(key)
}

func (s *sorted) Walk(span stored.Span, visit func(k, v []byte) bool) error {
	return s.Scan(span, visit)
}

func (s *sorted) Scan(span stored.Span, visit func(k, v []byte) bool) error {
	s.reads++
	return s.List.Scan(span, func(k, v []byte) bool {
		s.visits++
		return visit(k, v)
	})
}

func compare(t *testing.T, table *Table, model map[string]string, probe string) {
	t.Helper()
	keys := slices.Sorted(maps.Keys(model))
	var got []string
	for k, v := range table.Range("", "") {
		if got = append(got, k); string(v) != model[k] {
			t.Fatalf("%q has %q, want %q", k, v, model[k])
		}
	}
	if !slices.Equal(got, keys) || table.Len() != len(keys) {
		t.Fatalf("%d keys %q, want %q", table.Len(), got, keys)
	}
	want, has := model[probe]
	if v, ok := table.Get(probe); ok != has || string(v) != want {
		t.Fatalf("Get(%q) = %q, %v, want %q, %v", probe, v, ok, want, has)
	}
	i, _ := slices.BinarySearch(keys, probe)
	prefix := probe[:1]
	got = nil
	for k := range table.Range(prefix, probe) {
		got = append(got, k)
	}
	if want := slices.DeleteFunc(slices.Clone(keys[i:]), func(k string) bool { return !strings.HasPrefix(k, prefix) }); !slices.Equal(got, want) {
		t.Fatalf("Range(%q, %q) = %q, want %q", prefix, probe, got, want)
	}
	got = nil
	for k := range table.Backward(prefix, probe) {
		got = slices.Insert(got, 0, k)
	}
	if want := slices.DeleteFunc(slices.Clone(keys[:i]), func(k string) bool { return !strings.HasPrefix(k, prefix) }); !slices.Equal(got, want) {
		t.Fatalf("Backward(%q, %q) = %q, want %q", prefix, probe, got, want)
	}
	if k, _, ok := table.From(probe); ok != (i < len(keys)) || ok && k != keys[i] {
		t.Fatalf("From(%q) = %q, %v among %q", probe, k, ok, keys)
	}
	if k, _, ok := table.Before(probe); ok != (i > 0) || ok && k != keys[i-1] {
		t.Fatalf("Before(%q) = %q, %v among %q", probe, k, ok, keys)
	}
}

// Tables equal a map through changes, checkpoints that are written or not, and restarts. So do
// their earlier copies.
func TestTablesEqualAMap(t *testing.T) {
	for seed := range await.Scale[uint64](30, 200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var tables [2]Table
		set, models := Set{{1, &tables[0]}, {2, &tables[1]}}, [2]map[string]string{{}, {}}
		disk := new(sorted)
		var frozen *stored.Changes
		var copied Table
		var modelOfCopy map[string]string
		randomKey := func() string { return fmt.Sprintf("%x", r.IntN(24)) + strings.Repeat("\x00", r.IntN(2)) }
		for step := range 300 {
			i, k := r.IntN(2), randomKey()
			want, wantHad := models[i][k]
			old, had := []byte(want), wantHad
			switch choice := r.IntN(20); {
			case choice < 2:
				keys := slices.Compact(slices.Sorted(slices.Values([]string{k, randomKey(), randomKey(), randomKey()})))
				tables[i].PutAll(keys, slices.Repeat([][]byte{fmt.Append(nil, step)}, len(keys)), func(j int, value []byte, ok bool) {
					if models[i][keys[j]] = fmt.Sprint(step); keys[j] == k {
						old, had = value, ok
					}
				})
			case choice < 8:
				old, had = tables[i].Put(k, fmt.Append(nil, step))
				models[i][k] = fmt.Sprint(step)
			case choice < 16:
				old, had = tables[i].Delete(k)
				delete(models[i], k)
			case choice < 18 && frozen != nil:
				disk, frozen = disk.with(t, *frozen), nil
				set.Rebase(disk.version())
			case choice < 19:
				frozen = new(set.Freeze())
			case r.IntN(2) == 0:
				copied, modelOfCopy = tables[i], maps.Clone(models[i])
			default:
				disk, frozen = disk.with(t, set.Freeze()), nil
				counts := set.Counts()
				tables = [2]Table{}
				if err := set.Open(disk.version(), counts); err != nil {
					t.Fatal(err)
				}
			}
			if had != wantHad || string(old) != want {
				t.Fatalf("seed %d: %q had %q, %v, want %q, %v", seed, k, old, had, want, wantHad)
			}
			compare(t, &tables[i], models[i], randomKey())
			compare(t, &copied, modelOfCopy, randomKey())
		}
	}
}

func TestEndsOfAQueueCostTheSameAfterManyDeletes(t *testing.T) {
	const records = 3000
	var queue Table
	set, key := Set{{1, &queue}}, func(i int) string { return Key{}.Uint(uint64(i)).String() }
	for i := range records {
		queue.Put(key(i), nil)
	}
	disk := new(sorted).with(t, set.Freeze())
	set.Rebase(disk.version())
	if bytes, changes := set.Unwritten(); bytes != 0 || changes != 0 {
		t.Fatalf("%d bytes in %d changes stay after a checkpoint", bytes, changes)
	}
	for i := range records / 3 {
		older := queue
		queue.Delete(key(i))
		queue.Delete(key(records - 1 - i))
		for gone, version := range map[int]Table{i: older, i + 1: queue} {
			disk.reads, disk.visits = 0, 0
			first, _, _ := version.From("")
			last, _, _ := version.Before(key(records))
			if first != key(gone) || last != key(records-1-gone) || disk.reads > 6 || disk.visits > 150 {
				t.Fatalf("without %d records, the ends are %x and %x after %d searches and %d records", gone, first, last, disk.reads, disk.visits)
			}
		}
	}
}

// Forks lose and gain long stretches of keys, so one meets the marks of another.
func TestForksThatShareMarksEqualTheirMaps(t *testing.T) {
	type fork struct {
		table Table
		model map[string]string
	}
	for seed := range await.Scale[uint64](10, 100) {
		r, disk := rand.New(rand.NewPCG(seed, 2)), new(sorted)
		forks, key := []fork{{model: map[string]string{}}}, func(i int) string { return fmt.Sprintf("%03d", i) }
		for range 100 {
			f := forks[r.IntN(len(forks))]
			f.model, disk.reads = maps.Clone(f.model), 0
			first, adds := 10*r.IntN(20), r.IntN(2) == 0
			for i := range r.IntN(100) {
				k := key(first + i)
				switch _, has := f.model[k]; {
				case has == adds || r.IntN(30) == 0:
				case adds:
					f.table.Add(k)
					f.model[k] = ""
				default:
					f.table.Drop(k)
					delete(f.model, k)
				}
			}
			if disk.reads > 0 {
				t.Fatal("Add or Drop has read the checkpoint")
			}
			switch set := (Set{{1, &f.table}}); r.IntN(12) {
			case 0:
				disk, forks = disk.with(t, set.Freeze()), nil
				set.Rebase(disk.version())
			case 1:
				set.Freeze()
			}
			forks = append(forks, f)
			for _, f := range []fork{f, forks[r.IntN(len(forks))]} {
				compare(t, &f.table, f.model, key(10*r.IntN(30)))
			}
		}
	}
}

func TestARangeSearchesOnceForManyRecords(t *testing.T) {
	const records = 3000
	var table Table
	set, key := Set{{1, &table}}, func(i int) string { return Key{}.Uint(uint64(i)).String() }
	for i := range records {
		table.Put(key(i), make([]byte, 1000))
	}
	disk := new(sorted).with(t, set.Freeze())
	set.Rebase(disk.version())
	for i := 0; i < records; i += 10 {
		table.Put(key(i), nil)
		table.Delete(key(i + 5))
	}
	set.Freeze()
	disk.reads = 0
	count := 0
	for range table.Range("", "") {
		count++
	}
	if count != table.Len() || disk.reads > records/50 {
		t.Errorf("%d of %d records after %d searches", count, table.Len(), disk.reads)
	}
}

func FuzzKeysKeepTheOrderOfTheirParts(f *testing.F) {
	f.Add("a", int64(1), "a\x00", int64(-1))
	f.Add("", int64(-5), "", int64(5))
	f.Add("\x00\x01", int64(0), "\x00\xff", int64(0))
	f.Fuzz(func(t *testing.T, a string, m int64, b string, n int64) {
		x, y := Key{}.Text(a).Int(m).String(), Key{}.Text(b).Int(n).String()
		if want := a < b || a == b && m < n; x < y != want {
			t.Errorf("%q is below %q: %v", x, y, !want)
		}
		if Text(x) != a || Int(x[len(x)-8:]) != m {
			t.Errorf("%q is decoded as %q, %d", x, Text(x), Int(x[len(x)-8:]))
		}
	})
}

func TestTheLastTenRecordsAreReadWithFewOthers(t *testing.T) {
	var table Table
	set := Set{{1, &table}}
	for i := range uint64(100) {
		table.Put(Key{}.Uint(i).String(), make([]byte, 100))
	}
	disk := new(sorted).with(t, set.Freeze())
	set.Rebase(disk.version())
	count := 0
	for range table.Backward("", "\xff") {
		if count++; count == 10 {
			break
		}
	}
	if count != 10 || disk.visits > 11 {
		t.Errorf("%d records were read for the last %d", disk.visits, count)
	}
}
