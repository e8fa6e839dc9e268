package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/testkit/await"
)

// sorted is a stored.Tree that counts its reads.
type sorted struct {
	records map[string]string
	keys    []string
	reads   *int
}

func (s sorted) with(t *testing.T, changes stored.Changes) sorted {
	next, seen := sorted{records: map[string]string{}, reads: s.reads}, map[string]bool{}
	maps.Copy(next.records, s.records)
	for c := range changes {
		if _, had := s.records[c.Key]; seen[c.Key] || c.Deleted && !had {
			t.Fatalf("%q is changed twice, or deleted and not there", c.Key)
		}
		if seen[c.Key], next.records[c.Key] = true, string(c.Value); c.Deleted {
			delete(next.records, c.Key)
		}
	}
	next.keys = slices.Sorted(maps.Keys(next.records))
	return next
}

func (s sorted) version() *stored.Version { return stored.NewVersion(s, nil) }

func (s sorted) at(key string, offset int) (k, v []byte, err error) {
	*s.reads++
	if i, _ := slices.BinarySearch(s.keys, key); i+offset >= 0 && i+offset < len(s.keys) {
		return []byte(s.keys[i+offset]), []byte(s.records[s.keys[i+offset]]), nil
	}
	return nil, nil, nil
}

func (s sorted) From(key string) (k, v []byte, err error)   { return s.at(key, 0) }
func (s sorted) Before(key string) (k, v []byte, err error) { return s.at(key, -1) }
func (sorted) Warm(string) bool                             { return true }

func (s sorted) Walk(from string, visit func(k, v []byte) bool) error { return s.Scan(from, visit) }

func (s sorted) Scan(from string, visit func(k, v []byte) bool) error {
	*s.reads++
	first, _ := slices.BinarySearch(s.keys, from)
	for _, k := range s.keys[first:] {
		if !visit([]byte(k), []byte(s.records[k])) {
			break
		}
	}
	return nil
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
		disk := sorted{reads: new(int)}
		var frozen stored.Changes
		var copied Table
		var modelOfCopy map[string]string
		randomKey := func() string { return fmt.Sprintf("%x", r.IntN(24)) + strings.Repeat("\x00", r.IntN(2)) }
		for step := range 300 {
			i, k := r.IntN(2), randomKey()
			want, wantHad := models[i][k]
			old, had := []byte(want), wantHad
			switch choice := r.IntN(20); {
			case choice < 8:
				old, had = tables[i].Put(k, fmt.Append(nil, step))
				models[i][k] = fmt.Sprint(step)
			case choice < 16:
				old, had = tables[i].Delete(k)
				delete(models[i], k)
			case choice < 18 && frozen != nil:
				disk, frozen = disk.with(t, frozen), nil
				set.Rebase(disk.version())
			case choice < 19:
				frozen = set.Freeze()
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
	disk := sorted{reads: new(int)}.with(t, set.Freeze())
	set.Rebase(disk.version())
	if bytes, changes := set.Unwritten(); bytes != 0 || changes != 0 {
		t.Fatalf("%d bytes in %d changes stay after a checkpoint", bytes, changes)
	}
	for i := range records / 3 {
		queue.Delete(key(i))
		queue.Delete(key(records - 1 - i))
	}
	*disk.reads = 0
	first, _, _ := queue.From("")
	last, _, _ := queue.Before(key(records))
	if first != key(records/3) || last != key(records-1-records/3) || *disk.reads > 4 {
		t.Errorf("the ends are %x and %x after %d reads", first, last, *disk.reads)
	}
}

func TestARangeSearchesOnceForManyRecords(t *testing.T) {
	const records = 3000
	var table Table
	set, key := Set{{1, &table}}, func(i int) string { return Key{}.Uint(uint64(i)).String() }
	for i := range records {
		table.Put(key(i), make([]byte, 1000))
	}
	disk := sorted{reads: new(int)}.with(t, set.Freeze())
	set.Rebase(disk.version())
	for i := 0; i < records; i += 10 {
		table.Put(key(i), nil)
		table.Delete(key(i + 5))
	}
	set.Freeze()
	*disk.reads = 0
	count := 0
	for range table.Range("", "") {
		count++
	}
	if count != table.Len() || *disk.reads > records/50 {
		t.Errorf("%d of %d records after %d searches", count, table.Len(), *disk.reads)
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
