package transactions

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func partsOf(kind string, count int) (parts []Part) {
	for i := range count {
		parts = append(parts, new(NewCaller(kind, fmt.Sprint(i), &emptypb.Empty{}, nil)))
	}
	return parts
}

// Transactions of different versions must agree on the order, or they could deadlock.
func TestTheOrderOfLocksIsAFormat(t *testing.T) {
	x, err := Build(append(partsOf("b", 6), partsOf("a", 2)...))
	var got []string
	for _, s := range x.GetSteps() {
		got = append(got, s.GetKind()+s.GetKey())
	}
	if want := "a1 a0 b3 b1 b0 b4 b5 b2"; strings.Join(got, " ") != want || err != nil {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
}

func TestTheKeysOfAPartitionAreNeighboursAfterAnySplit(t *testing.T) {
	x, _ := Build(partsOf("a", MaxKeys))
	for modulus := uint32(2); modulus <= 64; modulus *= 2 {
		var partitions []uint32
		for _, s := range x.GetSteps() {
			partitions = append(partitions, keymap.PartitionOf(s.GetKey(), modulus))
		}
		if legs := slices.Compact(partitions); len(legs) != len(slices.Compact(slices.Sorted(slices.Values(legs)))) {
			t.Errorf("with %d partitions the chain goes through %v", modulus, legs)
		}
	}
}

func TestAnswersThatARepairHasLostAreReported(t *testing.T) {
	parts := partsOf("a", 2)
	x, _ := Build(parts)
	var results Results
	if err := results.UnmarshalVT((&Hop{Steps: x.GetSteps()}).Answer(Origin_ANSWER_RESULTS).GetValue()); err != nil {
		t.Fatal(err)
	}
	if err := x.Distribute(&results, parts); !errors.Is(err, partition.ErrRejected) || protocol.RefusalReason(err) != ReasonResultsLost {
		t.Errorf("got %v", err)
	}
}

func TestAPartitionRemembersItsLastDecisions(t *testing.T) {
	tx := new(store.Tx).Fork()
	for timeMs := range int64(5) {
		Remember(tx, &Outcome{Id: NewID(timeMs, uint64(9-timeMs))}, 3)
	}
	if Outcomes.Len(tx) != 3 || OutcomeOf(tx, NewID(1, 8)) != nil || OutcomeOf(tx, NewID(2, 7)) == nil {
		t.Errorf("it remembers %v", slices.Collect(Outcomes.Range(tx, "", "")))
	}
}
