package raftactor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// lead moves the leadership to a node.
func (b *bank) lead(n *node) {
	b.t.Helper()
	b.followers()
	for tries := 0; b.leader() != n; tries++ {
		if tries == 10 {
			b.t.Fatalf("node %d doesn't get to lead", n.id)
		}
		b.leader().await(&consensus.TransferLeadership{ToReplica: n.replica()})
	}
}

// expectRefusal returns the reason why a deposit with a bonus is refused.
func (b *bank) expectRefusal(want consensus.Code) string {
	b.t.Helper()
	answer := b.try(100, 7)
	failed, _ := answer.(*consensus.Failed)
	if failed == nil || failed.GetCode() != want {
		b.t.Fatalf("a leader refuses what a replica lacks: the answer is %v", answer)
	}
	return failed.GetMessage()
}

func TestCanaryWithANewFieldHaltsNobodyAndCanBeRolledBack(t *testing.T) {
	b := newBankOf(t, firstDeposit)
	b.deposit(100, 0)
	canary := b.followers()[0]
	b.deploy(canary, bonusDeposit)
	b.lead(canary)
	if reason := b.expectRefusal(consensus.CodeInvalid); !strings.Contains(reason, "field 2 (bonus) of bank.Deposit") {
		t.Errorf("the reason doesn't name the field: %s", reason)
	}
	b.deposit(100, 0)
	b.expectSum("200")
	b.deploy(canary, firstDeposit)
	b.deposit(100, 0)
	b.expectSum("300")
}

func TestStoppedReplicaCountsWithWhatItHasLastTold(t *testing.T) {
	b := newBankOf(t, firstDeposit)
	b.deposit(100, 0)
	stopped := b.followers()[0]
	b.run(time.Second)
	stopped.crash()
	for _, n := range b.nodes {
		if n != stopped {
			b.deploy(n, bonusDeposit)
			b.deposit(1, 0)
			b.run(time.Second)
		}
	}
	if reason := b.expectRefusal(consensus.CodeInvalid); !strings.Contains(reason, fmt.Sprint("node ", stopped.id)) {
		t.Errorf("the reason doesn't name node %d: %s", stopped.id, reason)
	}
	b.deploy(stopped, bonusDeposit)
	b.expectSum("102")
	b.deposit(100, 7)
	b.expectSum("209")
}

func TestReservedFieldCountsAsKnown(t *testing.T) {
	b := newBankOf(t, retiredDeposit)
	canary := b.followers()[0]
	b.deploy(canary, bonusDeposit)
	b.lead(canary)
	b.deposit(100, 7)
}

func TestRolledBackReplicaBlocksNoFieldThatIsInUse(t *testing.T) {
	b := newBank(t)
	old := b.followers()[0]
	old.crash()
	b.deposit(100, 7)
	b.deploy(old, firstDeposit) // it tells its program before it gets that entry
	b.expectHalt(old)
	b.deposit(100, 7)
}

func TestNewFieldWaitsForTheVocabularyOfAReplica(t *testing.T) {
	b := newBankOf(t, firstDeposit)
	b.deposit(100, 0)
	b.filter = func(_, _ int, m proto.Message) bool {
		step, _ := m.(*wire.Step)
		return len(step.GetPrograms().GetVocabulary()) == 0
	}
	canary := b.followers()[0]
	b.deploy(canary, bonusDeposit)
	b.lead(canary)
	b.expectRefusal(consensus.CodeBusy)
	b.deposit(100, 0)
	b.filter = nil
	b.run(time.Second)
	b.expectRefusal(consensus.CodeInvalid)
}
