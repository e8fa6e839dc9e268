package raftsuite

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

func TestNumbersInNamesOfCases(t *testing.T) {
	for name, want := range map[string][2]int{"propose/1": {1, 1}, "propose/1024/64groups": {1024, 64}, "transfer": {0, 1}} {
		if proposers, groups, err := (task{System: own, Case: name}).load(); err != nil || proposers != want[0] || groups != want[1] {
			t.Errorf("%s: %d proposers, %d groups, %v", name, proposers, groups, err)
		}
	}
	if _, groups, err := (task{System: oneGroup, Case: "propose/1024/64groups"}).load(); err != nil || groups != 1 {
		t.Errorf("%s has %d groups, %v", oneGroup, groups, err)
	}
	for _, c := range cases() {
		if _, _, err := (task{Case: c.Name}).load(); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
	}
}

// As in the peers, a stop closes the store, and the replica catches up from what it opens again.
func TestRivvenRestartsTheWholeNode(t *testing.T) {
	if testing.Short() {
		t.Skip("three replicas on disk: skipped with -short")
	}
	c, err := openRivven(t.Context(), t.TempDir(), setup{groups: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	leaders, err := ready(t.Context(), c, 1)
	if err != nil {
		t.Fatal(err)
	}
	away := (leaders[0] + 1) % 3
	if err := c.stop(away); err != nil {
		t.Fatal(err)
	}
	select {
	case <-c.(*rivven).nodes[away].Done():
	default:
		t.Error("the node of the stopped replica still runs")
	}
	if err := c.start(t.Context(), away); err != nil {
		t.Fatal(err)
	}
	if err := level(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// movingLeader moves its leadership after every tenth proposal.
type movingLeader struct {
	cluster
	proposals atomic.Int64
}

func (c *movingLeader) leader(int) int { return int(c.proposals.Load() / 10 % 3) }

func (c *movingLeader) propose(_ context.Context, at, _ int, _ []byte) error {
	if at != c.leader(0) {
		return errors.New("not the leader")
	}
	c.proposals.Add(1)
	return nil
}

// A proposer goes on at the next leader after an error.
func TestProposersFollowTheLeader(t *testing.T) {
	c := &movingLeader{}
	sample, err := propose(t.Context(), c, 2, 1, 1, 50*time.Millisecond)
	if err != nil || sample.Value == 0 {
		t.Errorf("%+v, %v", sample, err)
	}
}
