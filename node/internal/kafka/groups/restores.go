package groups

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// maxSafeOffsets limits safeOffsets to about 10 MiB. Beyond it, commits are checked again.
const maxSafeOffsets = 1 << 18

// safeOffsets remembers the partitions with a restore or a loss in which a group's stored offset has been checked, so that only the
// group's first commit there costs a read. It keeps hashes, because the names are long. Forgetting an entry is always safe.
type safeOffsets struct {
	mu     sync.Mutex
	hashes map[uint64]bool
}

var safeOffsetsSeed = maphash.MakeSeed()

func hashOfOffset(group string, t *cluster.Topic, partition int32) uint64 {
	type place struct {
		group        string
		key          topic.Key
		restoreEpoch uint64
		lossEpoch    uint64
	}
	return maphash.Comparable(safeOffsetsSeed, place{group, t.Key(partition), t.RestoreEpoch, t.LossEpoch(partition)})
}

func (s *safeOffsets) has(hash uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hashes[hash]
}

func (s *safeOffsets) add(hashes []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hashes == nil || len(s.hashes)+len(hashes) > maxSafeOffsets {
		s.hashes = map[uint64]bool{}
	}
	for _, hash := range hashes {
		s.hashes[hash] = true
	}
}

// checkMembersCommit keeps a member from overwriting an offset at which its group is stopped. A member that runs while a
// loss is accepted or a topic's deletion is undone never asks for its offsets again, and its commit would hide that it has skipped events.
//
// Say that a group has committed 900, and the topic is restored from a backup that ends at 700. Producers then write other
// records at 700 to 999. The member reads on from 900 and commits 1000, although it has never seen the new 700 to 899.
//
// It returns the epoch of the last loss in the commit's partitions, which the group compares with the age of its members.
func (h *Handlers) checkMembersCommit(ctx context.Context, c *wire.Call, group string, commit []*groupspb.TopicOffsets) (lastLoss uint64, _ error) {
	unchecked := kmsg.OffsetFetchRequestGroup{Group: group}
	var hashes []uint64
	for _, t := range commit {
		info, err := h.Topics.Find(ctx, t.Topic, 0)
		if err != nil {
			return 0, err
		}
		wanted := kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic}
		for _, o := range t.Offsets {
			lastLoss = max(lastLoss, info.LossEpoch(o.Partition))
			if info.RestoreEpoch == 0 && info.LossEpoch(o.Partition) == 0 {
				continue
			}
			if hash := hashOfOffset(group, info, o.Partition); !h.safeOffsets.has(hash) {
				wanted.Partitions = append(wanted.Partitions, o.Partition)
				hashes = append(hashes, hash)
			}
		}
		if len(wanted.Partitions) > 0 {
			unchecked.Topics = append(unchecked.Topics, wanted)
		}
	}
	if len(hashes) == 0 {
		return lastLoss, nil
	}
	stored := newCommitted(0)
	if err := h.readCommitted(ctx, c, unchecked, &stored); err != nil {
		return 0, err
	}
	if err := h.checkRestored(ctx, c, unchecked.Topics, &stored); err != nil {
		return 0, err
	}
	h.safeOffsets.add(hashes)
	return lastLoss, nil
}
