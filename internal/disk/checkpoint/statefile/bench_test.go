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

func writeRecords(b *testing.B, f checkpoint.File, numbers []int) {
	value := make([]byte, 1024)
	check(b, f.Write(func(yield func(stored.Change) bool) {
		for _, i := range numbers {
			if !yield(stored.Change{Key: benchKey(i), Value: value}) {
				return
			}
		}
	}, nil))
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
		writeRecords(b, f, part)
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
			check(b, f.Write(func(yield func(stored.Change) bool) {
				for _, i := range part {
					if !yield(stored.Change{Key: benchKey(i), Deleted: true}) {
						return
					}
				}
			}, nil))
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
			writeRecords(b, f, slices.Sorted(slices.Values(r.Perm(benchRecords)[:benchCheckpoint])))
		}
		perRecord(b, benchCheckpoint)
	})
	b.Run("read", func(b *testing.B) { // as a leader does
		for b.Loop() {
			key := benchKey(r.IntN(benchRecords))
			f.Tree().Warm(key)
			_, _, err := f.Tree().From(key)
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
				_, _, err := f.Tree().From(key)
				check(b, err)
			}
		}
		perRecord(b, benchRecords)
	})
	b.Run("scan", func(b *testing.B) {
		for b.Loop() {
			check(b, f.Tree().Scan("", func(_, _ []byte) bool { return true }))
		}
		perRecord(b, benchRecords)
	})
}
