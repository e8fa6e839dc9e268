package ledgerkind

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

// The bit of an aborted or a lost number must stay for ever, because a number without one reads as committed, and a topic can
// come back from a file at any time. A recent failure is in the item of its block, so that an abort writes little. Older blocks
// are compressed together, as a pack.
//
// A transaction can end an hour after its block was packed. The block then gets an item again,
// and readers combine the bits of that item with those of the pack.

const (
	packBlocks  = 64
	bitmapBytes = BlockSize / 8
)

// A pack has the bitmaps of aborts for packBlocks blocks, and then those of losses. It is stored with DEFLATE (RFC 1951).
type pack [2 * packBlocks * bitmapBytes]byte

// of returns a block's part of the pack, without copying it.
func (p *pack) of(block uint64) *Failures {
	aborted := p[block%packBlocks*bitmapBytes:]
	lost := aborted[packBlocks*bitmapBytes:]
	return &Failures{Aborted: aborted[:bitmapBytes], Lost: lost[:bitmapBytes]}
}

// Merge sets the bits of another bitmap, as far as this one reaches.
func (m Bitmap) Merge(other Bitmap) {
	for i := range min(len(m), len(other)) {
		m[i] |= other[i]
	}
}

func (x *Failures) merge(other *Failures) {
	Bitmap(x.Aborted).Merge(other.GetAborted())
	Bitmap(x.Lost).Merge(other.GetLost())
}

func (b book) noteFailure(number uint64, fate ledger.Fate) {
	failures, exists := failureItems.Get(b.turn, number/BlockSize)
	if !exists {
		failures = &Failures{}
	}
	if fate == ledger.Aborted {
		failures.Aborted = Bitmap(failures.Aborted).With(number)
	} else {
		failures.Lost = Bitmap(failures.Lost).With(number)
	}
	failureItems.Put(b.turn, number/BlockSize, failures)
	if !exists {
		b.packOldest()
	}
}

// packOldest fills at most one pack. Each new block calls it, so it also works off what format 1 has left.
func (b book) packOldest() {
	var index uint64
	var p *pack
	for block, failures := range failureItems.Before(b.turn, b.era().End/BlockSize/packBlocks*packBlocks) {
		if p == nil {
			index = block / packBlocks
			p = b.loadPack(index)
		}
		if block/packBlocks != index {
			break
		}
		p.of(block).merge(failures)
		failureItems.Delete(b.turn, block)
	}
	if p != nil {
		packItems.Put(b.turn, index, wrapperspb.Bytes(p.compress()))
	}
}

func (p *pack) compress() []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestCompression) // the level is valid, and writing to memory can't fail
	_, _ = w.Write(p[:])
	_ = w.Close()
	return out.Bytes()
}

// loadPack returns an empty pack if there is none.
func (b book) loadPack(index uint64) *pack {
	p := new(pack)
	if stored, exists := packItems.Get(b.turn, index); exists {
		if _, err := io.ReadFull(flate.NewReader(bytes.NewReader(stored.Value)), p[:]); err != nil {
			// The turn must fail, as it does for any item that it can't decode. Otherwise aborted records would be shown.
			panic(fmt.Errorf("the ledger's pack %d is malformed: %w", index, err))
		}
	}
	return p
}

// failureReader decompresses a pack only once for neighbouring blocks.
type failureReader struct {
	book
	index uint64
	pack  *pack
}

// read returns nil for a block without failures.
func (r *failureReader) read(block uint64) *Failures {
	recent, _ := failureItems.Get(r.turn, block)
	if index := block / packBlocks; r.pack == nil || r.index != index {
		if _, isPacked := packItems.Get(r.turn, index); !isPacked {
			return recent
		}
		r.index = index
		r.pack = r.loadPack(index)
	}
	all := r.pack.of(block)
	all.merge(recent)
	return all
}
