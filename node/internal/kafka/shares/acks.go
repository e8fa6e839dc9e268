package shares

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// The types of acknowledgements.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

// outcomes has an element for each type. A gap says that the client has found no record at an offset. We hand out no
// such offset, so the client has failed to read the record, which therefore stays listed.
var outcomes = [...]delivery.Outcome{
	ackGap: delivery.Reject, ackAccept: delivery.Accept, ackRelease: delivery.Release, ackReject: delivery.Reject, ackRenew: delivery.Renew,
}

// maxAcks limits the runs of records with the same outcome in one partition of a request. No member holds more records.
const maxAcks = 10_000

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// parseAcks checks a partition's acknowledgements as Kafka does, and joins neighbours with the same type. A batch has
// either one type for all of its offsets, or one for each.
func parseAcks(batches []ackBatch, mayRenew bool) (acks []delivery.Ack, _ error) {
	var end uint64
	for _, b := range batches {
		from, to := uint64(b.FirstOffset), uint64(b.LastOffset)+1
		switch count := uint64(len(b.AcknowledgeTypes)); {
		case b.FirstOffset < 0 || b.FirstOffset > b.LastOffset || b.LastOffset == math.MaxInt64:
			return nil, invalid("an acknowledgement goes from offset %d to %d", b.FirstOffset, b.LastOffset)
		case from < end:
			return nil, invalid("the acknowledgements overlap, or aren't in ascending order")
		case count != 1 && count != to-from:
			return nil, invalid("an acknowledgement has %d types for %d offsets", count, to-from)
		}
		end = to
		for i, ackType := range b.AcknowledgeTypes {
			if ackType < ackGap || ackType > ackRenew || ackType == ackRenew && !mayRenew {
				return nil, invalid("this request can't have an acknowledgement of type %d", ackType)
			}
			ack := delivery.Ack{From: from + uint64(i), To: from + uint64(i) + 1, Outcome: outcomes[ackType]}
			if len(b.AcknowledgeTypes) == 1 {
				ack.To = to
			}
			acks = appendAck(acks, ack)
			if len(acks) > maxAcks {
				return nil, invalid("a partition has more than %d acknowledgements", maxAcks)
			}
		}
	}
	return acks, nil
}

func appendAck(acks []delivery.Ack, a delivery.Ack) []delivery.Ack {
	if last := len(acks) - 1; last >= 0 && acks[last].To == a.From && acks[last].Outcome == a.Outcome {
		acks[last].To = a.To
		return acks
	}
	return append(acks, a)
}
