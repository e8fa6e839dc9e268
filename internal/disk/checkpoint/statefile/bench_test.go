package statefile

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// The file of the benchmarks has records of 1 KiB, and is eight times as large as the cache.
const (
	benchRecords    = 48_000
	benchCheckpoint = 2000 // records
)

func benchKey(i int) string { return fmt.Sprintf("key%09d", i) }

// writeRecords includes the merges that follow. sign is 1 for new records, -1 to delete, and 0 to replace.
func writeRecords(b *testing.B, f checkpoint.File, numbers []int, sign int64) {
	var changes stored.List
	value := make([]byte, 1024)
	growth := sign * int64(len(numbers)) * stored.SizeOf(len(benchKey(0)), len(value))
	if sign < 0 {
		value = nil
	}
	for _, i := range numbers {
		changes = append(changes, stored.Change{Key: benchKey(i), Value: value, Deleted: sign < 0})
	}
	err := f.Write(stored.Changes{Sorted: slices.Values(changes), Growth: growth}, nil)
	for worked := true; worked && err == nil; {
		worked, err = f.Merge(checkpoint.Conditions{Room: 1 << 30})
	}
	check(b, err)
}

func filledFile(b *testing.B) checkpoint.File {
	d, err := OpenDisk(b.TempDir(), []string{group}, 8<<20, actors.NoMetrics)
	check(b, err)
	f, err := d.Create(group)
	check(b, err)
	check(b, f.Publish())
	all := make([]int, benchRecords)
	for i := range all {
		all[i] = i
	}
	for part := range slices.Chunk(all, 4*benchCheckpoint) {
		writeRecords(b, f, part, 1)
	}
	return f
}

func perRecord(b *testing.B, records int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
}

func BenchmarkFill(b *testing.B) {
	for b.Loop() {
		check(b, filledFile(b).Close())
	}
	perRecord(b, benchRecords)
}

// BenchmarkSweep deletes a random half of the records in order, as a split does.
func BenchmarkSweep(b *testing.B) {
	half := slices.Sorted(slices.Values(rand.New(rand.NewPCG(1, 1)).Perm(benchRecords)[:benchRecords/2]))
	for b.Loop() {
		b.StopTimer()
		f := filledFile(b)
		b.StartTimer()
		for part := range slices.Chunk(half, 4*benchCheckpoint) {
			writeRecords(b, f, part, -1)
		}
		check(b, f.Close())
	}
	perRecord(b, len(half))
}

func BenchmarkFilled(b *testing.B) {
	f, r := filledFile(b), rand.New(rand.NewPCG(1, 1))
	defer func() { check(b, f.Close()) }()
	b.Run("checkpoint", func(b *testing.B) {
		for b.Loop() {
			writeRecords(b, f, slices.Sorted(slices.Values(r.Perm(benchRecords)[:benchCheckpoint])), 0)
		}
		perRecord(b, benchCheckpoint)
	})
	b.Run("read", func(b *testing.B) { // as a leader does
		for b.Loop() {
			key := benchKey(r.IntN(benchRecords))
			f.Tree().Warm(key)
			_, _, err := f.Tree().Get(key)
			check(b, err)
		}
	})
	b.Run("ascending", func(b *testing.B) { // as an import, an export and a sweep do
		keys := make([]string, benchRecords)
		for i := range keys {
			keys[i] = benchKey(benchRecords/2 + i)
		}
		for b.Loop() {
			for _, key := range keys {
				_, _, err := f.Tree().Get(key)
				check(b, err)
			}
		}
		perRecord(b, benchRecords)
	})
	b.Run("scan", func(b *testing.B) {
		for b.Loop() {
			check(b, f.Tree().Scan(stored.From(""), func(_, _ []byte) bool { return true }))
		}
		perRecord(b, benchRecords)
	})
}
