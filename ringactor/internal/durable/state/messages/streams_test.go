package messages

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

func TestChildHasConfirmedWhatItsParentHadBeforeTheirSplit(t *testing.T) {
	moduli := map[uint32]uint32{0: 4, 1: 4} // 0 has split off 1, and later 2; 1 has split off 3
	kind := keymap.NewKind(5, 1, func(index uint32) uint32 { return moduli[index] })
	sender := &store.Tx{}
	for _, x := range []*Stream{
		{Partition: 0, Modulus: 1, Number: 10}, {Partition: 0, Modulus: 2, Number: 20}, {Partition: 0, Modulus: 4, Number: 30},
		{Partition: 1, Number: 40}, // of an older leader, which may have written it after the split
	} {
		x.Kind, x.KindId, x.Epoch = "k", 5, 1
		Streams.Put(sender, x)
	}
	for partition, want := range []uint64{30, 40, 20, 10} {
		if got := Confirmed(sender, "k", kind, uint32(partition)); got.GetNumber() != want {
			t.Errorf("partition %d has confirmed %v, want the number %d", partition, got, want)
		}
	}
	if got := Confirmed(sender, "k", keymap.Kind{ID: 6, Partitions: 1}, 0); got != nil {
		t.Errorf("a new kind of that name has confirmed %v", got)
	}
}
