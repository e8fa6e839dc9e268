package check

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Metadata follows the commands of the metadata group in the order in which they were applied first.
type Metadata struct {
	fail  Fail
	state metadata.State
	lost  bool // a command did not apply to this copy
}

// NewMetadata begins with empty metadata.
func NewMetadata(fail Fail) *Metadata { return &Metadata{fail: fail} }

// State is the metadata after the last command.
func (t *Metadata) State() metadata.State { return t.state }

// Restored begins with the metadata of a backup.
func (t *Metadata) Restored(state metadata.State) { t.state = state }

// Applied applies a command to the copy and checks both the command and what it changed.
func (t *Metadata) Applied(m *consensus.Applied) {
	if m.Err != nil || t.lost {
		return
	}
	before := t.state
	t.checkEpochs(before, m.Entry.Index, m.Entry.Command)
	next, _, err := before.Apply(m.Entry.Index, m.Entry.Command)
	if err != nil {
		t.lost = true
		return
	}
	t.state = next
	if next.Digest() == before.Digest() && !next.Equal(before) {
		t.fail("ring: the digest covers the state", "at index %d: %s changes the state and not its digest", m.Entry.Index, describe(m.Entry.Command))
	}
	if err := partitionsError(before, next); err != nil {
		t.fail("ring: table", "at index %d: %v", m.Entry.Index, err)
	}
}

// checkEpochs checks that a command that changes a partition names the epochs that the partition has, or it is refused.
func (t *Metadata) checkEpochs(before metadata.State, index uint64, command proto.Message) {
	switch c := command.(type) {
	case *metadata.Batch:
		for _, packed := range c.GetCommands() {
			one, err := packed.UnmarshalNew()
			if err != nil {
				return
			}
			t.checkEpochs(before, index, one)
			if before, _, err = before.Apply(index, one); err != nil {
				return
			}
		}
	case interface {
		GetTopic() string
		GetPartition() uint32
		GetLeaderEpoch() uint64
		GetPartitionEpoch() uint64
	}:
		p := before.Partition(c.GetTopic(), c.GetPartition())
		if p.GetLeaderEpoch() != c.GetLeaderEpoch() || p.GetPartitionEpoch() != c.GetPartitionEpoch() {
			t.fail("ring: fencing", "at index %d: %s was applied to %s/%d of epochs %d, %d", index, describe(command), c.GetTopic(), c.GetPartition(), p.GetLeaderEpoch(), p.GetPartitionEpoch())
		}
	}
}

// partitionsError: a leader is in sync, those in sync are replicas, epochs only rise, and a leader epoch has one leader.
func partitionsError(before, after metadata.State) error {
	if before.SameTable(after) {
		return nil
	}
	for old, p := range after.ChangedPartitions(before) {
		if p.GetLeader() != 0 && !slices.Contains(p.GetIsr(), p.GetLeader()) {
			return fmt.Errorf("%s/%d: leader %d is not in sync %v", p.GetTopic(), p.GetPartition(), p.GetLeader(), p.GetIsr())
		}
		for _, id := range p.GetIsr() {
			if !slices.Contains(p.GetReplicas(), id) {
				return fmt.Errorf("%s/%d: %d is in sync and no replica %v", p.GetTopic(), p.GetPartition(), id, p.GetReplicas())
			}
		}
		if old == nil || p == nil {
			continue
		}
		if p.GetLeaderEpoch() < old.GetLeaderEpoch() || p.GetPartitionEpoch() < old.GetPartitionEpoch() {
			return fmt.Errorf("%s/%d: epochs %d, %d after %d, %d", p.GetTopic(), p.GetPartition(), p.GetLeaderEpoch(), p.GetPartitionEpoch(), old.GetLeaderEpoch(), old.GetPartitionEpoch())
		}
		if p.GetLeaderEpoch() == old.GetLeaderEpoch() && (p.GetLeader() != old.GetLeader() || p.GetLeaderGeneration() != old.GetLeaderGeneration()) {
			return fmt.Errorf("%s/%d: led by %d (generation %d) and by %d (generation %d) in epoch %d", p.GetTopic(), p.GetPartition(),
				old.GetLeader(), old.GetLeaderGeneration(), p.GetLeader(), p.GetLeaderGeneration(), p.GetLeaderEpoch())
		}
	}
	return nil
}
