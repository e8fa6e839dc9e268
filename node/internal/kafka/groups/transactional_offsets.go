package groups

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// TxnOffsetCommit serves versions 0 to 5 (KIP-98).
//
// Kafka's group coordinator stores offsets that count only once the producer's transaction has committed. From version 3 on, it
// checks the consumer that has read the records (KIP-447). Version 5 needs no AddOffsetsToTxn (KIP-890).
//
// We store them in the ledger, and check them as [Handlers.OffsetCommit] does. If the group refuses them, the transaction can
// only be aborted. Kafka leaves that to the client.
func (h *Handlers) TxnOffsetCommit(c *wire.Call, r *kmsg.TxnOffsetCommitRequest, out *kmsg.TxnOffsetCommitResponse) {
	ctx, cancel := c.ForLedger(groupsTimeout)
	defer cancel()
	err := c.CheckTransactionalID(r.TransactionalID)
	if err == nil {
		err = checkGroup(c, r.Group)
	}
	view := h.Brokers.ForListener(c.ListenerIndex())
	hasOthers := len(view.List) > 1 || !view.Has(view.Self.NodeID)
	if err == nil && r.Version <= lastRememberingVersion && hasOthers && h.dismissal.sendsAway(r.TransactionalID) {
		err = kerr.NotCoordinator
	}
	var valid []*groupspb.TopicOffsets
	codes := make([][]kmsg.OffsetCommitResponseTopicPartition, len(r.Topics))
	for i, t := range r.Topics {
		codes[i] = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		if err == nil {
			if offsets := h.validOffsets(ctx, c, asPlainCommit(t), codes[i]); len(offsets.GetOffsets()) > 0 {
				valid = append(valid, offsets)
			}
		}
	}
	if len(valid) > 0 {
		err = h.commitInTransaction(ctx, c, r, valid)
	}
	for i, t := range r.Topics {
		answer := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic}
		for j, p := range t.Partitions {
			code := cmp.Or(codes[i][j].ErrorCode, groupCode(err))
			answer.Partitions = append(answer.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		out.Topics = append(out.Topics, answer)
	}
}

func asPlainCommit(t kmsg.TxnOffsetCommitRequestTopic) kmsg.OffsetCommitRequestTopic {
	plain := kmsg.OffsetCommitRequestTopic{Topic: t.Topic}
	for _, p := range t.Partitions {
		plain.Partitions = append(plain.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, Metadata: p.Metadata})
	}
	return plain
}

func (h *Handlers) commitInTransaction(ctx context.Context, c *wire.Call, r *kmsg.TxnOffsetCommitRequest, offsets []*groupspb.TopicOffsets) error {
	const firstWithImplicitAdd = 5
	crossed, err := h.checkMembersCommit(ctx, c, r.Group, offsets) // a producer is never a tool that resets the group
	if err != nil {
		return err
	}
	who := h.callerOf(r.MemberID, r.InstanceID, r.Generation)
	who.CrossedLoss = crossed
	tx := kafkagroups.Transaction{
		ID: r.TransactionalID, Producer: &ledger.Identity{Producer: r.ProducerID, Epoch: int32(r.ProducerEpoch)}, MayAdd: r.Version >= firstWithImplicitAdd,
	}
	err = h.ownedGroups(c).CommitInTransaction(ctx, r.Group, who, tx, offsets...)
	if _, isOfGroup := errors.AsType[kafkagroups.Code](err); isOfGroup {
		return err
	}
	return c.FromLedger(err)
}
