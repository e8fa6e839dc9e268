package checkpoint_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// The tests shrink a segment from 16 MiB to 4 KiB, and all other sizes with it.
const (
	scaledMiB  = 256
	valueBytes = 150
)

// setKeys prepares a checkpoint for keys in any order.
func (g *group) setKeys(keys []int, size int) {
	g.ref.Index++
	var changes []stored.Change
	for _, key := range slices.Sorted(slices.Values(keys)) {
		changes = append(changes, stored.Change{Key: fmt.Sprintf("%03d", key), Value: bytes.Repeat([]byte{byte(g.ref.Index)}, size), Deleted: size == 0})
	}
	g.apply(changes)
}

// nearlyFull returns groups with 180 scaled MiB together, on a disk that has 60 more. The test fails if
// their files ever take more than that.
func nearlyFull(t *testing.T, r *rand.Rand, count int) (n *node, groups []*group, keys int) {
	n, keys = newNode(t), 180*scaledMiB/valueBytes/count
	n.Shrink()
	n.ObserveSyncs(func(path string) {
		if n.capacity > 0 && strings.HasSuffix(path, ".tmp") && n.size("*.seg") > n.capacity {
			t.Errorf("the segments take %d of %d bytes", n.size("*.seg"), n.capacity)
		}
	})
	n.store.SetReserve(20 * scaledMiB)
	for i := range count {
		g := n.group(fmt.Sprint("g", i))
		for part := range slices.Chunk(r.Perm(keys), keys/4+1) {
			g.setKeys(part, valueBytes)
			check(t, g.commit())
		}
		groups = append(groups, g)
	}
	n.tend(10 * time.Second)
	n.capacity = n.size("*") + 60*scaledMiB
	return n, groups, keys
}

func checkThatDeletesFreeRoom(t *testing.T, r *rand.Rand, groups []*group, keys int) {
	n := groups[0].node
	for _, g := range groups {
		for part := range slices.Chunk(r.Perm(keys)[:keys*87/100], 20) {
			g.setKeys(part, 0)
			check(t, g.commit())
		}
	}
	if n.tend(10 * time.Second); n.size("*") > n.capacity/2 {
		t.Errorf("after the deletes, the files take %d of %d bytes", n.size("*"), n.capacity)
	}
	for _, g := range groups {
		if !bytes.Equal(g.snapshot(), snapshotOf(g.model)) {
			t.Error("a group has other records than were written")
		}
	}
}

func TestOverwritesDoNotFillTheDisk(t *testing.T) {
	for seed := range await.ScaleLong[uint64](1, 4) {
		r := rand.New(rand.NewPCG(seed, 1))
		n, groups, keys := nearlyFull(t, r, 1+int(seed%2)*3)
		for round := range await.ScaleLong(30, 100) {
			g := groups[round/20%len(groups)]
			g.setKeys(r.Perm(keys)[:4], valueBytes)
			if err := g.commit(); err != nil || t.Failed() {
				t.Fatalf("seed %d, checkpoint %d: %v", seed, round, err)
			}
			n.tend([...]time.Duration{0, 1, 2 * time.Second}[seed%3])
		}
		if segments, _ := filepath.Glob(filepath.Join(n.dir, "*.seg")); len(segments) > 70 {
			t.Errorf("seed %d: %d segments have piled up", seed, len(segments))
		}
		checkThatDeletesFreeRoom(t, r, groups, keys)
	}
}

func TestGrowthLeavesTheRoomThatDeletesNeed(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	_, groups, keys := nearlyFull(t, r, 1)
	for g := groups[0]; !t.Failed(); keys += 3 {
		before := g.model
		g.setKeys([]int{keys, keys + 1, keys + 2}, valueBytes)
		err := g.commit()
		if checkpoint.LacksSpace(err) {
			g.model = before
			break
		}
		check(t, err)
	}
	checkThatDeletesFreeRoom(t, r, groups, keys)
}
