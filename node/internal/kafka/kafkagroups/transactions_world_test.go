//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestOffsetsOfTransactions moves the offsets of some groups through faults, by transactions and by plain commits in turn. Each
// request goes to a random node. A read must show the last change that was acknowledged, or one whose outcome is unknown.
func TestOffsetsOfTransactions(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: worldTime, Chaos: testkit.Mixed, Parallel: true,
		Configure: func(_ int, cfg *node.Config) { cfg.Logs.Topics = "*" }, // only nodes with logs run the ledger
		Setup: func(w *testkit.World) {
			var movers []*offsetMover
			for i := range 3 {
				m := &offsetMover{w: w, name: fmt.Sprint("billing-", i), r: w.Rand(fmt.Sprint("mover", i))}
				movers = append(movers, m)
				w.Go("producer", m.run)
			}
			w.Eventually("transactions commit offsets", time.Minute, func(testkit.View) error {
				if slices.ContainsFunc(movers, func(m *offsetMover) bool { return m.commits < 5 }) {
					return errors.New("a group has had fewer than five")
				}
				return nil
			})
		},
	})
}

// An offsetMover is the only client of one group. Each of its changes names a new offset.
type offsetMover struct {
	w    *testkit.World
	name string
	r    *rand.Rand
	// acknowledged is the last change that has succeeded, and unknown has all that may take effect at any time.
	acknowledged int64
	unknown      []int64
	commits      int
}

// node waits for one that runs.
func (m *offsetMover) node(ctx context.Context) *testkit.Node {
	for {
		n := m.w.Node(1 + m.r.IntN(len(m.w.Nodes())))
		if n.Up() && n.Running() != nil || testkit.Sleep(ctx, 50*time.Millisecond) != nil {
			return n
		}
	}
}

func (m *offsetMover) groups(ctx context.Context) *kafkagroups.Client {
	return kafkagroups.NewClient(m.node(ctx).System()).For("team")
}

func (m *offsetMover) run(ctx context.Context) {
	for offset := int64(1); testkit.Sleep(ctx, 200*time.Millisecond) == nil; offset += 2 {
		m.transact(ctx, offset)
		if m.r.IntN(2) == 0 {
			m.note(offset+1, m.groups(ctx).Commit(ctx, m.name, outsider, offsetsAt(0, offset+1)))
		}
		m.check(ctx)
	}
}

func (m *offsetMover) transact(ctx context.Context, offset int64) {
	started, err := topiclog.LedgerOf(m.node(ctx).System()).Init(ctx, &ledger.Init{Id: m.name, TimeoutMs: 10_000})
	if err != nil {
		return
	}
	tx := kafkagroups.Transaction{ID: m.name, Producer: started.Identity, MayAdd: true}
	if m.groups(ctx).CommitInTransaction(ctx, m.name, outsider, tx, offsetsAt(0, offset)) != nil || m.r.IntN(4) == 0 {
		return // the next Init aborts it
	}
	_, err = topiclog.LedgerOf(m.node(ctx).System()).End(ctx, &ledger.End{Id: m.name, Identity: tx.Producer, Commit: true, Bump: true})
	if _, isRefused := errors.AsType[ledger.Refusal](err); !isRefused {
		m.note(offset, err)
	}
	if err == nil {
		m.commits++
	}
}

func (m *offsetMover) note(offset int64, err error) {
	if err == nil {
		m.acknowledged = offset
	} else {
		m.unknown = append(m.unknown, offset)
	}
}

func (m *offsetMover) check(ctx context.Context) {
	var got int64
	_, err := m.groups(ctx).CurrentOffsets(ctx, m.name, nil, func(t *groupspb.TopicOffsets) error {
		got = t.Offsets[0].Offset
		return nil
	})
	isRight := err != nil || got == m.acknowledged || slices.Contains(m.unknown, got)
	m.w.Require("a group has the offset of its last change", isRight, "%s has %d, want %d", m.name, got, m.acknowledged)
}
