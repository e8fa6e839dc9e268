package kindclient

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// shelf has keys of 1 KiB, which its partitions own in turn.
type shelf struct {
	keys, partitions int
	asked, awaited   int   // pages
	largest          int   // of the pages, in bytes
	fault            error // of the third page
}

func keyOf(i int) string { return fmt.Sprintf("%06d", i) }

func (s *shelf) read(index uint32, m *protocol.ReadKeys) func() (*protocol.KeyPage, error) {
	s.asked++
	s.largest = max(s.largest, int(m.GetBytes()))
	page, fault := &protocol.KeyPage{}, error(nil)
	if s.asked == 3 {
		fault = s.fault
	}
	for i := int(index); i < s.keys && !page.More; i += s.partitions {
		if page.More = len(page.Keys)<<10 >= int(m.GetBytes()); !page.More && keyOf(i) > string(m.GetAfter()) {
			page.Keys = append(page.Keys, &protocol.KeyState{Key: keyOf(i)})
		}
	}
	return func() (*protocol.KeyPage, error) {
		s.awaited++
		if fault != nil {
			return nil, fault
		}
		return page, nil
	}
}

func TestAScanReadsAheadWithinItsMemory(t *testing.T) {
	s := &shelf{keys: 9000, partitions: 3}
	var got []string
	for next, err := range Merge([]uint32{0, 1, 2}, "", "", s.read) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, next.GetKey())
		switch onTheWay := s.asked - s.awaited; {
		case len(got) == 100 && (s.asked != 3 || s.largest != firstPageBytes):
			t.Errorf("a short scan has asked for %d pages of up to %d bytes", s.asked, s.largest)
		case len(got) == 3000 && onTheWay != 3:
			t.Errorf("%d pages are on their way, want one for each partition", onTheWay)
		}
	}
	if len(got) != s.keys || !slices.IsSorted(got) || len(slices.Compact(got)) != s.keys {
		t.Errorf("got %d keys, want each of %d once and in order", len(got), s.keys)
	}
	if held := 2 * s.partitions * s.largest; held > scanBytes || held < scanBytes/2 {
		t.Errorf("the scan holds up to %d bytes, want about %d", held, scanBytes)
	}
}

func TestAPageThatFailsEndsTheScanAfterTheKeysBeforeIt(t *testing.T) {
	s := &shelf{keys: 1000, partitions: 1, fault: errors.New("no leader")}
	var faults []error
	for _, err := range Merge([]uint32{0}, "", "", s.read) {
		faults = append(faults, err)
	}
	if want := append(make([]error, 3*firstPageBytes>>10), s.fault); !slices.Equal(faults, want) {
		t.Errorf("got %d results that end with %v, want %d", len(faults), faults[len(faults)-1], len(want))
	}
}

func TestAScanAsksAllPartitionsBeforeItWaits(t *testing.T) {
	s := &shelf{keys: 9000, partitions: 16}
	var partitions []uint32
	for index := range uint32(s.partitions) {
		partitions = append(partitions, index)
	}
	rounds := 0 // a page arrives one round after it was asked for
	read := func(index uint32, m *protocol.ReadKeys) func() (*protocol.KeyPage, error) {
		wait, arrives := s.read(index, m), rounds+1
		return func() (*protocol.KeyPage, error) {
			rounds = max(rounds, arrives)
			return wait()
		}
	}
	page, err := FirstPage(Merge(partitions, "", "", read), 100)
	if len(page.GetKeys()) < 10 || rounds != 1 || s.asked != s.partitions {
		t.Errorf("%d keys have taken %d pages in %d rounds, want one page of each partition in one round: %v", len(page.GetKeys()), s.asked, rounds, err)
	}
}
