package ledgerkind

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

func TestEveryFateSurvivesPacking(t *testing.T) {
	d := newDesk(t)
	d.low[lowered.NumbersPerBlock] = 2
	// The ledger has five packs' worth of blocks, none of them packed. Its first transaction is still open.
	d.resume("aborts-level-12")
	var fates map[uint64]ledger.Fate
	recorded, err := os.ReadFile("testdata/old/aborts-level-12-fates.json")
	if err := errors.Join(err, json.Unmarshal(recorded, &fates)); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	who := d.init("p")
	for i := range 5 * packBlocks {
		if i == 3*packBlocks { // its block is packed by now
			slow := slices.Min(slices.Collect(maps.Keys(fates)))
			d.hasFate(slow, ledger.Open)
			d.init("slow")
			fates[slow] = ledger.Aborted
			fates[d.begin("p", who)] = ledger.Lost
			d.origin++
			who = d.init("p")
		}
		fate := []ledger.Fate{ledger.Committed, ledger.Aborted}[r.IntN(2)]
		fates[d.begin("p", who)] = fate
		who = d.end("p", who, fate == ledger.Committed)
	}
	for number, fate := range fates {
		d.hasFate(number, fate)
	}
}

// The figures are for a year at a hundred transactions a second.
func TestAbortsTakeLittleRoom(t *testing.T) {
	const packsInAYear, bytesOfAnItem = 100 * 86400 * 365 / (packBlocks * BlockSize), 100
	r := rand.New(rand.NewPCG(1, 2))
	for oneIn, mostMB := range map[int]int{1: 10, 100: 60, 1000: 16} {
		var p pack
		for number := range uint64(packBlocks * BlockSize) {
			if r.IntN(oneIn) == 0 {
				Bitmap(p.of(number / BlockSize).Aborted).With(number)
			}
		}
		if mb := (len(p.compress()) + bytesOfAnItem) * packsInAYear / 1e6; mb > mostMB {
			t.Errorf("if one in %d is aborted, they take %d MB, want at most %d", oneIn, mb, mostMB)
		}
	}
}
