package transactions

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// DescribeProducers serves version 0 (KIP-664).
//
// Kafka's leader lists the idempotent producers that it remembers for a partition, each with the offset at which its open
// transaction begins. Tools find the transaction to abort that way, and Flink those that a crash has left open.
//
// We list only the producers whose open transactions have records in the partition, because logs know their writers only by
// hashes. The last sequence is -1, and the last timestamp is when the transaction began.
func (h *Handlers) DescribeProducers(c *wire.Call, r *kmsg.DescribeProducersRequest, out *kmsg.DescribeProducersResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, toolsTimeout)
	defer cancel()
	lookups, open := make([]cluster.Lookup, len(r.Topics)), map[string][]*ledger.Producer{}
	for i, t := range r.Topics {
		lookups[i] = cluster.Lookup{Topics: h.Topics, Name: t.Topic}
		if !c.Principal.Role.Allows(access.ReadOnly) {
			lookups[i].Err = c.CheckConsume(t.Topic)
		}
		if lookups[i].Err == nil {
			open[t.Topic] = nil
		}
	}
	err := h.findOpen(ctx, open)
	bytes := 0
	for _, t := range r.Topics {
		bytes += len(t.Partitions) * len(open[t.Topic]) * listedCost
	}
	if err == nil && bytes > maxAnswerBytes {
		err = errLongAnswer
	}
	if err == nil {
		err = c.GrowAnswer(bytes)
	}
	var jobs []func()
	for i, t := range r.Topics {
		answers := make([]kmsg.DescribeProducersResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.DescribeProducersResponseTopic{Topic: t.Topic, Partitions: answers})
		for j, number := range t.Partitions {
			answer := &answers[j]
			answer.Partition = number
			switch _, missing := lookups[i].Find(ctx, number); {
			case missing != nil:
				setError(answer, missing)
			case err != nil:
				setError(answer, err)
			case len(open[t.Topic]) > 0:
				jobs = append(jobs, func() { setError(answer, h.describePartition(ctx, t.Topic, open[t.Topic], answer)) })
			}
		}
	}
	c.RunAll(jobs)
}

func setError(answer *kmsg.DescribeProducersResponseTopicPartition, err error) {
	answer.ErrorCode, answer.ErrorMessage = errcode.Of(err, kerr.NotLeaderForPartition), errcode.Message(err)
}

// findOpen gives each topic in a map the producers whose open transactions include it.
func (h *Handlers) findOpen(ctx context.Context, byTopic map[string][]*ledger.Producer) error {
	if len(byTopic) == 0 {
		return nil
	}
	return h.each(ctx, true, func(p *ledger.Producer, _ int64) error {
		for _, name := range p.Open.Topics {
			if others, isWanted := byTopic[name]; isWanted {
				byTopic[name] = append(others, p)
			}
		}
		p.Open.Topics, p.Open.Receivers = nil, nil // they can be large
		return nil
	})
}

func (h *Handlers) describePartition(ctx context.Context, topic string, open []*ledger.Producer, answer *kmsg.DescribeProducersResponseTopicPartition) error {
	numbers := make([]uint64, len(open))
	for i, p := range open {
		numbers[i] = p.Open.Number
	}
	first, err := topiclog.RawOf(h.Logs).FirstOffsets(ctx, topic, uint32(answer.Partition), numbers)
	if err != nil {
		return err
	}
	for _, p := range open {
		if offset, hasRecords := first[p.Open.Number]; hasRecords {
			answer.ActiveProducers = append(answer.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
				ProducerID: p.Identity.Producer, ProducerEpoch: p.Identity.Epoch, CurrentTxnStartOffset: int64(offset),
				LastSequence: -1, LastTimestamp: p.Open.BeganMs, CoordinatorEpoch: -1,
			})
		}
	}
	return nil
}

// WriteTxnMarkers serves versions 0 to 2 (KIP-98), for the tool that aborts a transaction (KIP-664).
//
// Kafka writes a marker that ends a producer's transaction in the named partitions, whatever its coordinator thinks.
//
// We abort the whole transaction, as its timeout would, and write each attempt to the audit stream. A commit is refused, and so
// is a client that isn't an admin.
func (h *Handlers) WriteTxnMarkers(c *wire.Call, r *kmsg.WriteTxnMarkersRequest, out *kmsg.WriteTxnMarkersResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, toolsTimeout)
	defer cancel()
	open := map[int64]*ledger.Producer{}
	for _, m := range r.Markers {
		open[m.ProducerID] = nil
	}
	var err error
	if c.IsAdmin() {
		err = h.each(ctx, true, func(p *ledger.Producer, _ int64) error {
			if _, isWanted := open[p.Identity.Producer]; isWanted {
				open[p.Identity.Producer] = p
			}
			return nil
		})
	} else {
		err = c.Forbid(kerr.ClusterAuthorizationFailed, "")
	}
	for _, m := range r.Markers {
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			lookup, answer := cluster.Lookup{Topics: h.Topics, Name: t.Topic, Err: err}, kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, number := range t.Partitions {
				_, fault := lookup.Find(ctx, number)
				if fault == nil {
					fault = h.abort(ctx, c, m, t.Topic, open)
				}
				code := errcode.Of(fault, kerr.NotLeaderForPartition)
				answer.Partitions = append(answer.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: number, ErrorCode: code})
			}
			marker.Topics = append(marker.Topics, answer)
		}
		out.Markers = append(out.Markers, marker)
	}
}

// abort ends the transaction that a marker names, and removes it from open. A marker without a transaction does nothing, as on Kafka.
func (h *Handlers) abort(ctx context.Context, c *wire.Call, m kmsg.WriteTxnMarkersRequestMarker, topic string, open map[int64]*ledger.Producer) error {
	p := open[m.ProducerID]
	switch {
	case m.Committed:
		return kerr.InvalidRequest
	case p == nil || !slices.Contains(p.Open.Topics, topic):
		return nil
	case p.Identity.Epoch != int32(m.ProducerEpoch):
		return kerr.InvalidProducerEpoch
	}
	_, err := h.Ledger.Abort(ctx, &ledger.Abort{Id: p.Id, Number: p.Open.Number})
	if _, isRefused := errors.AsType[ledger.Refusal](err); isRefused { // it has just ended, and may have committed
		err = kerr.InvalidTxnState
	}
	c.Audit(p.Id, errcode.Of(err, kerr.NotLeaderForPartition), fmt.Sprint("transaction ", p.Open.Number))
	if err == nil {
		delete(open, m.ProducerID)
	}
	return err
}
