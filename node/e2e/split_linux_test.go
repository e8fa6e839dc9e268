//go:build long

package e2e

import (
	"flag"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

var splitKeys = flag.Int("e2e.split-keys", 1_000_000, "the keys of 1 KiB that BenchmarkSplit has")

// BenchmarkSplit lets a kind go from one partition to 16 while callers update random keys. It fails
// if a request does, or finds its key empty. Run it with -v -benchtime 1x.
func BenchmarkSplit(b *testing.B) {
	c, keys := startLarge(b, "-partitions", "1"), *splitKeys
	c.do("fill", largeJob{Count: keys, Callers: 512})
	api := c.members[0].client()
	measure := func(name string, goesOn func() bool) {
		const round = 500 // requests
		var longest []time.Duration
		_, cpu := c.cost()
		began := time.Now()
		memory, disk := c.peaks(func() {
			for more := true; more; more = goesOn() {
				longest = append(longest, c.do("update", largeJob{Keys: keys, Count: round, Callers: 8})[2])
			}
		})
		slices.Sort(longest)
		took := time.Since(began)
		b.Logf("%s: %.1f s with %.0f updates a second, at most %.0f MB of memory and %.2f times the stored bytes on a node",
			name, took.Seconds(), float64(round*len(longest))/took.Seconds(), memory/1e6, disk/float64(keys*largeValueBytes))
		_, cpuAfter := c.cost()
		b.Logf("%s: %d updates and %.1f s of processor time on all nodes", name, round*len(longest), (cpuAfter-cpu)/1e6)
		b.Logf("%s: the longest of %d requests takes %v in the median, and the longest of all %v", name, round, longest[len(longest)/2], longest[len(longest)-1])
	}
	until := time.Now().Add(30 * time.Second)
	measure("before", func() bool { return time.Now().Before(until) })
	if _, err := api.SplitKind(b.Context(), "value", client.KindSplit{To: 16}); err != nil {
		b.Fatal(err)
	}
	until = time.Now().Add(2 * largeLimit)
	measure("splitting", func() bool {
		kinds, err := api.Kinds(b.Context(), client.ListOptions{Prefix: "value"})
		if err != nil || time.Now().After(until) {
			b.Fatalf("%+v, %v", kinds, err)
		}
		return kinds.Kinds[0].Splitting > 0
	})
	measure("deleting the remaining moved keys", func() bool {
		stats, err := api.Durable("value").Stats(b.Context())
		if time.Now().After(until) {
			b.Fatalf("%+v, %v", stats, err)
		}
		return err != nil || stats.Keys != uint64(keys)
	})
	until = time.Now().Add(10 * time.Second)
	measure("after", func() bool { return time.Now().Before(until) })
	for _, m := range c.members {
		b.Logf("node %d: %q", m.id, splitPauses.FindAllString(m.log.tail(1<<30), -1))
	}
	c.do("read", largeJob{Keys: keys, Count: 20_000, Callers: 64})
	c.noPanics()
}

// splitPauses matches what the log says of the time for which a split has kept requests waiting.
var splitPauses = regexp.MustCompile(`"pause":[0-9.]+`)
